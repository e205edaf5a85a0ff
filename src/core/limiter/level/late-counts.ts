import { hasPermits } from '../adjustments/permits.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { updateElsewhere } from '../changes/copied-use.ts'
import { hasDebts, lastUseMs, otherRows, type TableRow } from '../changes/use-elsewhere.ts'
import type { Limit } from '../limit.ts'
import { ACTING, ESTIMATED } from '../store/key-table.ts'
import { assumedLevel, type BeforeMerge, estimateRise } from './estimate.ts'
import { levelAfterReturn } from './refund.ts'
import { noteLastUse, stopDeciding } from './take-over.ts'

/** Updates a decider's bucket when it receives late admissions or credits of other nodes. */

export function beforeMerge({ store, row }: TableRow, index: number, nowMs: number): BeforeMerge {
  const level = store.level(row, index, nowMs)
  const replicatedLevel = store.replicatedLevel(row, index, nowMs)
  return { store, row, index, level, replicatedLevel, bucketMs: store.bucketTimeMs(row, index) }
}

/** Tokens of one limit that have just been merged into the counts. */
interface LateCounts {
  readonly tokens: number
  /** They were given back. */
  readonly isCredit: boolean
  /** They were taken beyond the burst. */
  readonly isDebt?: boolean
  /** Holders of allotments have admitted them during a partition. */
  readonly isOfHolder?: boolean
  /** The newest slice with such tokens, if it is known. */
  readonly slice?: number
}

export function applyLateCounts(before: BeforeMerge, counts: LateCounts, nowMs: number): void {
  if (counts.isCredit) subtractCredits(before, counts.tokens, nowMs)
  else {
    addAdmissions(before, counts, nowMs)
    if (counts.slice !== undefined) reopenWindow(before, counts.slice, nowMs)
  }
}

/**
 * Adds tokens that another node has admitted. The level was at most X before, and is now at most
 *
 *     X + tokens                 because a meter rises by no more than what is added to it
 *     the fold                   unless there was a debt at its horizon
 *     X + the fold's rise        in that case: what has drained since the fold does not count against the key
 *
 * (The fold's rise alone can be too little by what drains in a slice: the fold adds a slice's
 * tokens at its end, and the earlier level has drained until then.)
 *
 * During a partition, the counts come from this node's side, whose deciders together have one
 * share. Admissions of other nodes therefore have the same weight as those of this node.
 *
 * A debt is remembered up to what drains while counts are kept, so a key is never refused for
 * longer than that (invariant 16).
 */
function addAdmissions(
  before: BeforeMerge,
  { tokens, isOfHolder }: LateCounts,
  nowMs: number,
): void {
  const { store, row, index } = before
  const { tokenUnits, debtUnitsMax } = store.limits[index] as Limit
  const weight = store.partitionMultiplier(row)
  store.loweredLevels?.add(row, index, store.limits, weight * tokens, nowMs)
  const levelMax = Math.max(before.level, debtUnitsMax)
  const byTokens = Math.min(levelMax, Math.ceil(before.level + weight * tokens * tokenUnits))
  if (isOfHolder) {
    // The fold drains at the full rate, while this side has only a share and its holders admit all the time.
    store.setLevel(row, index, byTokens, nowMs)
    return
  }
  const folded = store.replicatedLevel(row, index, nowMs)
  const byFold = before.level + weight * Math.max(0, folded - before.replicatedLevel)
  const highest = Math.min(byTokens, Math.ceil(Math.max(byFold, folded)))
  estimateRise(before, tokens, highest, nowMs)
}

/**
 * A credit that arrives before its admission can empty a window that opens on its first hit. The admission,
 * which was counted in `slice`, opens it again. This moves the start back to that slice: otherwise
 * `countedLevel` would take the tokens for those of the previous window.
 */
function reopenWindow(before: BeforeMerge, slice: number, nowMs: number): void {
  const { store, row, index } = before
  const limit = store.limits[index] as Limit
  if (!limit.algorithm.opensOnFirstHit || before.level > 0) return
  const openedMs = Math.min(nowMs, store.bucketTimeMs(row, index), (slice + 1) * limit.sliceMs)
  // Tokens of a window that has ended must not shorten the next one.
  if (openedMs < before.bucketMs || nowMs >= before.bucketMs + limit.policy.rate.periodMs) return
  const level = store.level(row, index, nowMs)
  if (level > 0) setWindow(limit, store, row, index, level, { openedMs, usedMs: openedMs })
}

/**
 * Subtracts tokens that another node has given back. The level does not fall below that of the
 * counts. During a partition, tokens have the same weight as above. Then the level falls only as
 * the fold does, because credits may arrive before the admissions that they cancel.
 */
function subtractCredits(before: BeforeMerge, tokens: number, nowMs: number): void {
  const { store, row, index } = before
  const limit = store.limits[index] as Limit
  const weight = store.chargedMultiplier(row)
  const fall = Math.max(0, before.replicatedLevel - store.replicatedLevel(row, index, nowMs))
  const units = weight === 1 ? tokens * limit.tokenUnits : fall
  store.loweredLevels?.add(row, index, store.limits, -units / limit.tokenUnits, nowMs)
  const counted = assumedLevel(before, nowMs)
  const lowered = levelAfterReturn(limit, weight, before.level, units, counted)
  store.setLevel(row, index, Math.min(before.level, lowered), nowMs)
}

/**
 * Call it after credits of another node. A window that has replaced permits has only their counts, but may
 * continue the level of a former window. It then gets too few credits, so those of the other limits lower it.
 */
export function subtractUncounted(place: TableRow, tokens: number, nowMs: number): void {
  const { store, row } = place
  if (hasPermits(store.limits) || store.chargedMultiplier(row) !== 1) return
  for (const [index, { algorithm }] of store.limits.entries()) {
    const before = algorithm.opensOnFirstHit && beforeMerge(place, index, nowMs)
    if (before && before.level > assumedLevel(before, nowMs)) subtractCredits(before, tokens, nowMs)
  }
}

/**
 * Late counts for a row that this node does not decide. If it decides the key by other limits, these count
 * the tokens, too.
 */
export function applyUseOfPeer(
  source: TableRow,
  { tokens, isCredit, isDebt }: LateCounts,
  nowMs: number,
): void {
  const { table, ruleTables } = source.store
  if (!isCredit) noteLastUse(source.store, source.row, nowMs)
  table.setFlag(source.row, ESTIMATED)
  if (ruleTables.length < 2) return
  const key = { hi: table.hi(source.row), lo: table.lo(source.row) }
  const acting = otherRows(ruleTables, source.store, key).find(({ store, row }) =>
    store.table.hasFlag(row, ACTING),
  )
  if (acting === undefined) return
  const { store, row } = acting
  if (isDebt && !isCredit && store.partitionShare(row) === undefined) {
    // These buckets would pay the debt at their own rate. So the next check starts from the counts.
    stopDeciding(store, row, nowMs, lastUseMs(store, row, nowMs))
    return
  }
  const others = otherRows(ruleTables, store, key)
  const before = store.limits.map((_, index) => beforeMerge(acting, index, nowMs))
  const counted = updateElsewhere(store, row, others, nowMs)
  for (const one of before) applyLateCounts(one, { tokens, isCredit }, nowMs)
  if (isCredit || !others.some(hasDebts)) return
  // The fold of this table does not know which of the copied tokens are debts.
  for (const { index, level } of before) {
    const { drainPerMs, tokenUnits, debtUnitsMax } = store.limits[index] as Limit
    const owed = Math.min(level + tokens * tokenUnits, counted[index] ?? 0, debtUnitsMax)
    if (drainPerMs > 0 && owed > store.level(row, index, nowMs))
      store.setLevel(row, index, owed, nowMs)
  }
}
