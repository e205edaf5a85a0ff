import { reserve } from './reserved-memory.ts'

/** A reservation can be settled for an hour, and other tokens come back sooner. */
const KEPT_MS = 3_600_000

/**
 * The keys whose former limits have admitted more than fits into their buckets, each with the time of
 * the change. It has memory only while there are such keys.
 */
export class OverfilledKeys {
  readonly #rowsMax: number
  #changedMs: Float64Array | undefined
  #untilMs = 0

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax
  }

  /** 0 if the key is not overfilled. */
  changedMs(key: number): number {
    return this.#changedMs?.[key] ?? 0
  }

  add(key: number, nowMs: number): void {
    this.#changedMs ??= reserve(Float64Array, this.#rowsMax)
    this.#changedMs[key] = nowMs
    this.#untilMs = Math.max(this.#untilMs, nowMs + KEPT_MS)
  }

  remove(key: number): void {
    if (this.#changedMs !== undefined && this.changedMs(key) > 0) this.#changedMs[key] = 0
  }

  sweep(nowMs: number): void {
    if (nowMs > this.#untilMs) this.#changedMs = undefined
  }
}
