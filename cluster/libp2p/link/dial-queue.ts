import { setImmediate as nextTurn } from 'node:timers/promises'
import { HANDSHAKE_TURN_MS, UNCONNECTED_TURN_MS } from '../resource-limits.ts'

/** The right to make one handshake. */
export interface DialTurn {
  /** The host has accepted the socket, so the handshake begins. */
  onConnected(): void
  end(): void
}

/**
 * Limits the handshakes that a node makes at a time. If it began all at once, each would wait for the
 * others, and checks would wait for all of them.
 *
 * A dial that only waits gives up its turn, and goes on: its host may be gone, far away or stopped.
 */
export class DialQueue {
  readonly #waiting: (() => void)[] = []
  readonly #handshakesMax: number
  readonly #pauseMs: () => number
  #running = 0

  /** `pauseMs`: how long the next handshake waits for one that has just ended. */
  constructor(handshakesMax: number, pauseMs = () => 0) {
    this.#handshakesMax = handshakesMax
    this.#pauseMs = pauseMs
  }

  async takeTurn(): Promise<DialTurn> {
    if (this.#running < this.#handshakesMax) this.#running += 1
    else await new Promise<void>((resume) => this.#waiting.push(resume))
    await nextTurn()
    let isEnded = false
    let isConnected = false
    const end = () => {
      clearTimeout(timer)
      if (!isEnded) this.#pause(isConnected ? this.#pauseMs() : 0)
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

  #pause(pauseMs: number): void {
    if (pauseMs > 0) setTimeout(() => this.#passOn(), pauseMs).unref()
    else this.#passOn()
  }

  #passOn(): void {
    const resume = this.#waiting.shift()
    if (resume === undefined) this.#running -= 1
    else resume()
  }
}
