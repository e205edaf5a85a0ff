import type { Logger } from 'pino'
import type { Node } from '../../core/node/node.ts'
import type { Clock } from './clock.ts'

const COMPARE_EVERY_MS = 1_000
/** Larger errors are logged. */
const LOGGED_MS = 1_000
/** A member that is further ahead would need over four minutes to slow down to the right time. */
const AHEAD_MS_MAX = 5_000

/** Keeps the time of a node close to the right time, and reports errors. */
export class ClockFollower {
  readonly #clock: Clock
  readonly #node: Node
  readonly #log: Logger
  #nextMs = Number.NEGATIVE_INFINITY
  #isAhead = false
  #isOutvoted = false
  #wasWrong = false
  #jumpedMs = 0
  /**
   * Whether only a new start can correct the node. Its time cannot go back, and its incarnation has the
   * time of its start.
   */
  needsRestart = false

  constructor(clock: Clock, node: Node, log: Logger) {
    this.#clock = clock
    this.#node = node
    this.#log = log
  }

  /** How far the node's time is behind the wall clock; negative if it is ahead. */
  get errorMs(): number {
    return this.#clock.errorMs ?? 0
  }

  /** The same for the right time, on which the members agree. */
  get behindMs(): number {
    return this.#clock.behindMs ?? this.errorMs
  }

  /**
   * Call it at every tick, before anything else reads the time. Returns by how much the time jumps.
   */
  tick(): number {
    const monotonicMs = performance.now()
    if (monotonicMs < this.#nextMs && !this.#node.mustFollowClock) return 0
    this.#nextMs = monotonicMs + COMPARE_EVERY_MS
    const jumpMs = this.#node.followWallClock(this.#clock)
    if (jumpMs > LOGGED_MS) {
      const message =
        'the time jumped forward, because the machine was suspended or its clock wrong'
      this.#log.warn({ event: 'clock_corrected', byMs: jumpMs }, message)
    }
    this.#logIfAhead()
    this.#logIfOutvoted()
    this.#jumpedMs += jumpMs
    const isWrong = this.#isRefusedForFormerClock() || this.#isFarAheadOfAll()
    // Peers whose heartbeats were late look behind, so their word has to hold twice.
    this.needsRestart = isWrong && (this.#wasWrong || this.behindMs === this.errorMs)
    this.#wasWrong = isWrong
    return jumpMs
  }

  /** Each restart needs another change of the right time, so there is no loop. */
  #isRefusedForFormerClock(): boolean {
    const { isRefusedOnLinks } = this.#node.replica.refusals
    return isRefusedOnLinks && Math.abs(this.behindMs + this.#jumpedMs) > LOGGED_MS
  }

  /** Such a node refills each key that it takes over. */
  #isFarAheadOfAll(): boolean {
    return this.behindMs < -AHEAD_MS_MAX && this.#node.replica.clockOffsets.areAhead(this.behindMs)
  }

  #logIfOutvoted(): void {
    const wasOutvoted = this.#isOutvoted
    this.#isOutvoted = this.behindMs !== this.errorMs
    if (!this.#isOutvoted || wasOutvoted) return
    this.#log.warn(
      { event: 'clock_corrected', byMs: this.behindMs - this.errorMs },
      'the wall clock differs from those of the other nodes, and this node keeps their time: synchronise the clocks',
    )
  }

  #logIfAhead(): void {
    const wasAhead = this.#isAhead
    this.#isAhead = Math.max(this.errorMs, this.behindMs) < -LOGGED_MS
    if (!this.#isAhead || wasAhead) return
    this.#log.warn(
      { event: 'clock_ahead', byMs: -this.errorMs },
      "the wall clock was set back, and this node's time follows slowly: restart the node to correct it at once",
    )
  }
}
