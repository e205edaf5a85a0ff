import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Rule } from '../policy.ts'
import { OWN_ACTORS, SELF } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'
import { highestCounts, RisingValue, raiseOwnCount, VALUE_MAX } from './rising-values.ts'

/**
 * What nodes replicate about the slots of a key: the time of the last one, and the limit under
 * which they were granted. The table of `SLOTS_RULE` has four keys for it, all with the same owner:
 *
 * - The key itself has the latest slot that was ever granted, in milliseconds since the start of
 *   the slice. It never falls. A node can have only this one, because a delta may end after it.
 * - Three keys that are derived from it have the time, the interval and the burst. They can fall:
 *   see `rising-values.ts`.
 */

/** So long that the time of a slot is kept for longer than a check can wait. */
const SLICE_MS = 120_000
/** A time that lies further before its slice is stored as this one. No bucket notices that. */
const PAST_MS_MAX = 70_000

/** An internal rule that limits nothing. Its "counts" are the records of slots. */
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
 * slots that this node's own bucket contains.
 */
const REPEATER = OWN_ACTORS[1] as number

/** The limit under which slots are granted. Both numbers have passed `rounded`. */
export interface Pace {
  /** Milliseconds per token. */
  readonly intervalMs: number
  readonly burst: number
}

/** The keys of the time, the interval and the burst. */
export function derivedKeys({ hi, lo }: KeyHash): readonly [KeyHash, KeyHash, KeyHash] {
  const derive = (bits: number) => ({ hi, lo: (lo ^ bits) >>> 0 })
  return [derive(0x9e37_79b9), derive(0x3c6e_f372), derive(0xdaa6_6d2b)]
}

/** The record of one key, as it is at `nowMs`. */
export class SlotRecord {
  readonly #slots: KeyStore
  readonly #key: KeyHash
  readonly #nowMs: number
  readonly #time: RisingValue
  readonly #interval: RisingValue
  readonly #burst: RisingValue
  /**
   * When the bucket is back at its burst. 0 if there is no slot. This is the time of the last slot, unless
   * its check costs more than a lowered burst: that starts at an empty bucket, and is paid off afterwards.
   */
  readonly lastMs: number
  /** Undefined if there is no slot, or if only the time of the last one is known. */
  readonly pace: Pace | undefined

  constructor(slots: KeyStore, key: KeyHash, nowMs: number) {
    const [time, interval, burst] = derivedKeys(key)
    this.#slots = slots
    this.#key = key
    this.#nowMs = nowMs
    this.#time = new RisingValue(slots, time, nowMs, (slice) => slice * SLICE_MS - PAST_MS_MAX)
    this.#interval = new RisingValue(slots, interval, nowMs)
    this.#burst = new RisingValue(slots, burst, nowMs)
    const onlyTimeMs = slotWithoutRecordMs(slots, key, nowMs)
    this.lastMs = Math.max(this.#time.value, onlyTimeMs)
    const isKnown = onlyTimeMs === 0 && this.#interval.value > 0 && this.#burst.value > 0
    this.pace = isKnown
      ? { intervalMs: fromSteps(this.#interval.value), burst: fromSteps(this.#burst.value) }
      : undefined
  }

  /** The last slot that this node has put into its bucket. */
  get ownLastMs(): number {
    return this.#time.writtenBy(SELF)
  }

  /** No check waits beyond this time. */
  get latestStartMs(): number {
    return latestSlotMs(this.#slots, this.#key, this.#nowMs)
  }

  /** False after thousands of changes within two minutes. */
  get canShorten(): boolean {
    return this.#time.canFall && this.#interval.canFall && this.#burst.canFall
  }

  /**
   * Records what this node's bucket contains. Without `pace`, the recorded one stays. `startMs`: the time
   * of a slot that has just been granted.
   */
  write(lastMs: number, pace?: Pace, startMs = 0): void {
    const latestMs = Math.max(startMs, this.latestStartMs)
    writeLatestSlot(this.#slots, this.#key, SELF, latestMs, this.#nowMs)
    this.#time.write(SELF, lastMs)
    if (pace === undefined) return
    this.#interval.write(SELF, toSteps(pace.intervalMs))
    this.#burst.write(SELF, toSteps(pace.burst))
  }
}

/**
 * Called at the node whose client got a slot. It gossips the record as well, because the owner may
 * die before it has done so.
 */
export function repeatLastSlot(slots: KeyStore, key: KeyHash, nowMs: number): void {
  const latestMs = latestSlotMs(slots, key, nowMs)
  if (latestMs <= nowMs) return
  writeLatestSlot(slots, key, REPEATER, latestMs, nowMs)
  for (const derived of derivedKeys(key)) {
    for (const [slice, count] of highestCounts(slots, derived, nowMs)) {
      // The clock of the owner may be ahead. A count in a future slice would never be sent.
      if (slice * SLICE_MS <= nowMs) raiseOwnCount(slots, derived, REPEATER, slice, count, nowMs)
    }
  }
}

/** The latest slot, if no actor that writes full records knows it. Otherwise 0. */
function slotWithoutRecordMs(slots: KeyStore, key: KeyHash, nowMs: number): number {
  const [{ hi, lo }] = derivedKeys(key)
  const row = slots.table.find(hi, lo)
  const hasRecord = (actor: number) => {
    return row !== NO_ROW && slots.table.findActorRow(row, actor) !== NO_ROW
  }
  const latestMs = latestSlotMs(slots, key, nowMs)
  return latestMs > latestSlotMs(slots, key, nowMs, hasRecord) ? latestMs : 0
}

function latestSlotMs(
  slots: KeyStore,
  key: KeyHash,
  nowMs: number,
  isIncluded?: (actor: number) => boolean,
): number {
  const counts = highestCounts(slots, key, nowMs, isIncluded)
  return Math.max(0, ...counts.map(([slice, count]) => slice * SLICE_MS + count))
}

function writeLatestSlot(
  slots: KeyStore,
  key: KeyHash,
  actor: number,
  slotMs: number,
  nowMs: number,
): void {
  // A time that has passed may lie in the previous slice.
  const slice = Math.floor(Math.min(nowMs, slotMs - 1) / SLICE_MS)
  if (slotMs > 0) raiseOwnCount(slots, key, actor, slice, slotMs - slice * SLICE_MS, nowMs)
}

/** Intervals and bursts are stored as logarithms: from 2^-24 to 2^40, in steps of 0.017 %. */
const STEPS_PER_DOUBLING = 4_096
const EXPONENT_MIN = -24

/** The nearest number that a record can store. */
export function rounded(number: number): number {
  return fromSteps(toSteps(number))
}

function toSteps(number: number): number {
  const steps = Math.round((Math.log2(number) - EXPONENT_MIN) * STEPS_PER_DOUBLING)
  return Math.max(1, Math.min(VALUE_MAX, steps))
}

function fromSteps(steps: number): number {
  return 2 ** (steps / STEPS_PER_DOUBLING + EXPONENT_MIN)
}
