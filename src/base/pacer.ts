import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'

/** Work in one turn of the event loop. Timers are not exact enough to pause after less, so less adds up. */
const TURN_MS = 1
/**
 * A job pauses this many times as long as it has worked. Background jobs recur, and have to fit into a
 * CPU limit of a tenth of a core.
 */
const PAUSE_FACTORS = { steady: 3, background: 10 }
/** A step may include a stall of the process. Other nodes still have to get their answers in time. */
const PAUSE_MS_MAX = 250
/** A batch is processed in one step. So many limits are encoded in about a millisecond. */
const BATCH_ITEMS_MAX = 250

/** An `urgent` job only lets the event loop turn. The pauses of a `background` job do not keep the process alive. */
type Pace = 'urgent' | 'steady' | 'background'

/**
 * Interrupts a long job by measured time, so that checks come first. A loop over small items calls
 * `pause` when that is due. A job that also waits for a disk or a peer uses `run` or `runBatches`.
 */
export class Pacer {
  #pace: Pace
  readonly #hurried = new AbortController()
  #turnStartMs = performance.now()
  #workedMs = 0

  constructor(pace: Pace) {
    this.#pace = pace
  }

  get isPauseDue(): boolean {
    return performance.now() - this.#turnStartMs >= TURN_MS
  }

  async pause(): Promise<void> {
    this.#workedMs += performance.now() - this.#turnStartMs
    if (this.#pace === 'urgent' || this.#workedMs < TURN_MS) await nextTurn()
    else {
      const pauseMs = Math.min(PAUSE_FACTORS[this.#pace] * this.#workedMs, PAUSE_MS_MAX)
      const options = this.#pace === 'steady' ? {} : { ref: false, signal: this.#hurried.signal }
      this.#workedMs = 0
      await delay(pauseMs, undefined, options).catch(() => undefined)
    }
    this.#turnStartMs = performance.now()
  }

  /** `step` takes a few milliseconds at most. The time that its promise waits does not count. */
  async run<Result>(step: () => Result | Promise<Result>): Promise<Result> {
    this.#turnStartMs = performance.now()
    const [result] = await Promise.all([step(), this.pause()])
    return result
  }

  /** Reads items for one turn at a time, and passes them to `step`. Reading them counts as work. */
  async *runBatches<Item, Result>(items: Iterable<Item>, step: (batch: Item[]) => Result) {
    const iterator = items[Symbol.iterator]()
    let next = iterator.next()
    const readBatch = () => {
      const batch: Item[] = []
      for (; !next.done; next = iterator.next()) {
        if (batch.length === BATCH_ITEMS_MAX || (batch.length > 0 && this.isPauseDue)) break
        batch.push(next.value)
      }
      return batch
    }
    while (!next.done) yield await this.run(() => step(readBatch()))
  }

  /** Makes a background job urgent, and ends its present pause. */
  hurry(): void {
    this.#pace = 'urgent'
    this.#hurried.abort()
  }
}
