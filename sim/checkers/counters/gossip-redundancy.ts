import type { GossipMessage } from '../../../cluster/message.ts'
import type { CountsBlock } from '../../../crdt/counts.ts'
import { debtActorsOf, type NodeId } from '../../../crdt/node-id.ts'
import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { ruleOfSharedTable } from '../../../src/core/limiter/tables/shared-table.ts'
import { hasQuotas } from '../../engine/experiment.ts'
import { type CountEntry, countEntriesOf } from '../../engine/network/count-entries.ts'
import { findTable, tableNameOf } from '../model/key-sample.ts'
import { currentActorOf, penaltiesBySlice, tokensBySlice } from '../model/reference-model.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/** A stalled node sends up to this much later than it decides. The ledger records what is sent. */
const SEND_DELAY_MS_MAX = 1_000

/** The admissions that a gossip of a node must contain. */
interface GossipDuty {
  readonly from: NodeId
  /** The time of the last gossip but one, by the node's clock. */
  readonly sinceMs: number
  /** Slices that began earlier are not checked. By the simulation's clock. */
  readonly judgedFromMs: number
}

/**
 * Invariant 10 on the wire: gossip about a key contains all of the node's admissions since its last
 * gossip but one, by the ledger. Whatever was in a lost frame is also in the next one about that
 * key, so any single frame may be lost. Of a penalty only the part that honest counts can contain
 * is required, which may be nothing. Keys with limits of their own are not checked, because their
 * counts may be in several tables.
 */
export const gossipRedundancy: Oracle = {
  invariant: 10,
  name: 'gossip repeats recent counts',
  watch(context) {
    const { world, timeline, judges, report } = context
    /** The times of each process's latest gossip, by its own clock. */
    const gossipTimes = new Map<string, number[]>()
    return {
      onSend(from, { type, message }) {
        if (message.type !== 'gossip') return
        const { nowMs, byzantineBehaviour, inputMs, processor, node } = world.host(from)
        // Where every node holds every key, direct gossip is sent in addition to broadcasts.
        if (type !== 'broadcast' && !node.replica.membership.mode.isPartial) return
        const process = `${from} ${world.startCount(from)}`
        // Frames of one instant belong to one gossip.
        const previous = (gossipTimes.get(process) ?? []).filter((atMs) => atMs < nowMs).slice(-2)
        gossipTimes.set(process, [...previous, nowMs])
        // Direct messages are not lost.
        if (type !== 'broadcast') return
        const [sinceMs] = previous
        if (sinceMs === undefined || previous.length < 2) return
        const isFast = inputMs === 0 && processor === undefined
        if (!judges(isFast && byzantineBehaviour === undefined)) return
        const judgedFromMs = timeline.stalledUntilMs(from) + SEND_DELAY_MS_MAX
        const duty = { from, sinceMs, judgedFromMs }
        for (const what of missingCounts(context, duty, message)) report(what)
      },
    }
  },
}

function missingCounts(
  context: OracleContext,
  duty: GossipDuty,
  { counts }: GossipMessage,
): string[] {
  const self = currentActorOf(context.world, duty.from)
  const [own, ...ofDebts] = [self, ...debtActorsOf(self)].map((actor) =>
    counts.actors.findIndex(
      ({ node, incarnation, credit }) =>
        node === actor.node && incarnation === actor.incarnation && credit !== true,
    ),
  )
  return counts.blocks
    .filter(({ rule }) => !isTableFull(context, duty.from, rule))
    .flatMap((block) => {
      const entries = countEntriesOf(block)
      const debts = entries.filter(({ actor }) => ofDebts.includes(actor))
      return entries
        .filter(({ actor }) => actor === own)
        .flatMap((gossiped) => describeMissing(context, duty, block, gossiped, debts))
    })
}

function describeMissing(
  { world, experiment, timeline, model }: OracleContext,
  { from, sinceMs, judgedFromMs }: GossipDuty,
  { rule: table, sliceMs, base }: CountsBlock,
  { hashHi, hashLo, limit, firstSlice, counts }: CountEntry,
  debts: readonly CountEntry[],
): string[] {
  const rule = ruleOfSharedTable(table) ?? table
  const key = model.findByHash({ rule, hashHi, hashLo })
  const actor = key?.actor(currentActorOf(world, from))
  if (key === undefined || actor === undefined || key.mayCountElsewhere) return []
  // A decision by new limits is made just before the ledger records it, in the same instant.
  if (tableNameOf(key) !== table) return []
  const slicing = findTable(world.host(from).node.limiter, table)?.limits[limit]
  if (slicing === undefined || slicing.sliceMs !== sliceMs[limit]) return []
  if (timeline.mayCountEarlier(rule, slicing)) return []
  const newest = sliceAt(slicing, world.host(from).nowMs)
  const firstSlices = [
    sliceAt(slicing, sinceMs),
    sliceAt(slicing, Math.max(0, judgedFromMs - 1)) + 1,
  ]
  const oldest = Math.max(base[limit] as number, ...firstSlices)
  const penalties = penaltiesBySlice(actor, slicing, oldest, newest)
  // What an owner admits to keep its word is a debt.
  const owed = debts.filter(
    (one) =>
      key.hasBookings && one.hashHi === hashHi && one.hashLo === hashLo && one.limit === limit,
  )
  return tokensBySlice(actor, slicing, oldest, newest).flatMap((tokens, index) => {
    const slice = oldest + index
    const gossiped = owed.reduce(
      (sum, one) => sum + (one.counts[slice - one.firstSlice] ?? 0),
      counts[slice - firstSlice] ?? 0,
    )
    // A full count has no room for what a quota admits beside a penalty.
    const countMax = hasQuotas(experiment, rule) ? slicing.sliceCountMax : tokens
    const missing = Math.min(countMax, tokens - (penalties[index] as number)) - gossiped
    // Reports without room count under other actors of the node.
    if (missing <= 0 || missing <= key.bookedFor((ms) => sliceAt(slicing, ms) === slice)) return []
    return [
      `${from} sent ${gossiped} of ${rule}/${key.hashHex} in slice ${slice} (limit ${limit}), but had admitted ${tokens}`,
    ]
  })
}

/** In a full table, a key that was evicted starts again from zero. */
function isTableFull({ world }: OracleContext, node: NodeId, rule: string): boolean {
  const table = findTable(world.host(node).node.limiter, rule)?.table
  return table === undefined || table.highWaterRow >= table.rowsMax
}
