import { FANOUT, GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { formatNumber } from '../../charts/format-number.ts'
import type { Finding } from '../../charts/report.ts'
import { isLarge, peersPerRound } from '../protocol.ts'
import { FRAME_KINDS, type FrameKind, type Propagation } from './propagation.ts'

export const FANOUT_TEXT = `With a fanout of ${FANOUT}, a node of a small cluster passes each round on to about ${FANOUT} peers, or to all if it has at most ${FANOUT + 1}, but never back to the node that began it.`

/** What the frames of one node in one second are. */
export function trafficFinding(run: Propagation): Finding {
  const { nodes, framesPerS, broadcastsPerS, gossipIntervalMs = GOSSIP_INTERVAL_MS } = run
  const rounds = nodes * broadcastsPerS
  const texts: Record<FrameKind, string> = {
    broadcast: `gossip: all nodes together begin ${formatNumber(rounds, 2)} rounds per second, and each node sends or relays each round to ${formatNumber(framesPerS.broadcast / rounds, 2)} peers on average (fanout ${FANOUT})`,
    counts: isLarge(nodes)
      ? `counts for the nodes that hold their keys: ${peersPerRound(run)} peers have their turn in each round, and some counts do not wait for a turn`
      : 'counts that do not wait for a round',
    heartbeat: `heartbeats, to ${peersPerRound(run)} ${nodes === 2 ? 'peer' : 'peers'} in each interval`,
    overshoot: 'reports to owners within the overshoot, and their acknowledgements',
    other: 'other traffic, such as comparisons of counts',
  }
  // Only the parts with the largest fractions are rounded up, so that all add up to the total.
  const total = Math.round(run.messagesPerS)
  const missing = FRAME_KINDS.reduce((rest, kind) => rest - Math.floor(framesPerS[kind]), total)
  const byFraction = FRAME_KINDS.toSorted((a, b) => (framesPerS[b] % 1) - (framesPerS[a] % 1))
  const parts = FRAME_KINDS.flatMap((kind) => {
    const count = Math.floor(framesPerS[kind]) + Number(byFraction.indexOf(kind) < missing)
    return count === 0
      ? []
      : [`${formatNumber(count)} ${count === 1 ? 'is' : 'are'} ${texts[kind]}.`]
  })
  return {
    subject: 'traffic',
    text: `With the default interval of ${gossipIntervalMs} ms, each node sends ${formatNumber(total)} frames per second, not counting forwarded checks. ${parts.join(' ')}`,
  }
}
