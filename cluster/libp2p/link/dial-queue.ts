import { setImmediate as nextTurn } from 'node:timers/promises'
import { HANDSHAKE_TURN_MS, HANDSHAKES_MAX, UNCONNECTED_TURN_MS } from '../resource-limits.ts'

/** The right to make one handshake. */
export interface DialTurn {
  /** The host has accepted the socket, so the handshake begins. */
  onConnected(): void
  end(): void
}

/**
 * Lets a node make `HANDSHAKES_MAX` handshakes at a time. A new node has to link with all members. If it
 * began all handshakes at once, each would wait for the others, and checks would wait for all of them.
 *
 * A dial that only waits gives up its turn, and goes on: its host may be gone, far away or stopped.
 */
export class DialQueue {
  readonly #waiting: (() => void)[] = []
  #running = 0

  async takeTurn(): Promise<DialTurn> {
    if (this.#running < HANDSHAKES_MAX) this.#running += 1
    else await new Promise<void>((resume) => this.#waiting.push(resume))
    await nextTurn()
    let isEnded = false
    let isConnected = false
    const end = () => {
      clearTimeout(timer)
      if (!isEnded) this.#passOn()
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

  #passOn(): void {
    const resume = this.#waiting.shift()
    if (resume === undefined) this.#running -= 1
    else resume()
  }
}
