import { COUNT_MAX, type SlicedCounters, sliceAt } from '../../../crdt/sliced-counter.ts'
import type { Allowed, Decision, Refused } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import { penalise } from '../penalty.ts'
import type { Rule } from '../policy.ts'
import { SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/**
 * A check that may wait takes tokens that a bucket refills later: its slot is the time at which they
 * are there. The level is then above the burst, often for longer than counts are kept. So the time
 * of a key's last slot is replicated, too.
 */

/** When to ask again for a slot that no node can reserve at the moment. */
export const UNSURE_RETRY_MS = 100

/** A count is kept for longer than a check can wait. */
const SLICE_MS = 120_000

/**
 * A count is the time of the last slot of a key, in milliseconds since the start of its slice. Counts
 * merge by their maximum, so the latest slot wins.
 */
export const SLOTS_RULE: Rule = {
  name: '~slots',
  limits: [
    {
      rate: { count: COUNT_MAX, periodMs: SLICE_MS },
      burst: COUNT_MAX,
      algorithm: { type: 'fixed-window', opens: 'aligned' },
    },
  ],
  isInternal: true,
}

/** The time of the last slot that any node has reserved for a key. 0 if there is none. */
export function lastSlotMs(slots: KeyStore, { hi, lo }: KeyHash, nowMs: number): number {
  const counters = slots.counters[0] as SlicedCounters
  const current = sliceAt(counters.slicing, nowMs)
  let lastMs = 0
  for (let row = slots.table.find(hi, lo); row !== NO_ROW; row = slots.table.next(row)) {
    // The clock of its writer may be ahead.
    for (let slice = current - 1; slice <= current + 1; slice++) {
      const count = counters.count(row, slice)
      if (count > 0) lastMs = Math.max(lastMs, slice * SLICE_MS + count)
    }
  }
  return lastMs
}

/** Raises the level of a bucket, so that it is full at the time of the last slot. */
export function fillUntil(store: KeyStore, row: number, lastMs: number, nowMs: number): void {
  const { capacityUnits, drainPerMs } = store.limits[0] as Limit
  const level = capacityUnits + (lastMs - nowMs) * drainPerMs
  if (level > store.level(row, 0, nowMs)) store.setLevel(row, 0, level, nowMs)
}

/** Admits a check that one bucket has refused, for the time at which it has room. */
export function reserveSlot(
  store: KeyStore,
  slots: KeyStore,
  key: KeyHash,
  cost: number,
  refusal: Refused,
  nowMs: number,
): Decision {
  if (ownRow(slots, key, nowMs) === NO_ROW) return refusal
  const { capacityUnits, drainPerMs, tokenUnits } = store.limits[0] as Limit
  const row = store.table.find(key.hi, key.lo)
  const units = Math.ceil(store.partitionMultiplier(row) * cost * tokenUnits)
  const level = store.level(row, 0, nowMs) + units
  penalise(store, key, cost, nowMs)
  store.setLevel(row, 0, level, nowMs)
  // Rounded down, so that `fillUntil` leaves the exact level of this node as it is.
  writeSlot(slots, key, nowMs + Math.floor((level - capacityUnits) / drainPerMs), nowMs)
  const resetMs = store.timeToFreeMs(row, 0, level, nowMs)
  return { type: 'allowed', limit: 0, remaining: 0, resetMs, delayMs: refusal.retryAfterMs }
}

/** For a node whose client got a slot: tells the others of it, because the owner may die first. */
export function repeatLastSlot(slots: KeyStore, key: KeyHash, nowMs: number): void {
  const lastMs = lastSlotMs(slots, key, nowMs)
  if (lastMs > nowMs) writeSlot(slots, key, lastMs, nowMs)
}

function writeSlot(slots: KeyStore, key: KeyHash, slotMs: number, nowMs: number): void {
  const row = ownRow(slots, key, nowMs)
  if (row === NO_ROW) return
  const slice = Math.floor(nowMs / SLICE_MS)
  const isLater = slots.raiseCount(row, 0, slice, slotMs - slice * SLICE_MS) > 0
  if (isLater) slots.markDirty(slots.table.find(key.hi, key.lo))
}

function ownRow(slots: KeyStore, { hi, lo }: KeyHash, nowMs: number): number {
  const key = slots.ensureKey(hi, lo, SELF, nowMs)
  return key === NO_ROW ? NO_ROW : slots.ensureActorRow(key, SELF, nowMs)
}

/** The refusal of a check whose turn in a leaky bucket comes later than it may wait. */
export function tooLate(
  { limit, remaining, resetMs, delayMs }: Allowed,
  maxWaitMs: number,
): Refused {
  const retryAfterMs = delayMs - maxWaitMs
  return { type: 'refused', limit, remaining, resetMs, retryAfterMs, reason: 'over_limit' }
}
