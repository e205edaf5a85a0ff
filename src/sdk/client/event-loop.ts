import { isLikeNode } from './platform.ts'

/**
 * A connection that was quiet for longer may have been closed while the program was busy. It is used
 * only after `afterPendingInput`.
 */
export const QUIET_MS_MAX = 50

type Schedule = (callback: () => void) => unknown

interface Host {
  readonly process?: {
    getBuiltinModule?(name: 'timers'): { readonly setImmediate?: Schedule } | undefined
  }
  readonly setImmediate?: Schedule
}

const host = globalThis as Host

/**
 * `setImmediate`, but not the global one: the fake timers of an application's tests would stop every
 * check. The edge runtime of Next.js has none that works.
 */
const immediate = isLikeNode
  ? (host.process?.getBuiltinModule?.('timers')?.setImmediate ?? host.setImmediate)
  : undefined

/** Calls back at the end of this turn of the event loop. */
export function atEndOfTurn(callback: () => void): void {
  if (immediate === undefined) void Promise.resolve().then(callback)
  else immediate(callback)
}

/**
 * Calls back when the program has read what has arrived so far: responses, and the ends of
 * connections. That needs two turns, because the present one may have read before it computed.
 */
export function afterPendingInput(callback: () => void): void {
  atEndOfTurn(() => atEndOfTurn(callback))
}

/** A timeout looks at the clock this often, so a call has at least so many turns for its steps. */
const STEPS = 8
/** A timer that is later than this has met a busy or frozen program. */
const LATE_MS = 5

/**
 * The time that a node has for something. Time in which this program is busy or frozen does not count,
 * and what has arrived is read before the timeout has an effect.
 */
export class Timeout {
  /** By how much it has been extended. */
  addedMs = 0
  readonly #onExpiry: () => void
  readonly #stepMs: number
  readonly #startMs: number
  readonly #durationMs: number
  #dueMs: number
  #isFirstStep = true
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(nowMs: number, durationMs: number, onExpiry: () => void) {
    this.#onExpiry = onExpiry
    this.#startMs = nowMs
    this.#durationMs = durationMs
    this.#stepMs = Math.ceil(durationMs / STEPS)
    this.#dueMs = nowMs + this.#stepMs
    this.#timer = setTimeout(Timeout.#onTimer, this.#stepMs, this)
  }

  cancel(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  /** Timers before this one may compute for long, and fake timers jump. Both count as a busy program. */
  static #onTimer(self: Timeout): void {
    atEndOfTurn(() => self.#onStep())
  }

  #onStep(): void {
    if (this.#timer === undefined) return
    const nowMs = performance.now()
    const lateMs = nowMs - this.#dueMs
    // If the first step is late, the request may not even have left.
    if (lateMs > LATE_MS) this.addedMs += this.#isFirstStep ? nowMs - this.#startMs : lateMs
    this.#isFirstStep = false
    const leftMs = this.#startMs + this.#durationMs + this.addedMs - nowMs
    if (leftMs < 1) {
      afterPendingInput(() => this.#timer !== undefined && this.#onExpiry())
      return
    }
    const stepMs = Math.min(this.#stepMs, Math.ceil(leftMs))
    this.#dueMs = nowMs + stepMs
    this.#timer = setTimeout(Timeout.#onTimer, stepMs, this)
  }
}
