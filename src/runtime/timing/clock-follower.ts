import type { Logger } from 'pino'
import { START_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import { startOfIncarnation } from '../../../crdt/node-id.ts'
import type { Node } from '../../core/node/node.ts'
import type { Clock } from './clock.ts'

const COMPARE_EVERY_MS = 1_000
/** Larger errors are logged. Peers reject counts that are further in the future than this. */
const LOGGED_MS = 1_000
/** A member that is further ahead would need over four minutes to slow down to the right time. */
const AHEAD_MS_MAX = 5_000

/** Keeps the time of a node close to the wall clock, and reports errors. */
export class ClockFollower {
  readonly #clock: Clock
  readonly #node: Node
  readonly #log: Logger
  #nextMs = Number.NEGATIVE_INFINITY
  #isAhead = false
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
    this.#jumpedMs += jumpMs
    const isWrong = this.#isRefusedForFormerClock() || this.#isFarAheadOfAll()
    this.needsRestart = isWrong && !this.#wouldOutdateNextStart()
    return jumpMs
  }

  /** Each restart needs another change of the wall clock, so there is no loop. */
  #isRefusedForFormerClock(): boolean {
    const { isRefusedOnLinks } = this.#node.replica.refusals
    return isRefusedOnLinks && Math.abs(this.errorMs + this.#jumpedMs) > LOGGED_MS
  }

  /** The peers refuse the counts of such a member. */
  #isFarAheadOfAll(): boolean {
    return this.errorMs < -AHEAD_MS_MAX && this.#node.replica.clockOffsets.areAhead(this.errorMs)
  }

  /** Peers take a start that lies a little in the future, also while the node stops, and then refuse an earlier one. */
  #wouldOutdateNextStart(): boolean {
    const startMs = startOfIncarnation(this.#node.replica.membership.self.incarnation)
    const aheadMs = startMs - (this.#clock.nowMs() + this.errorMs)
    return aheadMs >= 0 && aheadMs <= 2 * START_AHEAD_MS_MAX
  }

  #logIfAhead(): void {
    const wasAhead = this.#isAhead
    this.#isAhead = this.errorMs < -LOGGED_MS
    if (!this.#isAhead || wasAhead) return
    this.#log.warn(
      { event: 'clock_ahead', byMs: -this.errorMs },
      "the wall clock was set back, and this node's time follows slowly: restart the node to correct it at once",
    )
  }
}
