import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countedTokens } from '../algorithms/counted-level.ts'
import { type KeyHash, keyId } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'

/** A bucket was empty until `endMs`, for as long as `units` would have needed to drain. */
interface Pause {
  readonly endMs: number
  units: number
}

/** Older pauses are forgotten. That can only make a late admission count for longer. */
const PAUSES_MAX = 64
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
  readonly #pauses: Pause[] = []
  #recordedMs = 0
  /** For a window that opens on its first use: when the last one has closed, if that is known. */
  closedMs: number | undefined

  constructor(limit: Limit) {
    this.#limit = limit
  }

  isFor({ drainPerMs, tokenUnits, sliceMs }: Limit): boolean {
    const own = this.#limit
    return own.drainPerMs === drainPerMs && own.tokenUnits === tokenUnits && own.sliceMs === sliceMs
  }

  /** Call it before the level of the limit changes. */
  record(store: KeyStore, row: number, index: number, nowMs: number): void {
    const limit = store.limits[index] as Limit
    if (store.level(row, index, nowMs) > 0) return
    const [level, levelMs] = [store.bucketLevel(row, index), store.bucketTimeMs(row, index)]
    if (limit.algorithm.opensOnFirstHit) {
      this.closedMs = level >= 1 ? levelMs + limit.policy.rate.periodMs : 0
      return
    }
    // The bucket of a new key has the present time. Its counts show that it was empty before.
    const isNew = level === 0 && countedTokens(limit, store, row, index, nowMs) === 0
    const sinceMs = isNew ? oldestLive(limit, sliceAt(limit, nowMs)) * limit.sliceMs : levelMs
    const { drainPerMs } = limit
    const units = Math.min(
      (nowMs - sinceMs) * drainPerMs - level,
      (nowMs - this.#recordedMs) * drainPerMs,
    )
    if (units <= 0) return
    this.#recordedMs = nowMs
    this.#pauses.push({ endMs: nowMs, units })
    if (this.#pauses.length > PAUSES_MAX) this.#pauses.splice(0, PAUSES_MAX / 4)
  }

  /** Drains units that were admitted at `atMs` in the pauses since then. Returns the rest. */
  drain(units: number, atMs: number): number {
    const pauses = this.#pauses
    let rest = units
    for (let at = 0; at < pauses.length && rest > 0; at++) {
      const pause = pauses[at] as Pause
      const usable = Math.min(pause.units, (pause.endMs - atMs) * this.#limit.drainPerMs)
      if (usable <= 0) continue
      // The part before the admission stays a pause, for an older report.
      if (usable < pause.units && pauses.length < 2 * PAUSES_MAX)
        pauses.splice(at++, 0, { endMs: atMs, units: pause.units - usable })
      pause.units = Math.max(0, usable - rest)
      rest = Math.max(0, rest - usable)
    }
    return rest
  }
}

/** By limit. Other windows than those that open on their first use need none. */
export type KeyIdleTimes = readonly (IdleTime | undefined)[]

/** The idle times of the keys in use. Those of a key are forgotten after one generation without use. */
export class IdleTimes {
  #recent = new Map<number, KeyIdleTimes>()
  #older = new Map<number, KeyIdleTimes>()
  #generationMs = 0

  /** Call it before the levels of a key change, which this node decides by `store`. */
  record(store: KeyStore, row: number, key: KeyHash, nowMs: number): KeyIdleTimes {
    if (!store.limits.some(needsIdleTime)) return []
    if (nowMs - this.#generationMs > GENERATION_MS || this.#recent.size >= GENERATION_KEYS_MAX) {
      this.#older = this.#recent
      this.#recent = new Map()
      this.#generationMs = nowMs
    }
    const id = keyId(key)
    const known = this.#recent.get(id) ?? this.#older.get(id)
    const times = store.limits.map((limit, index) => {
      if (!needsIdleTime(limit)) return undefined
      const time = known?.[index]?.isFor(limit) ? known[index] : new IdleTime(limit)
      time.record(store, row, index, nowMs)
      return time
    })
    this.#recent.set(id, times)
    return times
  }
}

function needsIdleTime({ drainPerMs, algorithm }: Limit): boolean {
  return drainPerMs > 0 || algorithm.opensOnFirstHit
}
