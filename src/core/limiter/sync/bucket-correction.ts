import { countedLevel } from '../algorithms/counted-level.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { updateElsewhere } from '../changes/limit-change.ts'
import { hasDebts, type TableRow } from '../changes/use-elsewhere.ts'
import {
  estimateBucket,
  isFairBucket,
  isWithinLimits,
  lowestLevel,
  recountWindow,
} from '../fair/fair-levels.ts'
import type { Limit } from '../limit.ts'
import { levelAfterReturn } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'

/** Updates a decider's bucket when it receives late admissions or credits of other nodes. */

/** The level of a bucket and its fold, in units, before counts were merged. */
export interface LevelsBeforeMerge {
  readonly level: number
  readonly replicatedLevel: number
  readonly bucketMs: number
}

export function levelsBeforeMerge(
  store: KeyStore,
  key: number,
  limit: number,
  nowMs: number,
): LevelsBeforeMerge {
  return {
    level: store.level(key, limit, nowMs),
    replicatedLevel: store.replicatedLevel(key, limit, nowMs),
    bucketMs: store.bucketTimeMs(key, limit),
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
 *
 * `on_partition: fair` may take a lower level: see `fair-levels.ts`.
 */
export function applyRemoteAdmissions(
  store: KeyStore,
  key: number,
  limit: number,
  tokens: number,
  before: LevelsBeforeMerge,
  nowMs: number,
): void {
  const { tokenUnits, debtUnitsMax, algorithm } = store.limits[limit] as Limit
  const weight = store.partitionMultiplier(key)
  store.loweredLevels?.add(key, limit, store.limits, weight * tokens, nowMs)
  const folded = store.replicatedLevel(key, limit, nowMs)
  const byFold = before.level + weight * Math.max(0, folded - before.replicatedLevel)
  const byTokens = before.level + weight * tokens * tokenUnits
  const raised = Math.ceil(Math.min(byTokens, Math.max(byFold, folded)))
  const highest = Math.min(raised, Math.max(before.level, debtUnitsMax))
  if (isFairBucket(store, limit))
    estimateBucket(store, key, limit, { known: before.level, highest }, nowMs)
  else if (algorithm.opensOnFirstHit && isWithinLimits(store, key, nowMs))
    recountWindow(store, key, limit, before, tokens, nowMs)
  else store.setLevel(key, limit, highest, nowMs)
}

/**
 * A credit that arrives before its admission can empty a window that opens on its first hit. The admission,
 * which was counted in `slice`, opens it again. This moves the start back to that slice: otherwise
 * `countedLevel` would take the tokens for those of the previous window.
 */
export function reopenWindow(
  { store, row }: TableRow,
  index: number,
  slice: number,
  before: LevelsBeforeMerge,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  if (!limit.algorithm.opensOnFirstHit || before.level > 0) return
  const openedMs = Math.min(nowMs, store.bucketTimeMs(row, index), (slice + 1) * limit.sliceMs)
  // Tokens of a window that has ended must not shorten the next one.
  if (openedMs < before.bucketMs || nowMs >= before.bucketMs + limit.policy.rate.periodMs) return
  const level = store.level(row, index, nowMs)
  if (level > 0) setWindow(limit, store, row, index, level, { openedMs, usedMs: openedMs })
}

/**
 * Adds the tokens that holders of allotments have admitted during a partition, in full.
 * `applyRemoteAdmissions` would add too few: it relies on the fold, which drains at the full rate,
 * while this side has only a share of the rate and its holders admit all the time.
 */
export function applyAdmissionsOfHolders(
  store: KeyStore,
  key: number,
  limit: number,
  tokens: number,
  { level }: LevelsBeforeMerge,
  nowMs: number,
): void {
  const { tokenUnits, debtUnitsMax } = store.limits[limit] as Limit
  const weight = store.partitionMultiplier(key)
  store.loweredLevels?.add(key, limit, store.limits, weight * tokens, nowMs)
  const raised = Math.ceil(level + weight * tokens * tokenUnits)
  store.setLevel(key, limit, Math.min(raised, Math.max(level, debtUnitsMax)), nowMs)
}

/**
 * Subtracts tokens that another node has given back. The level does not fall below that of the
 * counts. During a partition, tokens have the same weight as above. Then the level falls only as
 * the fold does, because credits may arrive before the admissions that they cancel.
 */
export function applyRemoteCredits(
  store: KeyStore,
  key: number,
  index: number,
  tokens: number,
  before: LevelsBeforeMerge,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  const weight = store.chargedMultiplier(key)
  const fall = Math.max(0, before.replicatedLevel - store.replicatedLevel(key, index, nowMs))
  const units = weight === 1 ? tokens * limit.tokenUnits : fall
  store.loweredLevels?.add(key, index, store.limits, -units / limit.tokenUnits, nowMs)
  const isLowest = limit.drainPerMs > 0 && isWithinLimits(store, key, nowMs)
  const counted = isLowest
    ? lowestLevel(store, key, index, nowMs)
    : countedLevel(limit, store, key, index, nowMs)
  const lowered = levelAfterReturn(limit, weight, before.level, units, counted)
  store.setLevel(key, index, Math.min(before.level, lowered), nowMs)
}

/**
 * The same for tokens that were admitted (`isCredit`: given back) by other limits of the key. Their
 * table already contains the counts.
 */
export function applyUseElsewhere(
  { store, row }: TableRow,
  others: readonly TableRow[],
  tokens: number,
  isCredit: boolean,
  nowMs: number,
): void {
  const before = store.limits.map((_, index) => levelsBeforeMerge(store, row, index, nowMs))
  const counted = updateElsewhere(store, row, others, nowMs)
  const apply = isCredit ? applyRemoteCredits : applyRemoteAdmissions
  for (const [index, levels] of before.entries()) apply(store, row, index, tokens, levels, nowMs)
  if (isCredit || !others.some(hasDebts)) return
  // The fold of this table does not know which of the copied tokens are debts.
  for (const [index, { level }] of before.entries()) {
    const { drainPerMs, tokenUnits, debtUnitsMax } = store.limits[index] as Limit
    const owed = Math.min(level + tokens * tokenUnits, counted[index] ?? 0, debtUnitsMax)
    if (drainPerMs > 0 && owed > store.level(row, index, nowMs))
      store.setLevel(row, index, owed, nowMs)
  }
}
