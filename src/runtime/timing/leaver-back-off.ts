import { HAND_OVER_SETTLE_MS } from '../../../cluster/hand-over/hand-over-sender.ts'
import { HAND_OVERS_AT_ONCE_MAX } from '../../../cluster/hand-over/turns.ts'
import { STALL_MS } from '../../../cluster/timing.ts'
import type { BackgroundWork } from './background-work.ts'

/** The three limits of a pause. Longer: a node that is killed early has handed over fewer counts. */
const PAUSE_WAIT_FACTOR = 8
const PAUSE_MS_PER_LEAVER = 45
const PAUSE_MS_MAX = 3_000
/** A crowd is at least this share of the peers. A deployment in Kubernetes ends a quarter at a time. */
const CROWD_SHARE = 1 / 3

/**
 * Spreads the work of dozens of nodes that leave a full machine together. The system gives each process the
 * same share, so the nodes that stay would have too little processor time for their checks.
 *
 * A leaver that has had to wait for the processor pauses its background work for a random time. If only
 * a few others leave, it does not pause: its own CPU limit is then the likely reason for the wait.
 */
export class LeaverBackOff {
  readonly #background: Pick<BackgroundWork, 'pause' | 'resume'>
  #timer: NodeJS.Timeout | undefined

  constructor(background: Pick<BackgroundWork, 'pause' | 'resume'>) {
    this.#background = background
  }

  /** Runs `leave`, which announces that this node has left. `countLeavers` counts the leavers among its `peers`. */
  after(leave: () => void, peers: number, countLeavers: () => number): void {
    const waitedMs = waitForProcessorMs(leave)
    if (peers < HAND_OVERS_AT_ONCE_MAX || PAUSE_WAIT_FACTOR * waitedMs < STALL_MS) return
    const [startMs, share] = [performance.now(), Math.random()]
    const resumeIfDue = () => {
      const endMs = startMs + share * pauseMsMax(waitedMs, peers, countLeavers())
      const leftMs = endMs - performance.now()
      if (leftMs > 0) this.#timer = setTimeout(resumeIfDue, leftMs)
      else this.#background.resume()
    }
    this.#background.pause()
    // The hand-over waits this long anyway. Before the second timer, the node reads the others' announcements.
    this.#timer = setTimeout(() => {
      this.#timer = setTimeout(resumeIfDue)
    }, HAND_OVER_SETTLE_MS)
  }

  stop(): void {
    clearTimeout(this.#timer)
  }
}

function pauseMsMax(waitedMs: number, peers: number, leavers: number): number {
  if (leavers < Math.max(HAND_OVERS_AT_ONCE_MAX, CROWD_SHARE * peers)) return 0
  return Math.min(PAUSE_MS_MAX, PAUSE_MS_PER_LEAVER * leavers, PAUSE_WAIT_FACTOR * waitedMs)
}

/** Runs `work`, and returns the part of its duration in which this process did not run. */
function waitForProcessorMs(work: () => void): number {
  const [startMs, usedBefore] = [performance.now(), process.cpuUsage()]
  work()
  const { user, system } = process.cpuUsage(usedBefore)
  return performance.now() - startMs - (user + system) / 1_000
}
