import {
  ADOPTED_OFFSET_MS_MAX,
  CLOCK_AHEAD_MS_MAX,
} from '../../../cluster/membership/clock-offsets.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { AskCluster, DisciplinedClock } from './disciplined-clock.ts'

/**
 * Gives all members one time, because slices are numbered by it. A node that is behind would write counts
 * that have drained already, and one that is ahead would refill each key that it takes over.
 */
export class ClusterTime {
  readonly #replica: Replica
  #wallAheadMs = 0
  #slowedMs = 0

  constructor(replica: Replica) {
    this.#replica = replica
  }

  /** Whether the node is about to join with a time that is behind. Then `follow` cannot wait for its turn. */
  get isUrgent(): boolean {
    return this.#isJoining && this.#ask(this.#wallAheadMs).isUrgent
  }

  /** Call it about once a second, before anything else reads the time. Returns by how much the time jumps. */
  follow(clock: Partial<Pick<DisciplinedClock, 'follow' | 'errorMs' | 'slowedMs'>>): number {
    const { clockOffsets, heartbeats } = this.#replica
    const slowedMs = Math.round(clock.slowedMs ?? 0)
    if (slowedMs > this.#slowedMs) clockOffsets.shiftVotes(this.#slowedMs - slowedMs)
    this.#slowedMs = slowedMs
    const jumpMs = clock.follow?.((behindMs) => clockOffsets.areAhead(behindMs), this.#ask) ?? 0
    if (jumpMs > 0) clockOffsets.onClockJump(jumpMs)
    this.#wallAheadMs = clock.errorMs ?? 0
    heartbeats.wallAheadMs = Math.abs(this.#wallAheadMs) > REPORTED_MS_MIN ? this.#wallAheadMs : 0
    return jumpMs
  }

  get #isJoining(): boolean {
    return this.#replica.membership.self.state === 'joining'
  }

  readonly #ask: AskCluster = (wallAheadMs) => {
    const { clockOffsets, refusals } = this.#replica
    const behindMs = clockOffsets.rightTimeMs(wallAheadMs, this.#isJoining)
    if (refusals.isRefused && Math.abs(behindMs - wallAheadMs) > ADOPTED_OFFSET_MS_MAX)
      return { behindMs: wallAheadMs, isUrgent: false }
    // A delay only makes peers look behind, so one heartbeat proves that they are ahead.
    const isOutvoted = behindMs !== wallAheadMs && behindMs > CLOCK_AHEAD_MS_MAX
    return { behindMs, isUrgent: this.#isJoining && isOutvoted }
  }
}

/** Heartbeats leave out a wall clock that is nearer to the time of their sender. */
const REPORTED_MS_MIN = 100
