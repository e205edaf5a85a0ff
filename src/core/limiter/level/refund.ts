import { countedLevel } from '../algorithms/counted-level.ts'
import { isHistory } from '../algorithms/history.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { KeyLimit } from './estimate.ts'
import { levelWithoutShare } from './share.ts'

/** One limit of a key, as it is before a refund. */
export interface LimitUse extends KeyLimit {
  readonly limit: Limit
  /** Units in use. */
  readonly level: number
  /** Tokens of penalties that are in the level, but did not fit into the counts. */
  readonly uncounted: number
  /** Whether the tokens were taken in a window that has ended. Then they are free already. */
  readonly hasWindowEnded: boolean
  /** Whether the limit is a bucket, and the tokens are among those that have overfilled the key. */
  readonly isOverfilledBucket: boolean
}

/** This node has given `cost` tokens back, and has written their credits. */
export function lowerLevel(use: LimitUse, cost: number, nowMs: number): void {
  const { store, row, limit, index, level } = use
  if (isHistory(limit)) return
  const units = cost * limit.tokenUnits
  const weight = store.chargedMultiplier(row)
  const left = Math.min(levelWithoutShare(use, nowMs), level - units)
  store.setLevel(row, index, levelAfterReturn(limit, weight, level, units, left), nowMs)
  if (use.isOverfilledBucket) returnExcessFirst(use, level, nowMs)
}

/**
 * After a refund: the tokens that did not fit into the bucket are returned first, and make no room. If 11,000
 * were reserved and the burst was lowered to 5,000, then 500 remain after 4,500 are settled.
 */
function returnExcessFirst(bucket: KeyLimit, before: number, nowMs: number): void {
  const { store, row, index } = bucket
  const levelMin = Math.min(before, store.replicatedLevel(row, index, nowMs))
  if (levelMin > store.level(row, index, nowMs)) store.setLevel(row, index, levelMin, nowMs)
}

/**
 * Use under former limits may count later than it happened. So the present window may contain
 * `tokens` of an ended one, and gets them back. Its level does not fall below its counts.
 */
export function lowerNextWindow(use: LimitUse, tokens: number, nowMs: number): void {
  const { store, row, limit, index, level } = use
  if (tokens <= 0 || isHistory(limit) || limit.algorithm.derivesLevelFromCounts) return
  const counted = countedLevel(limit, store, row, index, nowMs)
  if (counted < level) store.setLevel(row, index, Math.max(counted, level - tokens), nowMs)
}

/** The key has been reset. */
export function clearLevels(store: KeyStore, row: number, nowMs: number): void {
  store.loweredLevels?.remove(row)
  for (let index = 0; index < store.limits.length; index++) store.setLevel(row, index, 0, nowMs)
}

/**
 * The level of a bucket after `units` were given back. `counted` is what is left in use by the
 * counts.
 *
 * In a partition a token costs more than one (`weight`), so a returned token makes room for a new
 * one. Tokens from before the partition have cost less. So the level stays at that of the counts or
 * above, and no token in a window costs more than a new one. A bucket that drains has no such
 * maximum, because the tokens have drained from the counts as well.
 */
export function levelAfterReturn(
  { drainPerMs }: Limit,
  weight: number,
  level: number,
  units: number,
  counted: number,
): number {
  const left = Math.max(0, Math.ceil(level - weight * units), counted)
  if (weight === 1 || drainPerMs > 0) return left
  return Math.min(left, Math.max(0, Math.ceil(weight * counted)))
}
