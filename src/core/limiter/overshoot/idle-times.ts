import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { hasCountedTokens } from '../algorithms/counted-level.ts'
import { type KeyHash, keyId } from '../key-hash.ts'
import { assumesEmptyPast } from '../level/estimate.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'

/** A bucket was empty until `endMs`, for as long as `units` would have needed to drain. */
interface Pause {
  readonly endMs: number
  units: number
  /** A refund has given the units back at once. So each earlier admission can use all of them. */
  readonly isRefund?: true
}

/** Beyond this, short pauses are joined. That can only make a late admission count for longer. */
const PAUSES_MAX = 256
/** Hardly any report is older. */
const UNKNOWN_MS_MAX = 600_000
const GENERATION_MS = 20_000
const GENERATION_KEYS_MAX = 32_768

/**
 * When one limit of a key was not in use. Its level does not say that, but a late admission needs it.
 *
 * For example, a token drains in 600 ms. A report says that one was admitted a second ago. If the bucket
 * has been empty for 400 ms since then, only a third of that token is still in use.
 */
export class IdleTime {
  readonly #limit: Limit
  /** The oldest comes first. */
  #pauses: Pause[] = []
  /** The time span whose pauses are known. */
  #firstMs = Number.POSITIVE_INFINITY
  #recordedMs = 0
  /** Late admissions fill the bucket until then. They may be too old for the counts. */
  #busyUntilMs = 0
  #hadDebt = false
  /** For a window that opens on its first use: when the last one has closed, if that is known. */
  closedMs: number | undefined

  constructor(limit: Limit) {
    this.#limit = limit
  }

  get burst(): number {
    return this.#limit.capacityUnits / this.#limit.tokenUnits
  }

  isFor({ drainPerMs, tokenUnits, sliceMs }: Limit): boolean {
    const own = this.#limit
    return own.drainPerMs === drainPerMs && own.tokenUnits === tokenUnits && own.sliceMs === sliceMs
  }

  /** Whether late admissions may have left more in the bucket than its counts show. */
  owesAt(nowMs: number): boolean {
    return this.#hadDebt && nowMs < this.#busyUntilMs
  }

  /** Call it when a late admission or a transfer has raised the level. */
  onRaised(level: number, nowMs: number): void {
    this.#hadDebt = this.owesAt(nowMs) || level > this.#limit.capacityUnits
    this.#busyUntilMs = nowMs + level / this.#limit.drainPerMs
  }

  /** Call it before the level of the limit changes. */
  record(store: KeyStore, row: number, index: number, nowMs: number): void {
    const limit = store.limits[index] as Limit
    if (assumesEmptyPast(store, row, nowMs))
      this.#addPause(UNKNOWN_MS_MAX * limit.drainPerMs, store.bucketTimeMs(row, index))
    if (store.level(row, index, nowMs) > 0) return
    const level = store.bucketLevel(row, index)
    const levelMs = store.bucketTimeMs(row, index)
    if (limit.algorithm.opensOnFirstHit) {
      this.closedMs = level >= 1 ? levelMs + limit.policy.rate.periodMs : 0
      return
    }
    // The bucket of a new key has the present time. Its counts show that it was empty before.
    if (level === 0 && !hasCountedTokens(limit, store, row, index, nowMs))
      this.recordUnused(nowMs, levelMs)
    else this.#addPause((nowMs - levelMs) * limit.drainPerMs - level, nowMs)
  }

  /**
   * Like `record`, for a key without counts. Its bucket has been empty since `emptyMs` at the latest: a refund or
   * a reset empties it before its late admissions have drained.
   */
  recordUnused(nowMs: number, emptyMs = nowMs): void {
    const limit = this.#limit
    const horizonMs = oldestLive(limit, sliceAt(limit, nowMs)) * limit.sliceMs
    const sinceMs = Math.max(horizonMs, Math.min(this.#busyUntilMs, emptyMs))
    this.#addPause((nowMs - sinceMs) * limit.drainPerMs, nowMs)
  }

  /** A refund empties the bucket, whose last token has partly drained. A late admission gets that part. */
  recordRefund(level: number, cost: number, nowMs: number): void {
    const { tokenUnits } = this.#limit
    const units = Math.ceil(level / tokenUnits) * tokenUnits - level
    if (units === 0 || level >= cost * tokenUnits) return
    this.#pauses.push({ endMs: nowMs, units, isRefund: true })
    this.#recordedMs = nowMs
  }

  #addPause(unitsMax: number, endMs: number): void {
    const { drainPerMs } = this.#limit
    const units = Math.min(unitsMax, (endMs - this.#recordedMs) * drainPerMs)
    if (units <= 0) return
    this.#firstMs = Math.min(this.#firstMs, endMs - units / drainPerMs)
    this.#recordedMs = endMs
    // Most keys get one pause, and `push` would make room for 17.
    if (this.#pauses.length === 0) this.#pauses = [{ endMs, units }]
    else this.#pauses.push({ endMs, units })
  }

  /** Keeps the newest pauses that have room for this many tokens. No more can be on their way. */
  trim(tokens: number): void {
    const pauses = this.#pauses
    let first = pauses.length
    let room = tokens * this.#limit.tokenUnits
    while (first > 0 && room > 0) room -= (pauses[--first] as Pause).units
    if (first > 0) pauses.splice(0, first)
    while (pauses.length > PAUSES_MAX) this.#joinShortest()
  }

  /** Moves a pause to the end of the one before it. */
  #joinShortest(): void {
    const pauses = this.#pauses
    const unitsAt = (at: number) => (pauses[at] as Pause).units + (pauses[at + 1] as Pause).units
    let best = 0
    for (let at = 1; at < pauses.length - 1; at++) if (unitsAt(at) < unitsAt(best)) best = at
    const [older, newer] = pauses.slice(best, best + 2) as [Pause, Pause]
    const endMs = older.endMs + newer.units / this.#limit.drainPerMs
    pauses.splice(best, 2, { endMs, units: unitsAt(best) })
  }

  /** For each pause: how long before `nowMs` it has ended, and its length, in milliseconds. */
  export(nowMs: number): number[] {
    return this.#pauses
      .slice(-PAUSES_MAX)
      .flatMap(({ endMs, units }) => [
        Math.max(0, Math.ceil(nowMs - endMs)),
        Math.floor(units / this.#limit.drainPerMs),
      ])
  }

  /**
   * Takes the result of `export` at the former owner, as far as it is older than the own pauses. `isBusy`: its
   * bucket holds more than the counts show, so they prove no pause before `atMs`.
   */
  import(exported: readonly number[], atMs: number, isBusy = false): void {
    const older: Pause[] = []
    for (let at = 0; at + 1 < exported.length; at += 2) {
      const startMs = atMs - (exported[at] as number) - (exported[at + 1] as number)
      const endMs = Math.min(this.#firstMs, atMs - (exported[at] as number))
      if (endMs > startMs) older.push({ endMs, units: (endMs - startMs) * this.#limit.drainPerMs })
    }
    this.#pauses.unshift(...older)
    // With pauses of its own, this node has taken no later ones, so it still has to record that time.
    this.#recordedMs = Math.max(this.#recordedMs, isBusy ? atMs : Math.min(this.#firstMs, atMs))
    this.#firstMs = 0
  }

  /** Drains units that were admitted at `atMs` in the pauses since then. Returns the rest. */
  drain(units: number, atMs: number): number {
    const pauses = this.#pauses
    let rest = units
    for (let at = 0; at < pauses.length && rest > 0; at++) {
      const pause = pauses[at] as Pause
      if (pause.endMs <= atMs) continue
      const drained = (pause.endMs - atMs) * this.#limit.drainPerMs
      const usable = pause.isRefund ? pause.units : Math.min(pause.units, drained)
      // The part before the admission stays a pause, for an older report.
      if (usable < pause.units) pauses.splice(at++, 0, { endMs: atMs, units: pause.units - usable })
      pause.units = Math.max(0, usable - rest)
      rest = Math.max(0, rest - usable)
      if (pause.units === 0) pauses.splice(at--, 1)
    }
    return rest
  }
}

/** By limit. Other windows than those that open on their first use need none. */
export type KeyIdleTimes = readonly (IdleTime | undefined)[]

export interface KeyHistory {
  /** The name may include limits. */
  readonly rule: string
  readonly key: KeyHash
  readonly limits: readonly Limit[]
  readonly times: KeyIdleTimes
  /** The cost of all its checks since its last generation without use. */
  tokens: number
}

/** The idle times of the keys in use. Those of a key are forgotten after one generation without use or debt. */
export class IdleTimes {
  #recent = new Map<number, KeyHistory>()
  #older = new Map<number, KeyHistory>()
  #generationMs = 0

  /** For a key that this node decides by `store`. */
  of(rule: string, store: KeyStore, key: KeyHash, tokens: number, nowMs: number): KeyIdleTimes {
    if (!store.limits.some(needsIdleTime)) return []
    if (nowMs - this.#generationMs > GENERATION_MS || this.#recent.size >= GENERATION_KEYS_MAX)
      this.#beginGeneration(nowMs)
    const id = keyId(key)
    const recent = this.#recent.get(id)
    if (recent?.limits === store.limits && recent.rule === rule) {
      recent.tokens += tokens
      return recent.times
    }
    const last = recent ?? this.#older.get(id)
    const times = idleTimesFor(store.limits, last?.times)
    this.#recent.set(id, {
      rule,
      key,
      limits: store.limits,
      times,
      tokens: tokens + (last?.tokens ?? 0),
    })
    return times
  }

  #beginGeneration(nowMs: number): void {
    for (const [id, history] of this.#older) {
      const isKept = history.times.some((time) => time?.owesAt(nowMs))
      if (isKept && !this.#recent.has(id) && this.#recent.size < 2 * GENERATION_KEYS_MAX)
        this.#recent.set(id, history)
    }
    this.#older = this.#recent
    this.#recent = new Map()
    this.#generationMs = nowMs
  }

  /** Removes and returns the keys at these positions. */
  take(isMoved: (hashHi: number) => boolean): KeyHistory[] {
    const taken = new Map<number, KeyHistory>()
    for (const generation of [this.#older, this.#recent]) {
      for (const [id, history] of generation)
        if (isMoved(history.key.hi) && generation.delete(id)) taken.set(id, history)
    }
    return [...taken.values()]
  }
}

/** Keeps the `known` ones whose limits are the same. */
function idleTimesFor(limits: readonly Limit[], known: KeyIdleTimes | undefined): KeyIdleTimes {
  return limits.map((limit, index) => {
    if (!needsIdleTime(limit)) return undefined
    return known?.[index]?.isFor(limit) ? known[index] : new IdleTime(limit)
  })
}

/** The idle times of a key that has been unused since `sinceMs`. */
export function idleSince(limits: readonly Limit[], sinceMs: number, nowMs: number): KeyIdleTimes {
  return limits.map((limit) => {
    if (!needsIdleTime(limit)) return undefined
    const time = new IdleTime(limit)
    time.import([0, nowMs - sinceMs], nowMs)
    time.closedMs = sinceMs
    return time
  })
}

function needsIdleTime({ drainPerMs, algorithm }: Limit): boolean {
  return drainPerMs > 0 || algorithm.opensOnFirstHit
}
