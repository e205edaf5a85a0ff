import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  HANDSHAKE_TURN_MS,
  HANDSHAKES_MAX,
  RELINK_PAUSE_FACTOR,
  RELINK_PAUSE_MS_MAX,
  UNCONNECTED_TURN_MS,
} from '../resource-limits.ts'

/** The right to make one handshake. */
export interface DialTurn {
  /** The host has accepted the socket, so the handshake begins. */
  onConnected(): void
  end(): void
}

const PACES = {
  /** A new node is not ready before it has its links. */
  direct: { handshakesMax: HANDSHAKES_MAX, pauseFactor: 0 },
  /** After a split, all nodes lack links at once, and have checks to answer. */
  relink: { handshakesMax: 1, pauseFactor: RELINK_PAUSE_FACTOR },
} as const
export type DialPace = keyof typeof PACES

/**
 * Limits the handshakes that a node makes at a time. If it began all at once, each would wait for the
 * others, and checks would wait for all of them.
 *
 * A dial that only waits gives up its turn, and goes on: its host may be gone, far away or stopped.
 */
export class DialQueue {
  readonly #waiting: (() => void)[] = []
  readonly #pace: (typeof PACES)[DialPace]
  readonly #busyMs: () => number
  #running = 0

  /** `busyMs`: how long this process has not been idle. */
  constructor(pace: DialPace = 'direct', busyMs = () => performance.eventLoopUtilization().active) {
    this.#pace = PACES[pace]
    this.#busyMs = busyMs
  }

  async takeTurn(): Promise<DialTurn> {
    if (this.#running < this.#pace.handshakesMax) this.#running += 1
    else await new Promise<void>((resume) => this.#waiting.push(resume))
    await nextTurn()
    let isEnded = false
    let isConnected = false
    const startMs = this.#busyMs()
    const end = () => {
      clearTimeout(timer)
      if (!isEnded) this.#pause(isConnected ? this.#busyMs() - startMs : 0)
      isEnded = true
    }
    // After a stall the timer runs before the sockets are read, so the result comes first.
    let timer = setTimeout(() => setImmediate(() => isConnected || end()), UNCONNECTED_TURN_MS)
    const onConnected = () => {
      isConnected = true
      clearTimeout(timer)
      timer = setTimeout(end, HANDSHAKE_TURN_MS)
    }
    return { onConnected, end }
  }

  #pause(busyMs: number): void {
    const pauseMs = Math.min(RELINK_PAUSE_MS_MAX, this.#pace.pauseFactor * busyMs)
    if (pauseMs > 0) setTimeout(() => this.#passOn(), pauseMs).unref()
    else this.#passOn()
  }

  #passOn(): void {
    const resume = this.#waiting.shift()
    if (resume === undefined) this.#running -= 1
    else resume()
  }
}
