import { EARLY_FLUSH_BURST_SHARE, EARLY_FLUSH_MS } from '../../../cluster/gossip/gossip-schedule.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { formatMs, formatPercent } from '../../charts/format-number.ts'
import type { Finding } from '../../charts/report.ts'
import { isLarge, passMs, peersPerRound } from '../protocol.ts'
import { mean, spreadText } from '../statistics.ts'
import type { Delivery } from './admission-tracker.ts'
import { type Deliveries, deliveryMsMax, meanMs, p99Ms, shareOf } from './propagation.ts'

/** The next round comes within so many intervals, with its jitter and a tick. */
const ROUND_INTERVALS_MAX = 1.25
/** A cause is named if it concerns this share of the admissions. */
const NAMED_SHARE = 0.05
const EARLY_TEXT = `A key with more than ${formatPercent(EARLY_FLUSH_BURST_SHARE)} of its burst unsent waits for no round: the owner sends it within about ${EARLY_FLUSH_MS} ms.`

/** How long admissions take in the runs of one cluster, and why. */
export function delayFindings(runs: readonly Deliveries[]): Finding[] {
  const all = { ...(runs[0] as Deliveries), deliveries: runs.flatMap((run) => run.deliveries) }
  const { nodes, holders, deliveries } = all
  if (deliveries.length === 0)
    return [{ subject: 'gossip', text: 'No request was admitted, so no counts were sent.' }]
  const who =
    holders === nodes
      ? `All ${nodes} nodes know`
      : `In a cluster of ${nodes}, ${holders} nodes hold each key. They know`
  const orExpired = shareOf(all, 'expired') > 0 ? ', unless it has expired by then' : ''
  const missing = shareOf(all, 'missing')
  const ofMissing = ` ${formatPercent(missing)} did not reach all of them within ${formatMs(deliveryMsMax(all))}.`
  return [
    {
      subject: 'gossip',
      text: `${who} of an admitted request after ${spreadText(runs.map(meanMs))} ms on average, and 99 of 100 times within ${formatMs(p99Ms(all))}${orExpired}.${missing > 0 ? ofMissing : ''}`,
    },
    { subject: 'why', text: reasonText(all) },
  ]
}

function atOwnerMs({ totalMs, reportMs, networkMs }: Delivery): number {
  return totalMs - reportMs - networkMs
}

/** Whether most counts leave their owner before a round, so that the interval hardly matters. */
export function areSentEarly({ deliveries }: Deliveries): boolean {
  return (
    mean(
      deliveries.map((one) =>
        Number(one.outcome === 'sent' && atOwnerMs(one) < 1.5 * EARLY_FLUSH_MS),
      ),
    ) > 0.5
  )
}

/** The share of the counts that the next round has left for a later turn. */
export function deferredShare({
  nodes,
  deliveries,
  gossipIntervalMs = GOSSIP_INTERVAL_MS,
}: Deliveries): number {
  if (!isLarge(nodes)) return 0
  return mean(
    deliveries.map((one) => Number(atOwnerMs(one) > ROUND_INTERVALS_MAX * gossipIntervalMs)),
  )
}

/** The measured parts of the delay, each with its cause. */
function reasonText(run: Deliveries): string {
  const average = (msOf: (one: Delivery) => number, some = run.deliveries) =>
    formatMs(Math.round(mean(some.map(msOf))))
  const [deferred, expired] = [deferredShare(run), shareOf(run, 'expired')]
  const isDeferred = deferred >= NAMED_SHARE
  const sent = run.deliveries.filter(({ outcome }) => outcome === 'sent')
  const sentences = [
    run.deliveries.some(({ reportMs }) => reportMs > 0) &&
      `Nodes admit at once within the overshoot, and their report to the owner adds ${average(({ reportMs }) => reportMs)}.`,
    `A count waits ${average(atOwnerMs)} at the key's owner${isDeferred || areSentEarly(run) ? '' : ' for the next round of gossip'}, and the network takes ${average(({ networkMs }) => networkMs, sent)}.`,
    isDeferred &&
      `A busy owner serves its ${run.nodes - 1} peers in turn, ${peersPerRound(run)} in each round, so each has its turn about every ${formatMs(passMs(run))}. ${formatPercent(deferred)} of the counts wait for more than one round.`,
    (isDeferred || areSentEarly(run)) && EARLY_TEXT,
    expired > 0 &&
      `${formatPercent(expired)} expire on their way, because the limit has refilled. Their time ends there; with a longer limit, they wait longer.`,
  ]
  return sentences.filter(Boolean).join(' ')
}
