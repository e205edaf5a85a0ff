import { ANTI_ENTROPY_INTERVAL_MS } from '../../../cluster/anti-entropy/resource-limits.ts'
import { EARLY_FLUSH_MS } from '../../../cluster/gossip/gossip-schedule.ts'
import type { MemberRecord, Message } from '../../../cluster/message.ts'
import type { OutboundMessage } from '../../../cluster/outbox.ts'
import { FORWARD_ATTEMPTS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { GOSSIP_JITTER, TICK_MS } from '../../../cluster/timing.ts'
import {
  COUNT_NUMBERS_MAX,
  FRAME_BYTES_MAX,
  FRAME_DIGESTS_MAX,
  FRAME_MEMBERS_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import type { Counts } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { individualPolicies } from '../../engine/workload/individual-limits.ts'
import { every } from '../model/check-times.ts'
import type { Oracle } from '../oracle.ts'

const WINDOW_MS = 10_000

/**
 * Size of a number in MessagePack: up to 2^32, and above. The first is also that of the head of an
 * array or a text.
 */
const WORD_BYTES = 5
const NUMBER_BYTES = 9
/** The id of the key, the fingerprint of its limits, and a duration. */
const REFUSED_KEY_BYTES = NUMBER_BYTES + 2 * WORD_BYTES

/** What a node has sent in a window. `numbers` are those in the counts of its gossip. */
const EMPTY_WINDOW = {
  gossips: 0,
  numbers: 0,
  membershipSyncs: 0,
  /** Syncs with a peer that refuses this node, or that it refuses. */
  refusalSyncs: 0,
  digests: 0,
  links: 0,
}
/** Checks and decisions since its start. `received` are checks that other nodes forwarded to it. */
const NO_CHECKS = { requested: 0, received: 0, lateAnswers: 0, forwarded: 0, replied: 0 }

type NodeTraffic = typeof EMPTY_WINDOW & typeof NO_CHECKS

/**
 * Invariant 19: bytes and messages per node stay within these formulas, in a window T = 10 s.
 *
 *     frame     ≤ 64 + 5·counts + 54·checks + 54·decisions + 1 kB·digest blocks + 19·refused keys
 *                 + names + addresses
 *     gossip    ≤ T/(0.9·g) + 2 + T/50 ms for early flushes + 1 per 2,500 numbers
 *     sync      ≤ peers·⌈N/23⌉·(T/g + 2), and as many again for each new link
 *     objection ≤ 2·peers·(T/g + 2): each end of a refusal repeats its own, and answers the other's
 *     digest    ≤ (T/5 s + 2 + peers + 2·new links + losses)·⌈limits/48⌉
 *     checks    forwarded ≤ 3·(requested by clients + received) + late answers, since the start
 *     decisions ≤ checks received, since the start
 *
 * A node undoes what a late answer has admitted. Losses are 0, unless gossip may be lost or late or
 * the cluster was disturbed. Then each heartbeat
 * of a peer, T/(0.9·g) + 2 of them, may report a loss. If gossip is lost
 * during a disturbance, losses count twice, because a silent peer gets each digest again.
 *
 * A tick may send several gossip frames if many keys have changed; the term for numbers covers
 * them. A node that leaves sends gossip to each peer with `send` instead of `broadcast`, which does
 * not count here.
 */
export const trafficBounds: Oracle = {
  invariant: 19,
  name: 'traffic within formula',
  watch({ world, experiment, gossipIntervalMs, timeline, judges, report }) {
    const { gossipLoss = 0, copyLoss = 0, gossipLate, delay } = experiment.network ?? {}
    const losesGossip =
      gossipLoss + copyLoss > 0 || gossipLate !== undefined || delay?.tail !== undefined
    const nodes = new Map<NodeId, NodeTraffic>()
    const trafficOf = (id: NodeId) =>
      getOrCreate(nodes, id, () => ({ ...EMPTY_WINDOW, ...NO_CHECKS }))
    const limits = experiment.rules.reduce((sum, rule) => {
      return sum + rule.limits.length + individualPolicies(experiment, rule.name).length
    }, 0)
    /** Digests that were on their way when a link fell silent are repeated until it closes. */
    const isCutOff = (id: NodeId) => {
      if (!world.liveNodes.includes(id)) return false
      const { node, nowMs } = world.host(id)
      return node.replica.membership.unreachable(nowMs).size > 0
    }
    const checkWindow = (id: NodeId, node: NodeTraffic) => {
      const peers = world.nodeIds.length - 1
      const check = (what: string, count: number, max: number) => {
        if (count > max) report(`${id} sent ${count} ${what}, more than ${Math.floor(max)}`)
      }
      const ticks = WINDOW_MS / (gossipIntervalMs * (1 - GOSSIP_JITTER) - TICK_MS) + 2
      const flushes = WINDOW_MS / EARLY_FLUSH_MS
      check('gossips', node.gossips, ticks + flushes + (2 * node.numbers) / COUNT_NUMBERS_MAX)
      const framesPerSync = Math.ceil(world.nodeIds.length / (FRAME_MEMBERS_MAX - 1))
      const syncs = peers * (WINDOW_MS / gossipIntervalMs + 2) + 2 * node.links
      const objections = Math.min(node.refusalSyncs, 2 * peers * (WINDOW_MS / gossipIntervalMs + 2))
      check('membership syncs', node.membershipSyncs - objections, framesPerSync * syncs)
      // Nodes compare their counts until some time after a disturbance.
      const quietMs = world.nowMs - timeline.lastDisturbanceMs - ANTI_ENTROPY_INTERVAL_MS
      const causes = [losesGossip, quietMs <= WINDOW_MS || isCutOff(id)]
      const losses = causes.filter(Boolean).length * peers * ticks
      const rounds = WINDOW_MS / ANTI_ENTROPY_INTERVAL_MS + 2 + peers + 2 * node.links + losses
      check('digests', node.digests, rounds * Math.ceil(limits / FRAME_DIGESTS_MAX))
      const attempts = FORWARD_ATTEMPTS_MAX * (node.requested + node.received)
      check('checks', node.forwarded, attempts + node.lateAnswers)
      check('decisions', node.replied, node.received)
    }
    return {
      onRequest: ({ node }) => {
        trafficOf(node).requested += 1
      },
      onEvent(node, event) {
        if (event.type === 'link') trafficOf(node).links += 1
        if (event.type === 'forward_result' && event.result === 'late')
          trafficOf(node).lateAnswers += 1
      },
      onSend(from, outbound, frameBytes) {
        const { message } = outbound
        const max = messageBytesMax(message)
        judges(true)
        if (frameBytes > max) {
          report(`${from} sent a ${message.type} of ${frameBytes} bytes, more than ${max}`)
        }
        countMessage(trafficOf(from), outbound, trafficOf)
        if (message.type !== 'membership-sync' || outbound.type !== 'send') return
        if (world.host(from).node.replica.refusals.peers.has(outbound.to))
          trafficOf(from).refusalSyncs += 1
      },
      ...every(WINDOW_MS, () => {
        for (const [id, node] of nodes) {
          checkWindow(id, node)
          Object.assign(node, EMPTY_WINDOW)
        }
      }),
    }
  },
}

function countMessage(
  node: NodeTraffic,
  outbound: OutboundMessage,
  trafficOf: (id: NodeId) => NodeTraffic,
): void {
  const { message } = outbound
  switch (message.type) {
    case 'gossip':
      if (outbound.type === 'broadcast') node.gossips += 1
      node.numbers += numbersOf(message.counts)
      break
    case 'membership-sync':
      node.membershipSyncs += 1
      break
    case 'digest':
    case 'hand-over-sent':
      node.digests += 1
      break
    case 'forward':
      node.forwarded += message.checks.length
      if (outbound.type === 'send') trafficOf(outbound.to).received += message.checks.length
      break
    case 'reply':
      node.replied += message.decisions.length
      break
    default:
  }
}

/** The maximum size of a message on the wire. */
function messageBytesMax(message: Message): number {
  const head = 64
  switch (message.type) {
    case 'gossip':
      return (
        head +
        membersBytes(message.members) +
        countsBytes(message.counts) +
        (message.refusedKeys?.length ?? 0) * REFUSED_KEY_BYTES
      )
    case 'membership-sync':
      return head + membersBytes(message.members)
    case 'forward': {
      const names = rulesBytes(message.checks)
      return head + names + message.checks.length * 6 * NUMBER_BYTES + countsBytes(message.counts)
    }
    case 'reply':
      return head + message.decisions.length * 6 * NUMBER_BYTES + countsBytes(message.counts)
    case 'digest':
      return message.blocks.reduce((sum, { rule, buckets }) => {
        return sum + textBytes(rule) + 6 * NUMBER_BYTES + 4 * buckets.length
      }, head)
    case 'repair':
      return message.requestedBuckets.reduce((sum, { rule, bits }) => {
        return sum + textBytes(rule) + 2 * WORD_BYTES + bits.length
      }, head + countsBytes(message.counts))
    case 'hand-over-sent':
    case 'hand-over-confirmed':
      return head
    case 'key-request':
    case 'key-sent':
      return head + textBytes(message.key.rule)
    case 'ownership-transfer':
      return message.levels.reduce(
        (sum, { rule, meters, entries }) => {
          return sum + textBytes(rule) + (2 + meters.length + entries.length) * NUMBER_BYTES
        },
        head + countsBytes(message.counts) + membersBytes(message.members),
      )
    default:
      return FRAME_BYTES_MAX
  }
}

/** Consecutive checks of one rule share its name. */
function rulesBytes(checks: readonly { readonly rule: string }[]): number {
  let bytes = 0
  let last: string | undefined
  for (const { rule } of checks) {
    if (rule !== last) bytes += textBytes(rule)
    last = rule
  }
  return bytes
}

function membersBytes(members: readonly MemberRecord[]): number {
  return members.reduce((sum, { id, name, addresses }) => {
    const texts = addresses.reduce((total, address) => total + textBytes(address), 0)
    return sum + textBytes(id) + textBytes(name) + texts + 5 * NUMBER_BYTES
  }, 0)
}

function numbersOf(counts: Counts): number {
  let numbers = 0
  for (const { entries } of counts.blocks) numbers += entries.length
  return numbers
}

function countsBytes({ actors, blocks }: Counts): number {
  let bytes = 2 * WORD_BYTES
  for (const { node } of actors) bytes += textBytes(node) + NUMBER_BYTES
  for (const { rule, base, entries } of blocks) {
    bytes += textBytes(rule) + 4 * WORD_BYTES + base.length * 2 * NUMBER_BYTES
    bytes += entries.length * WORD_BYTES
  }
  return bytes
}

/** A character of any alphabet takes up to 4 bytes. */
function textBytes(text: string): number {
  return WORD_BYTES + 4 * text.length
}
