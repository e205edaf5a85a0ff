import type { Meters } from '../admission.ts'
import { levelUnder } from '../changes/derived-level.ts'
import type { Decision } from '../decision.ts'
import { type Limit, limitOf } from '../limit.ts'
import { OWN_ACTORS } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { CREDIT, type KeyTable, NO_ROW } from '../store/key-table.ts'
import { LOWERED_SCALE } from '../store/lowered-levels.ts'

/**
 * An adaptation lowers limits, and changes nothing that a key has stored. At 10 %, a window of 1,000
 * has room for 100. A bucket of 1,000 gets a second one beside it, with a tenth of its burst and rate,
 * and a check must fit into both. So a key that has used 100 has 900 left when the adaptation ends.
 */

/** Checks with a low priority may use this share of a lowered burst. The rest is for the others. */
const LOW_PRIORITY_SHARE = 0.5

const lastLowered = new WeakMap<KeyStore, readonly [normal: LoweredMeters, low: LoweredMeters]>()

/** The meters of the keys of `store` while `percent` of its limits applies. */
export function loweredMeters(
  store: KeyStore,
  percent: number,
  isLowPriority = false,
): LoweredMeters {
  let meters = lastLowered.get(store)
  if (meters?.[0].percent !== percent || meters[0].written !== store.limits) {
    const lower = (share: number) => new LoweredMeters(store, percent, share)
    meters = [lower(1), lower(LOW_PRIORITY_SHARE)]
    lastLowered.set(store, meters)
  }
  return meters[isLowPriority ? 1 : 0]
}

/** The limits of a store with lowered windows, followed by a lowered bucket for each bucket. */
export class LoweredMeters implements Meters {
  readonly percent: number
  readonly written: readonly Limit[]
  readonly limits: readonly Limit[]
  readonly table: KeyTable
  readonly permitRefusals: Meters['permitRefusals']
  readonly #store: KeyStore
  /** For each of `limits`, the index of its written limit. */
  readonly #indexes: readonly number[]
  readonly #levels: Float64Array

  constructor(store: KeyStore, percent: number, burstShare: number) {
    const written = store.limits
    const buckets = written.filter(isBucket)
    this.percent = percent
    this.written = written
    this.limits = [
      ...written.map((limit) =>
        isBucket(limit) ? limit : loweredWindow(limit, percent * burstShare),
      ),
      ...buckets.map((limit) => loweredBucket(limit, percent, burstShare)),
    ]
    this.table = store.table
    this.permitRefusals = store.permitRefusals
    this.#store = store
    this.#indexes = [...written, ...buckets].map((limit) => written.indexOf(limit))
    this.#levels = new Float64Array(this.limits.length)
  }

  /** The decision with the index of the written limit. */
  forWrittenLimit(decision: Decision): Decision {
    const limit = this.#indexes[decision.limit] as number
    return limit === decision.limit ? decision : { ...decision, limit }
  }

  /**
   * Gives a key levels for this percent. `isFromCounts`: its written buckets have just been derived
   * from the counts. `weight`: what its tokens have cost in a partition. Returns whether its lowered buckets are new.
   */
  prepare(row: number, isFromCounts: boolean, weight: number, nowMs: number): boolean {
    if (this.limits.length === this.written.length) return false
    const lowered = this.#store.ensureLoweredLevels()
    const before = lowered.percent(row)
    if (before === this.percent) return false
    const mayHaveBeenLowered = isFromCounts || hasOtherDeciders(this.table, row)
    const levels = this.written.map((limit, index) => {
      if (!isBucket(limit)) return 0
      if (before > 0) return this.#changedLevel(row, index, before, nowMs)
      return mayHaveBeenLowered
        ? this.#countedLevel(row, index, weight, nowMs)
        : this.#firstLevel(row, index, nowMs)
    })
    lowered.set(row, this.percent, levels, nowMs)
    return before === 0
  }

  /** When the limit is lowered, the tokens in use fill the lowered bucket at most. */
  #firstLevel(row: number, index: number, nowMs: number): number {
    const { capacityUnits, drainPerMs } = loweredBucket(this.written[index] as Limit, this.percent)
    const used = Math.min(capacityUnits, this.#store.bucketLevel(row, index) * LOWERED_SCALE)
    const leased = this.#store.issuedLeases.leasedUnits(this.#store, row, index, nowMs)
    const drained = Math.max(0, nowMs - this.#store.bucketTimeMs(row, index)) * drainPerMs
    return Math.min(capacityUnits, Math.max(0, used - drained) + leased * LOWERED_SCALE)
  }

  #countedLevel(row: number, index: number, weight: number, nowMs: number): number {
    const store = this.#store
    const limit = loweredBucket(this.written[index] as Limit, this.percent)
    const tokenUnits = limit.tokenUnits * weight
    const usedMs = store.issuedLeases.tokens(row) > 0 ? nowMs : store.bucketTimeMs(row, index)
    return levelUnder({ ...limit, tokenUnits }, { store, row }, index, usedMs, nowMs)
  }

  /**
   * The level after the percent has changed. A lower burst is at most full, and a wait beyond that
   * keeps its length. A higher burst has more room, as far as the counts leave it.
   */
  #changedLevel(row: number, index: number, before: number, nowMs: number): number {
    const written = this.written[index] as Limit
    const former = loweredBucket(written, before)
    const { capacityUnits, drainPerMs } = loweredBucket(written, this.percent)
    const lowered = this.#store.ensureLoweredLevels()
    const level = lowered.level(row, index, written, lowered.timeMs(row))
    const drained = Math.max(0, nowMs - lowered.timeMs(row)) * drainPerMs
    if (this.percent < before) {
      const owed = (Math.max(0, level - former.capacityUnits) * this.percent) / before
      return Math.max(0, Math.min(level, capacityUnits) + Math.ceil(owed) - drained)
    }
    const left = Math.max(0, level - drained)
    const counted = this.#countedLevel(row, index, this.#store.partitionMultiplier(row), nowMs)
    return Math.max(left, Math.min(counted, left + capacityUnits - former.capacityUnits))
  }

  /** An adjustment has taken `tokens` from the written limits, or given them back if they are negative. */
  adjust(row: number, tokens: number, nowMs: number): void {
    const lowered = this.#store.loweredLevels
    for (const [index, limit] of this.written.entries()) {
      if (lowered === undefined || !isBucket(limit)) continue
      // Tokens from before the adaptation may not have fitted. What is left of them stays in use.
      const before = lowered.level(row, index, limit, nowMs)
      const written = this.#store.level(row, index, nowMs) * LOWERED_SCALE
      const least = written < limit.capacityUnits * this.percent ? Math.min(before, written) : 0
      lowered.add(row, index, this.written, tokens, nowMs)
      if (lowered.level(row, index, limit, nowMs) >= least) continue
      lowered.setLevel(row, index, this.written, least, nowMs)
    }
  }

  level(row: number, at: number, nowMs: number): number {
    if (at < this.written.length) return this.#store.level(row, at, nowMs)
    const index = this.#indexes[at] as number
    return this.#store.ensureLoweredLevels().level(row, index, this.written[index] as Limit, nowMs)
  }

  levels(row: number, nowMs: number): Float64Array {
    for (let at = 0; at < this.#levels.length; at++) this.#levels[at] = this.level(row, at, nowMs)
    return this.#levels
  }

  setLevel(row: number, at: number, level: number, nowMs: number): void {
    const index = this.#indexes[at] as number
    if (at < this.written.length) this.#store.setLevel(row, at, level, nowMs)
    else this.#store.ensureLoweredLevels().setLevel(row, index, this.written, level, nowMs)
  }

  timeToFreeMs(row: number, at: number, units: number, nowMs: number): number {
    if (at < this.written.length) return this.#store.timeToFreeMs(row, at, units, nowMs)
    const behindMs = Math.max(0, this.#store.ensureLoweredLevels().timeMs(row) - nowMs)
    return behindMs + Math.ceil(units / (this.limits[at] as Limit).drainPerMs)
  }

  replicatedLevel(row: number, at: number, nowMs: number): number {
    if (at < this.written.length) return this.#store.replicatedLevel(row, at, nowMs)
    const place = { store: this.#store, row }
    return levelUnder(this.limits[at] as Limit, place, this.#indexes[at] as number, nowMs, nowMs)
  }

  recordAdmission(row: number, cost: number, nowMs: number): void {
    this.#store.recordAdmission(row, cost, nowMs)
  }
}

function isBucket({ drainPerMs }: Limit): boolean {
  return drainPerMs > 0
}

/** It has room for at least one token. */
function loweredWindow(limit: Limit, percent: number): Limit {
  const capacityUnits = Math.floor((limit.capacityUnits * percent) / 100)
  return limitOf({ ...limit, capacityUnits: Math.max(limit.tokenUnits, capacityUnits) })
}

/** In the units of `LoweredLevels`. It has room for at least one token. */
function loweredBucket(limit: Limit, percent: number, burstShare = 1): Limit {
  const tokenUnits = limit.tokenUnits * LOWERED_SCALE
  return limitOf({
    ...limit,
    tokenUnits,
    drainPerMs: limit.drainPerMs * percent,
    capacityUnits: Math.max(tokenUnits, Math.floor(limit.capacityUnits * percent * burstShare)),
  })
}

/** Whether the key has counts of other nodes, or under other limits. */
function hasOtherDeciders(table: KeyTable, key: number): boolean {
  for (let row = key; row !== NO_ROW; row = table.next(row)) {
    if (!OWN_ACTORS.includes(table.actor(row)) && !table.hasFlag(row, CREDIT)) return true
  }
  return false
}
