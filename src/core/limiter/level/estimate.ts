import { lowestFold } from '../../../../crdt/fold.ts'
import { type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countedLevel, countedSince } from '../algorithms/counted-level.ts'
import { firstSliceSinceOpening, setWindow } from '../algorithms/first-hit-window.ts'
import { firstSliceInWindow } from '../algorithms/sliding-window.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import { isWithinLimits } from '../fair/refused-keys.ts'
import type { Limit } from '../limit.ts'
import { ELSEWHERE } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ALLOTTED, ESTIMATED } from '../store/key-table.ts'

/**
 * Counts give the level of a bucket only roughly. A key that steadily uses 95 % of its rate may have an empty
 * bucket or a nearly full one. Other policies assume the highest level, which can refuse such a key.
 * `on_partition: fair` assumes the lowest one, unless the key is among the `RefusedKeys`.
 */

/**
 * A bucket that takes longer to refill is a quota, and gets the highest level under `fair`, too. With the lowest
 * one, each restart could give an eighth of it away, or all of it to a steady key.
 */
const FAIR_REFILL_MS_MAX = 3_600_000

/** One limit of a key. */
export interface KeyLimit extends TableRow {
  readonly index: number
}

/** Its level and its fold, in units, before counts were merged. */
export interface BeforeMerge extends KeyLimit {
  readonly level: number
  readonly replicatedLevel: number
  readonly bucketMs: number
}

/** The level is at least `known` and at most `highest`. */
interface LevelRange {
  readonly known: number
  readonly highest: number
}

/** Whether the limit is a bucket whose lowest level is assumed. */
export function isFairBucket({ refusedKeys, limits }: KeyStore, index: number): boolean {
  const { capacityUnits, drainPerMs } = limits[index] as Limit
  return refusedKeys !== undefined && capacityUnits <= drainPerMs * FAIR_REFILL_MS_MAX
}

/** Whether this node decides the key, and no level of it is an estimate. */
export function isExact({ table }: KeyStore, row: number): boolean {
  return table.hasFlag(row, ACTING) && !table.hasFlag(row, ESTIMATED)
}

/** Whether the buckets count as empty for the time in which another node has decided the key. */
export function assumesEmptyPast(store: KeyStore, row: number, nowMs: number): boolean {
  return store.table.hasFlag(row, ESTIMATED) && isWithinLimits(store, row, nowMs)
}

/** The level that this node assumes if it knows only the counts. */
export function assumedLevel({ store, row, index }: KeyLimit, nowMs: number): number {
  const limit = store.limits[index] as Limit
  return isFairBucket(store, index) && isWithinLimits(store, row, nowMs)
    ? lowestLevel(store, row, index, nowMs)
    : countedLevel(limit, store, row, index, nowMs)
}

/** The lowest level of a bucket that its counts allow, in units. */
export function lowestLevel(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const { debits, credits, debts } = store.rows(row)
  const counters = store.counters[index] as SlicedCounters
  const level = lowestFold(
    counters,
    debits,
    limit,
    nowMs,
    Math.min(nowMs, firstStartMs(store, debits)),
    credits,
    debts,
  )
  return Math.min(level, limit.debtUnitsMax)
}

/**
 * No token was used before its process started. That is much later than the start of a slice of minutes. Use under
 * other limits names no process, and is left out.
 */
function firstStartMs({ table, actors }: KeyStore, rows: readonly number[]): number {
  return rows.reduce((firstMs, row) => {
    const actor = table.actor(row)
    const isOfProcess = actor !== ELSEWHERE && actors.get(actor).incarnation > 0
    return isOfProcess ? Math.min(firstMs, actors.scope(actor).fromMs) : firstMs
  }, Number.POSITIVE_INFINITY)
}

/** Late counts have added `tokens`, so the level is between that of `before` and `highest`. */
export function estimateRise(
  before: BeforeMerge,
  tokens: number,
  highest: number,
  nowMs: number,
): void {
  const { store, row, index } = before
  const { opensOnFirstHit } = (store.limits[index] as Limit).algorithm
  if (isFairBucket(store, index)) estimateBucket(before, { known: before.level, highest }, nowMs)
  else if (opensOnFirstHit && isWithinLimits(store, row, nowMs))
    recountWindow(before, tokens, nowMs)
  else store.setLevel(row, index, highest, nowMs)
}

/** Even a refused key owes only what is certain, so the end of a split causes no gap of refusals. */
export function estimateBucket(
  bucket: KeyLimit,
  { known, highest }: LevelRange,
  nowMs: number,
): void {
  const { store, row, index } = bucket
  const { capacityUnits } = store.limits[index] as Limit
  const ifRefused = isWithinLimits(store, row, nowMs) ? 0 : Math.min(highest, capacityUnits)
  const assumed = store.table.hasFlag(row, ALLOTTED) ? highest : ifRefused
  const level = Math.max(known, assumed, Math.min(highest, lowestLevel(store, row, index, nowMs)))
  if (level === store.level(row, index, nowMs)) return
  store.setLevel(row, index, level, nowMs)
  store.table.setFlag(row, ESTIMATED)
}

/** Call it when the buckets of a key have started from its counts, with their highest levels. */
export function estimateNewBuckets(store: KeyStore, row: number, nowMs: number): void {
  if (store.refusedKeys === undefined || !store.table.hasFlag(row, ESTIMATED)) return
  for (const index of store.limits.keys()) {
    if (!isFairBucket(store, index)) continue
    const highest = store.level(row, index, nowMs)
    store.setLevel(row, index, 0, nowMs)
    estimateBucket({ store, row, index }, { known: 0, highest }, nowMs)
  }
}

/** Call it when another node turns out to have refused the key. Estimated buckets get their highest levels. */
export function raiseEstimates(store: KeyStore, row: number, nowMs: number): void {
  if (!store.table.hasFlag(row, ACTING) || !store.table.hasFlag(row, ESTIMATED)) return
  for (const index of store.limits.keys()) {
    if (!isFairBucket(store, index)) continue
    const known = store.level(row, index, nowMs)
    const highest = store.replicatedLevel(row, index, nowMs)
    estimateBucket({ store, row, index }, { known, highest }, nowMs)
  }
}

/**
 * The most tokens in a transferred window that has opened at `openedMs`. If this node's clock is behind, its fold
 * still has a slice of the previous window that the sender's lacks. Other policies count that slice, too.
 */
export function windowTokensMax(
  { store, row, index }: KeyLimit,
  sent: number,
  openedMs: number,
  nowMs: number,
): number {
  if (!isWithinLimits(store, row, nowMs)) return Number.POSITIVE_INFINITY
  const limit = store.limits[index] as Limit
  const first = firstSliceSinceOpening(limit, openedMs, nowMs)
  return Math.max(sent, countedSince(limit, store, row, index, first))
}

/**
 * Counts late admissions in a window that opens on its first hit. Tokens from before its opening must not count
 * in it, or it would hold the use of more than one period. If this node knows of no earlier window, they have
 * opened this one.
 */
function recountWindow(before: BeforeMerge, tokens: number, nowMs: number): void {
  const { store, row, index } = before
  const limit = store.limits[index] as Limit
  const [isOpen, ownOpenedMs] = [before.level > 0, store.bucketTimeMs(row, index)]
  let first = firstSliceInWindow(limit, nowMs)
  if (isOpen && before.replicatedLevel !== before.level)
    first = limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
  else if (!isOpen && store.bucketLevel(row, index) >= 1)
    first = Math.max(first, sliceAt(limit, ownOpenedMs + limit.policy.rate.periodMs))
  const level = Math.min(before.level + tokens, countedSince(limit, store, row, index, first))
  if (level <= before.level) return
  while (store.netCount(row, index, first) === 0) first += 1
  const openedMs = Math.min(isOpen ? ownOpenedMs : nowMs, (first + 1) * limit.sliceMs)
  setWindow(limit, store, row, index, level, { openedMs, usedMs: nowMs })
}
