import { COUNT_MAX, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { MAX_WAIT_MS } from '../check.ts'
import type { Allowed, Decision, Refused } from '../decision.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import { penalise } from '../penalty.ts'
import type { Rule } from '../policy.ts'
import { OWN_ACTORS, SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { decideFromNowOn } from '../store/limit-change.ts'

/**
 * A check that may wait takes tokens that the bucket has not refilled yet. Its slot is the time at
 * which they are refilled: with an empty bucket of 10/s, three checks get slots in 100, 200 and 300
 * ms.
 *
 * The level is then above the burst, often for longer than counts are kept. A new owner could not
 * derive it from the counts, so the time of a key's last slot is replicated, too.
 */

/** When to ask again for a slot that no node can reserve at the moment. */
export const UNSURE_RETRY_MS = 100

/** So long that the time of a slot is kept for longer than a check can wait. */
const SLICE_MS = 120_000

/**
 * An internal rule that replicates the time of each key's last slot. It limits nothing: its "count"
 * is that time, in milliseconds since the start of the slice. Counts merge by their maximum, so the
 * latest slot wins.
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

/**
 * The actor under which a node repeats slots that other nodes have reserved. `SELF` has only the
 * slots that this node's own bucket contains, which `addMissingSlots` relies on.
 */
const REPEATER = OWN_ACTORS[1] as number

/**
 * A bucket is fast if it refills within this time. Its counts may expire while checks still wait.
 * Those of a slower bucket are kept for longer than a check can wait.
 */
const FAST_REFILL_MS_MAX = MAX_WAIT_MS / 2

/** The time of the last slot of a key, by all actors or by one. 0 if there is none. */
function lastSlotMs(slots: KeyStore, { hi, lo }: KeyHash, nowMs: number, actor?: number): number {
  const counters = slots.counters[0] as SlicedCounters
  const current = sliceAt(counters.slicing, nowMs)
  let lastMs = 0
  for (let row = slots.table.find(hi, lo); row !== NO_ROW; row = slots.table.next(row)) {
    if (actor !== undefined && slots.table.actor(row) !== actor) continue
    // Includes the next slice, because the clock of the writer may be ahead.
    for (let slice = current - 1; slice <= current + 1; slice++) {
      const count = counters.count(row, slice)
      if (count > 0) lastMs = Math.max(lastMs, slice * SLICE_MS + count)
    }
  }
  return lastMs
}

/**
 * Adds slots that the bucket does not contain, for example those of a former owner. It raises the
 * level so that the next token is refilled only after the last slot. A slot is added only once,
 * because later refunds may shorten the queue.
 *
 * `isFromCounts`: the level has just been derived from the counts, so in a fast bucket even this
 * node's own slots may be missing.
 */
export function addMissingSlots(
  store: KeyStore,
  slots: KeyStore,
  key: KeyHash,
  isFromCounts: boolean,
  nowMs: number,
): void {
  const lastMs = lastSlotMs(slots, key, nowMs)
  const isNew = lastMs > lastSlotMs(slots, key, nowMs, SELF)
  const { capacityUnits, drainPerMs } = store.limits[0] as Limit
  const isFast = capacityUnits / drainPerMs <= FAST_REFILL_MS_MAX
  if (!(isFast ? isNew || isFromCounts : isNew && lastMs > nowMs)) return
  const level = capacityUnits + (lastMs - nowMs) * drainPerMs
  const row = level > 0 ? store.ensureKey(key.hi, key.lo, SELF, nowMs) : NO_ROW
  if (row === NO_ROW) return
  decideFromNowOn(store, row, nowMs)
  if (level > store.level(row, 0, nowMs)) store.setLevel(row, 0, level, nowMs)
  writeSlot(slots, key, SELF, lastMs, nowMs)
}

/**
 * Admits a check that the bucket has refused. `delayMs` is the time until its tokens are refilled.
 */
export function reserveSlot(
  store: KeyStore,
  slots: KeyStore,
  key: KeyHash,
  cost: number,
  refusal: Refused,
  nowMs: number,
): Decision {
  if (ownRow(slots, key, SELF, nowMs) === NO_ROW) return refusal
  const { capacityUnits, drainPerMs, tokenUnits } = store.limits[0] as Limit
  const row = store.table.find(key.hi, key.lo)
  const units = store.partitionMultiplier(row) * cost * tokenUnits
  const level = store.level(row, 0, nowMs) + units
  penalise(store, key, cost, nowMs)
  store.setLevel(row, 0, level, nowMs)
  writeSlot(slots, key, SELF, nowMs + Math.floor((level - capacityUnits) / drainPerMs), nowMs)
  const resetMs = store.timeToFreeMs(row, 0, level, nowMs)
  return { type: 'allowed', limit: 0, remaining: 0, resetMs, delayMs: refusal.retryAfterMs }
}

/**
 * Called at the node whose client got a slot. It gossips the time of the slot as well, because the
 * owner may die before it has done so.
 */
export function repeatLastSlot(slots: KeyStore, key: KeyHash, nowMs: number): void {
  const lastMs = lastSlotMs(slots, key, nowMs)
  if (lastMs > nowMs) writeSlot(slots, key, REPEATER, lastMs, nowMs)
}

function writeSlot(
  slots: KeyStore,
  key: KeyHash,
  actor: number,
  slotMs: number,
  nowMs: number,
): void {
  const row = ownRow(slots, key, actor, nowMs)
  if (row === NO_ROW) return
  const slice = Math.floor(nowMs / SLICE_MS)
  const isLater = slots.raiseCount(row, 0, slice, slotMs - slice * SLICE_MS) > 0
  if (isLater) slots.markDirty(slots.table.find(key.hi, key.lo))
}

function ownRow(slots: KeyStore, { hi, lo }: KeyHash, actor: number, nowMs: number): number {
  const key = slots.ensureKey(hi, lo, actor, nowMs)
  return key === NO_ROW ? NO_ROW : slots.ensureActorRow(key, actor, nowMs)
}

/** The refusal of a check whose turn in a leaky bucket comes later than it may wait. */
export function tooLate(
  { limit, remaining, resetMs, delayMs }: Allowed,
  maxWaitMs: number,
): Refused {
  const retryAfterMs = delayMs - maxWaitMs
  return { type: 'refused', limit, remaining, resetMs, retryAfterMs, reason: 'over_limit' }
}
