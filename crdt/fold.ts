import { oldestLive, type SlicedCounters, type SlicedTokens, sliceAt } from './sliced-counter.ts'
import { newestSlice } from './window-fold.ts'

/**
 * A leaky-bucket meter in integers. One token is `tokenUnits` units, and `drainPerMs` units drain
 * per millisecond, so any rate of whole tokens per whole milliseconds is exact.
 */
export interface Meter {
  readonly tokenUnits: number
  readonly drainPerMs: number
  /** The burst, in units. */
  readonly capacityUnits: number
  /**
   * Before this time other limits may have applied. Admissions then only fill the bucket, and
   * nothing but a counted debt raises the level above the burst.
   */
  readonly sinceMs?: number
}

/**
 * The level of the meter, in units, that a replica must assume from its counts.
 *
 *     x = B; cur = start of the oldest kept slice        assume no free tokens at the horizon (or debt, if given)
 *     for each slice j up to the newest one:
 *         x = max(0, x - R·(min(end of j, t) - cur))     drain first ...
 *         x = x + Σ_actors S[j] - Σ_actors C[j]          ... then add: events count as late as possible
 *
 * `S` are the admissions and `C` the tokens given back; credits in a slice only cancel admissions
 * in the same slice.
 *
 * Pure: equal counts and equal times give equal levels. The result is never below the true level of
 * the counted events, because the start is above the true level and every event is moved later,
 * which can only raise a draining meter (invariant 5). It is above the true level by at most
 * R·sliceMs if it was 0 at some time, and by at most B otherwise (invariant 6).
 * `test/crdt/fold.test.ts` checks both as properties.
 *
 * A slice after `nowMs` was written by a node whose clock is ahead. It counts as if it were now;
 * otherwise a burst in it could be admitted a second time here. The horizon moves with it, because
 * a ring that has moved ahead has dropped as many old slices.
 *
 * `elsewhere` has what the same key used under other limits. Apart from its debts, it fills the bucket
 * at most. Tokens that do not fit are removed from `elsewhere`.
 *
 * `debts` are among the `rings` and the `credits`.
 */
export function fold(
  counters: SlicedCounters,
  rings: readonly number[],
  meter: Meter,
  nowMs: number,
  credits: readonly number[] = NO_RINGS,
  elsewhere?: SlicedTokens,
  debts?: DebtRings,
): number {
  const { slicing } = counters
  const newest = newestSlice(counters, rings, sliceAt(slicing, nowMs))
  const oldest = oldestLive(slicing, newest)
  const debtSinceMs = meter.sinceMs ?? Number.NEGATIVE_INFINITY
  const fullLevel = meter.capacityUnits
  let level = fullLevel
  let cursorMs = Math.min(oldest * slicing.sliceMs, nowMs)
  for (let slice = oldest; slice <= newest; slice++) {
    const endMs = Math.min((slice + 1) * slicing.sliceMs, nowMs)
    level = Math.max(0, level - meter.drainPerMs * (endMs - cursorMs))
    cursorMs = endMs
    const levelMax = Math.max(level, fullLevel)
    let tokens = counters.sum(rings, slice)
    if (credits.length > 0) tokens = Math.max(0, tokens - counters.sum(credits, slice))
    const owed = owedTokens(counters, debts, slice, tokens)
    level += (tokens - owed) * meter.tokenUnits
    if (level > levelMax && slice * slicing.sliceMs <= debtSinceMs) level = levelMax
    if (elsewhere !== undefined)
      level += fill(elsewhere, slice, fullLevel - level, meter.tokenUnits)
    level += owed * meter.tokenUnits
  }
  return level
}

/**
 * The counterpart of `fold`: the lowest level that the counts allow. The meter is empty at the horizon, and
 * the tokens of a slice count at its start, but not before `notBeforeMs`. So the result is never above the
 * true level, and it only falls if counts are missing.
 */
export function lowestFold(
  counters: SlicedCounters,
  rings: readonly number[],
  meter: Meter,
  nowMs: number,
  notBeforeMs = 0,
  credits: readonly number[] = NO_RINGS,
  debts?: DebtRings,
): number {
  const { slicing } = counters
  const current = sliceAt(slicing, nowMs)
  const newest = newestSlice(counters, rings, current)
  const debtSinceMs = meter.sinceMs ?? Number.NEGATIVE_INFINITY
  let level = 0
  let cursorMs = 0
  for (let slice = oldestLive(slicing, current); slice <= newest; slice++) {
    // A ring may be far ahead of the others.
    if (slice > current) slice = Math.max(slice, oldestLive(slicing, newest))
    const tokens = counters.sum(rings, slice) - counters.sum(credits, slice)
    if (tokens <= 0) continue
    const [startMs, endMs] = [slice * slicing.sliceMs, (slice + 1) * slicing.sliceMs]
    const usedMs = Math.min(nowMs, notBeforeMs < endMs ? Math.max(startMs, notBeforeMs) : startMs)
    level = Math.max(0, level - meter.drainPerMs * (usedMs - cursorMs))
    cursorMs = usedMs
    const levelMax = Math.max(level, meter.capacityUnits)
    const owed = owedTokens(counters, debts, slice, tokens)
    const filled = level + (tokens - owed) * meter.tokenUnits
    level = (startMs <= debtSinceMs ? Math.min(filled, levelMax) : filled) + owed * meter.tokenUnits
  }
  return Math.max(0, level - meter.drainPerMs * (nowMs - cursorMs))
}

/** Reduces the tokens of a slice to its debt and those that fit into `room`. Returns their units. */
function fill(elsewhere: SlicedTokens, slice: number, room: number, tokenUnits: number): number {
  const { first, tokens, owed } = elsewhere
  const used = tokens[slice - first] ?? 0
  if (used === 0) return 0
  const unitsMax = Math.max(0, room) + (owed?.[slice - first] ?? 0) * tokenUnits
  tokens[slice - first] = Math.min(used, Math.ceil(unitsMax / tokenUnits))
  return Math.min(used * tokenUnits, unitsMax)
}

/** The rings that count tokens beyond the burst, and those that count which of them were given back. */
export interface DebtRings {
  readonly taken: readonly number[]
  readonly returned: readonly number[]
}

/** Those of the `tokens` in use of a slice that were taken beyond the burst. */
export function owedTokens(
  counters: SlicedCounters,
  debts: DebtRings | undefined,
  slice: number,
  tokens: number,
): number {
  if (debts === undefined) return 0
  const owed = counters.sum(debts.taken, slice) - counters.sum(debts.returned, slice)
  return Math.max(0, Math.min(tokens, owed))
}

const NO_RINGS: readonly number[] = []
