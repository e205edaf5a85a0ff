import { FORWARD_TIMEOUT_MS_MIN } from './resource-limits.ts'

/** After a peer has missed the longest timeout, its timeout is this factor times its 99th percentile. */
const FORWARD_TIMEOUT_P99_FACTOR = 3

/** One bin per millisecond. */
const BINS = 256
/** All bins are halved after this many samples, so that old latencies lose their weight. */
const DECAY_AFTER = 1_024
const SAMPLES_MIN = 64
/** The p99 is recomputed after this many samples. */
const P99_REFRESH_SAMPLES = 32

/**
 * Latencies of one peer's answers. They determine the forward timeout after the peer has missed one:
 *
 *     timeout = 3 × p99, within [FORWARD_TIMEOUT_MS_MIN, ceiling]
 *
 * With fewer than `SAMPLES_MIN` samples the timeout is the ceiling. A timeout that is too short
 * costs accuracy, because two nodes may decide the same check; one that is too long only costs
 * time.
 */
export class LatencyHistogram {
  /** Grows up to the slowest answer. Most of a thousand peers need only the first few bins. */
  readonly #bins: number[] = []
  #samples = 0
  #p99Ms: number | undefined

  record(latencyMs: number): void {
    const bin = Math.min(BINS - 1, Math.max(0, Math.round(latencyMs)))
    while (this.#bins.length <= bin) this.#bins.push(0)
    this.#bins[bin] = (this.#bins[bin] as number) + 1
    this.#samples += 1
    if (this.#samples >= DECAY_AFTER) this.#decay()
    if (this.#samples % P99_REFRESH_SAMPLES === 0) this.#p99Ms = undefined
  }

  timeoutMs(ceilingMs: number): number {
    if (this.#samples < SAMPLES_MIN) return ceilingMs
    this.#p99Ms ??= this.#percentile(0.99)
    const timeoutMs = FORWARD_TIMEOUT_P99_FACTOR * this.#p99Ms
    return Math.min(ceilingMs, Math.max(FORWARD_TIMEOUT_MS_MIN, timeoutMs))
  }

  /** The latency of the fastest recent answer. Undefined before the first one. */
  get fastestMs(): number | undefined {
    const bin = this.#bins.findIndex((samples) => samples > 0)
    return bin < 0 ? undefined : bin
  }

  #percentile(fraction: number): number {
    let above = this.#samples * (1 - fraction)
    for (let bin = this.#bins.length - 1; bin > 0; bin--) {
      above -= this.#bins[bin] as number
      if (above < 0) return bin
    }
    return 0
  }

  #decay(): void {
    this.#samples = 0
    for (let bin = 0; bin < this.#bins.length; bin++) {
      const half = (this.#bins[bin] as number) >>> 1
      this.#bins[bin] = half
      this.#samples += half
    }
  }
}
