import { reserve } from './reserved-memory.ts'

/** The time of a rare event for each key. It has memory only while one of these times is needed. */
export class KeyTimes {
  readonly #rowsMax: number
  #timesMs: Float64Array | undefined
  #untilMs = 0

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax
  }

  /** 0 if the key has none. */
  timeMs(key: number): number {
    return this.#timesMs?.[key] ?? 0
  }

  set(key: number, nowMs: number, neededMs: number): void {
    this.#timesMs ??= reserve(Float64Array, this.#rowsMax)
    this.#timesMs[key] = nowMs
    this.#untilMs = Math.max(this.#untilMs, nowMs + neededMs)
  }

  remove(key: number): void {
    if (this.#timesMs !== undefined && this.timeMs(key) > 0) this.#timesMs[key] = 0
  }

  sweep(nowMs: number): void {
    if (nowMs > this.#untilMs) this.#timesMs = undefined
  }
}
