import { RowNumbers } from './reserved-memory.ts'

/** The time of a rare event for each key. It has memory only while one of these times is needed. */
export class KeyTimes {
  readonly #timesMs: RowNumbers
  #untilMs = 0

  constructor(rowsMax: number) {
    this.#timesMs = new RowNumbers(rowsMax)
  }

  /** 0 if the key has none. */
  timeMs(key: number): number {
    return this.#timesMs.get(key)
  }

  set(key: number, nowMs: number, neededMs: number): void {
    this.#timesMs.set(key, nowMs)
    this.#untilMs = Math.max(this.#untilMs, nowMs + neededMs)
  }

  remove(key: number): void {
    if (this.timeMs(key) > 0) this.#timesMs.set(key, 0)
  }

  sweep(nowMs: number): void {
    if (nowMs > this.#untilMs) this.#timesMs.clear()
  }
}
