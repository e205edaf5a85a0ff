/**
 * Smaller errors are left alone: the two clocks are not read at the same moment, and a wall clock
 * is constantly adjusted.
 */
const TOLERANCE_MS = 50
/**
 * The clock jumps only after this many comparisons in a row have found it behind. So a wall clock
 * that is wrong for a moment has no effect.
 */
const COMPARISONS = 10
/**
 * Fewer comparisons suffice if the clocks of peers confirm the error, as after a suspension of this
 * machine.
 */
const CONFIRMED_COMPARISONS = 2
/**
 * The speed of a clock that is ahead. It must not be slower: peers consider a frame delayed if it
 * is more than `FORWARD_STALE_MS` later than the fastest one of the last 20 s, and a slow clock
 * makes frames look late.
 */
const SLOW_RATE = 0.98

/** Returns milliseconds, like `performance` and `Date`. */
interface TimeSource {
  now(): number
}

/** What the cluster says about a wall clock that is ahead of the node's time by `wallAheadMs`. */
export type AskCluster = (wallAheadMs: number) => {
  /** How far the right time is ahead of the node's. */
  readonly behindMs: number
  /** Whether the node jumps without further comparisons. */
  readonly isUrgent: boolean
}

/**
 * The time of a node: wall time that never goes backwards. It runs by the monotonic clock, and follows the
 * right time when clocks were corrected or the machine was suspended. That is the time of its wall clock, unless
 * the cluster knows better.
 *
 * - If the node's time is behind, it jumps forward.
 * - If it is ahead, it runs 2 % slower until it is right. Admitted tokens would otherwise belong to
 *   the future.
 */
export class DisciplinedClock {
  readonly #monotonic: TimeSource
  readonly #wall: TimeSource
  #rate = 1
  /** The node's time when the monotonic clock showed `#anchorMs`. */
  #timeMs: number
  #anchorMs: number
  #errorMs = 0
  #behindMs = 0
  /** `slowedMs` at `#anchorMs`. */
  #slowedMs = 0
  /** Comparisons in a row that have found this clock behind. */
  #comparisonsBehind = 0

  constructor(monotonic: TimeSource, wall: TimeSource, startMs = wall.now()) {
    this.#monotonic = monotonic
    this.#wall = wall
    this.#anchorMs = monotonic.now()
    this.#timeMs = startMs
  }

  nowMs(): number {
    return Math.floor(this.#exactMs(this.#monotonic.now()))
  }

  /** How far this clock was behind the wall clock at the last comparison; negative if ahead. */
  get errorMs(): number {
    return this.#errorMs
  }

  /** The same for the right time. */
  get behindMs(): number {
    return this.#behindMs
  }

  /** How much time this clock has lost in all, by running slower. */
  get slowedMs(): number {
    return this.#slowedAt(this.#monotonic.now())
  }

  /**
   * Compares this clock with the wall clock. Call it about once a second. `isConfirmed`: whether the
   * clocks of peers are ahead by this time, too. Returns by how much the time jumps.
   */
  follow(isConfirmed: (behindMs: number) => boolean, askCluster?: AskCluster): number {
    const monotonicMs = this.#monotonic.now()
    const nowMs = this.#exactMs(monotonicMs)
    const errorMs = Math.round(this.#wall.now() - nowMs)
    const { behindMs = errorMs, isUrgent = false } = askCluster?.(errorMs) ?? {}
    this.#comparisonsBehind = behindMs > TOLERANCE_MS ? this.#comparisonsBehind + 1 : 0
    const isCertain =
      isUrgent ||
      this.#comparisonsBehind >= COMPARISONS ||
      (this.#comparisonsBehind >= CONFIRMED_COMPARISONS && isConfirmed(behindMs))
    const jumpMs = isCertain ? behindMs : 0
    const rate = behindMs < -TOLERANCE_MS ? SLOW_RATE : 1
    if (jumpMs > 0 || rate !== this.#rate) {
      this.#slowedMs = this.#slowedAt(monotonicMs)
      this.#anchorMs = monotonicMs
      this.#timeMs = nowMs + jumpMs
      this.#rate = rate
      if (jumpMs > 0) this.#comparisonsBehind = 0
    }
    this.#errorMs = errorMs - jumpMs
    this.#behindMs = behindMs - jumpMs
    return jumpMs
  }

  #slowedAt(monotonicMs: number): number {
    return this.#slowedMs + (monotonicMs - this.#anchorMs) * (1 - this.#rate)
  }

  #exactMs(monotonicMs: number): number {
    return this.#timeMs + (monotonicMs - this.#anchorMs) * this.#rate
  }
}
