import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import { isHistory } from '../algorithms/history.ts'
import { isOverfilled, uncountedTokens } from '../changes/derived-level.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import { type LimitUse, lowerLevel } from '../level/refund.ts'
import type { Limit } from '../limit.ts'
import { creditEndedWindow, creditTokens, mayBeInUse } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { PARTITION_MULTIPLIED } from '../store/key-table.ts'

/**
 * A refund does two things for each limit. It writes credits into the counts, from which other nodes
 * learn of it, and it lowers the level by which this node decides. It returns at most the tokens in
 * use, so never more than the burst is available.
 */
export interface Refund {
  readonly cost: number
  readonly nowMs: number
  /** When the tokens were requested, if that is known. */
  readonly takenMs: number | undefined
  /** Selects the limits that get tokens back. */
  readonly appliesTo: (limit: Limit) => boolean
}

/** The usual case: all counts of the key are in the table of its present limits. */
export function refundInOneTable(place: TableRow, refund: Refund): void {
  const { store, row } = place
  const { cost, nowMs, takenMs } = refund
  for (const use of refundedLimits(place, [], refund)) {
    if (use.hasWindowEnded) {
      creditEndedWindow(store, row, use.index, cost, nowMs, takenMs as number)
      continue
    }
    const tokens = Math.max(tokensToCredit(use, cost), tokensBeforePenalty(use, nowMs))
    creditTokens(store, row, use.index, Math.min(cost, tokens), nowMs, takenMs)
    lowerLevel(use, cost, nowMs)
  }
}

/** The limits to which the refund applies. `others`: the key in the other tables of its rule. */
export function refundedLimits(
  place: TableRow,
  others: readonly TableRow[],
  { nowMs, takenMs, appliesTo }: Refund,
): readonly LimitUse[] {
  const { store, row } = place
  // With a partition multiplier, the level is above the counts because of the extra charge.
  const isMultiplied = store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const wasOverfilled = takenMs !== undefined && wasOverfilledSince(store, row, takenMs, nowMs)
  const uses = store.limits.map((limit, index): LimitUse => {
    const uncounted = isMultiplied ? 0 : uncountedTokens(place, index, others, nowMs)
    return {
      store,
      row,
      limit,
      index,
      level: store.level(row, index, nowMs),
      uncounted,
      hasWindowEnded: takenMs !== undefined && !mayBeInUse(store, row, index, takenMs, nowMs),
      isOverfilledBucket: wasOverfilled && limit.drainPerMs > 0,
    }
  })
  return uses.filter(({ limit }) => appliesTo(limit))
}

/**
 * A refund returns uncounted tokens first, and these need no credit. But a refund that empties the
 * limit is credited in full. Otherwise the counts would keep tokens that a longer limit still sees.
 */
export function tokensToCredit({ limit, level, uncounted }: LimitUse, cost: number): number {
  const isEmptied = level <= cost * limit.tokenUnits
  return isEmptied || isHistory(limit) ? cost : Math.max(0, cost - uncounted)
}

/**
 * A sliding window returns its oldest tokens first. So the tokens that it has counted up to a penalty
 * come before the uncounted ones of that penalty. 0 for other limits.
 */
function tokensBeforePenalty(
  { store, row, limit, index, uncounted }: LimitUse,
  nowMs: number,
): number {
  if (uncounted === 0 || !limit.algorithm.derivesLevelFromCounts) return 0
  const last = sliceAt(limit, store.bucketTimeMs(row, index))
  let tokens = 0
  let slice = limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
  for (; slice <= last; slice++) tokens += store.netCount(row, index, slice)
  return tokens
}

/** Whether the key got limits after `takenMs` whose buckets had no room for all of its use. */
function wasOverfilledSince(store: KeyStore, row: number, takenMs: number, nowMs: number): boolean {
  const changedMs = store.overfilledKeys.timeMs(row)
  if (changedMs > 0) return takenMs < changedMs
  const isEarlier = store.limits.some(
    ({ sinceMs = 0 }) => takenMs < sinceMs && Number.isFinite(sinceMs),
  )
  return isEarlier && isOverfilled(store, row, nowMs)
}
