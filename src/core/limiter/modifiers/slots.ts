import { isHistory } from '../algorithms/history.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import { MAX_WAIT_MS } from '../check.ts'
import type { Allowed, Decision, Refused } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import { charge, type Levels, matchSlots } from '../level/own-use.ts'
import { takePenalty } from '../level/penalty.ts'
import type { Limit } from '../limit.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { ownRow } from './rising-values.ts'
import { type Pace, rounded, SlotRecord } from './slot-record.ts'

/**
 * A check that may wait takes tokens that the bucket has not refilled yet. Its slot is the time at
 * which they are refilled: with an empty bucket of 10/s, three checks get slots in 100, 200 and 300
 * ms.
 *
 * The level is then above the burst, often for longer than counts are kept. A new owner could not
 * derive it from the counts, so the slots are replicated, too: see `slot-record.ts`.
 *
 * Under the same or a lower limit, the bucket has no room until the last slot. Under a higher one,
 * only the tokens of the slots count: 50 slots at 1/s take 25 s at 2/s, and fit into the burst of
 * 1000/s.
 */

/** When to ask again for a slot that no node can reserve at the moment. */
export const UNSURE_RETRY_MS = 100

/**
 * A bucket is fast if it refills within this time. Its counts may expire while checks still wait.
 * Those of a slower bucket are kept for longer than a check can wait.
 */
const FAST_REFILL_MS_MAX = MAX_WAIT_MS / 2

/** The bucket of a key. While its limit is lowered, `meters` has a second one, which sets the pace. */
export interface SlotBuckets extends TableRow {
  readonly meters: Levels & Pick<KeyStore, 'timeToFreeMs'>
}

export interface SlotUpdate {
  /** A level has just been derived from the counts, so even this node's own slots may be missing. */
  readonly isFromCounts: boolean
  /** A check with cost 0. The next check may have the former limit again, so the record keeps it. */
  readonly isQuestion: boolean
}

/**
 * Makes the buckets agree with the record: adds slots that they do not contain, for example those of
 * a former owner, and removes what a higher limit or a reset elsewhere has ended. Each change is
 * applied only once, because later refunds may shorten the queue.
 */
export function applySlots(
  { store, row, meters }: SlotBuckets,
  record: SlotRecord,
  { isFromCounts, isQuestion }: SlotUpdate,
  nowMs: number,
): void {
  const { lastMs, ownLastMs } = record
  const mayLackSlots = isFromCounts || lastMs !== ownLastMs
  const paceIndex = paceIndexOf(meters.limits)
  const granted = record.pace ?? paceOf(meters.limits[paceIndex] as Limit)
  for (const [index, limit] of meters.limits.entries()) {
    if (isHistory(limit)) continue
    const setsPace = index === paceIndex
    const present = paceOf(limit)
    const isHigher = present.intervalMs < granted.intervalMs || present.burst > granted.burst
    const isRaised = isHigher && record.canShorten
    if (!mayLackSlots && !(isRaised && setsPace)) continue
    const unitsMax = unitsUntil(limit, Math.max(lastMs, ownLastMs), nowMs)
    if (unitsMax === 0) continue

    const unitsOf = (tokens: number) => {
      return Math.round(Math.max(0, tokens) * limit.tokenUnits * store.partitionMultiplier(row))
    }
    const waiting = (lastMs - nowMs) / granted.intervalMs
    // A written bucket does not wait until a lowered one has paid off a check that has started.
    const isRestored = isRaised && index < store.limits.length
    const untilMs = isRestored ? Math.min(lastMs, record.latestStartMs) : lastMs
    const byTime = unitsUntil(limit, untilMs, nowMs)
    const units = isRaised ? Math.min(unitsOf(granted.burst + waiting), byTime) : byTime
    // A written bucket has refilled the tokens of slots that still wait for a lowered one.
    const least = mayLackSlots ? units : Math.min(units, unitsOf(waiting))
    matchSlots(meters, row, index, { least, units, former: isFromCounts ? 0 : unitsMax }, nowMs)
    if (!setsPace) continue
    if (!isRaised || isQuestion) record.write(lastMs, granted)
    else record.write(Math.min(lastMs, slotAt(limit, units, nowMs)), present)
  }
}

/** Called for a reset: no slot that was granted until now keeps a check waiting. */
export function endSlots(slots: KeyStore, key: KeyHash, nowMs: number): void {
  const record = new SlotRecord(slots, key, nowMs)
  if (record.lastMs > 0) record.write(0)
}

/** The level of a bucket whose last slot is at `slotMs`. 0 if its counts say enough. */
function unitsUntil({ capacityUnits, drainPerMs }: Limit, slotMs: number, nowMs: number): number {
  const isFast = capacityUnits / drainPerMs <= FAST_REFILL_MS_MAX
  return isFast || slotMs > nowMs ? Math.max(0, capacityUnits + (slotMs - nowMs) * drainPerMs) : 0
}

/** The time of the last slot in a bucket with this level. */
function slotAt({ capacityUnits, drainPerMs }: Limit, level: number, nowMs: number): number {
  return nowMs + Math.floor((level - capacityUnits) / drainPerMs)
}

/** The lowered bucket if there is one, else the written one. Histories of former limits refuse nothing. */
function paceIndexOf(limits: readonly Limit[]): number {
  return limits.findLastIndex((limit) => !isHistory(limit))
}

function paceOf({ tokenUnits, drainPerMs, capacityUnits }: Limit): Pace {
  return {
    intervalMs: rounded(tokenUnits / drainPerMs),
    burst: rounded(capacityUnits / tokenUnits),
  }
}

/**
 * Admits a check that the bucket has refused. `delayMs` is the time until its tokens are refilled.
 */
export function reserveSlot(
  { store, row, meters }: SlotBuckets,
  slots: KeyStore,
  key: KeyHash,
  cost: number,
  refusal: Refused,
  nowMs: number,
): Decision {
  if (ownRow(slots, key, SELF, nowMs) === NO_ROW) return refusal
  const before = meters.limits.map((_, index) => meters.level(row, index, nowMs))
  const tokens = store.partitionMultiplier(row) * cost
  takePenalty(store, row, cost, true, nowMs)
  const levels = meters.limits.map(({ tokenUnits }, index) =>
    charge(meters, row, index, before[index] as number, tokens * tokenUnits, nowMs),
  )
  const last = paceIndexOf(meters.limits)
  const [limit, level] = [meters.limits[last] as Limit, levels[last] as number]
  const record = new SlotRecord(slots, key, nowMs)
  const pace = paceWith(record, cost, paceOf(limit), nowMs)
  const lastMs = Math.max(record.lastMs, slotAt(limit, level, nowMs))
  const isAboveBurst = cost * limit.tokenUnits > limit.capacityUnits
  record.write(lastMs, pace, isAboveBurst ? nowMs + refusal.retryAfterMs : lastMs)
  const resetMs = meters.timeToFreeMs(row, last, level, nowMs)
  return { type: 'allowed', limit: 0, remaining: 0, resetMs, delayMs: refusal.retryAfterMs }
}

/**
 * The pace of a queue with `cost` more tokens. If slots of a higher limit still wait, the interval
 * is the average, so that the record still says how many tokens wait.
 */
function paceWith({ lastMs, pace }: SlotRecord, cost: number, present: Pace, nowMs: number): Pace {
  const waitMs = lastMs - nowMs
  if (pace === undefined || waitMs <= 0) return present
  const intervalMs = (waitMs + cost * present.intervalMs) / (waitMs / pace.intervalMs + cost)
  return { intervalMs, burst: Math.max(pace.burst, present.burst) }
}

/** The refusal of a check whose turn in a leaky bucket comes later than it may wait. */
export function tooLate(
  { limit, remaining, resetMs, delayMs }: Allowed,
  maxWaitMs: number,
): Refused {
  const retryAfterMs = delayMs - maxWaitMs
  return { type: 'refused', limit, remaining, resetMs, retryAfterMs, reason: 'over_limit' }
}
