import type { Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { AFTER_STALL_MS, LATE_CHECK_MS, OVERLOADED_STALL_MS } from '../resource-limits.ts'
import { probe } from './probe.ts'

/** How long input may have waited at this moment. */
export interface Waits {
  /** How long the next tick has been due. After a stall, sockets are read before that tick. */
  overdueMs(): number
  /** See `Load.backlogMs`. */
  backlogMs(): number
}

/**
 * A check that may have waited long is decided only if its caller still listens. Otherwise a queue of checks
 * whose callers have given up would get a customer refused who is within the limit.
 *
 * The node cannot see when a request has arrived, so it estimates the longest wait. An estimate that is too
 * high delays a check by one turn of the event loop, and drops none.
 */
export class LateCallers {
  /** For connections that have been in a queue: until when their checks are late. */
  readonly #lateUntilMs = new WeakMap<Duplex, number>()
  readonly #pending = new WeakMap<Duplex, Promise<boolean>>()
  #waits: Waits = { overdueMs: () => 0, backlogMs: () => 0 }
  #stallMsMin = LATE_CHECK_MS
  /** Until when all checks are late. 0 for a node in time, which then need not read this clock. */
  #afterStallUntilMs = 0

  watch(waits: Waits): void {
    this.#waits = waits
  }

  /** Call at every tick with its lag. */
  observeLag(lagMs: number, isOverloaded: boolean): void {
    this.#noteLag(lagMs)
    this.#stallMsMin = isOverloaded ? OVERLOADED_STALL_MS : LATE_CHECK_MS
    // A stall within this tick makes no tick late, because the next one is planned after it.
    const startMs = performance.now()
    queueMicrotask(() => this.#noteLag(performance.now() - startMs))
  }

  /** Notes the connections that wait long until this server accepts them. */
  addServer(server: Server): void {
    server.on('connection', (socket) => this.noteWait(socket, this.#waits.backlogMs()))
  }

  /** Call it when a connection, or its request, leaves a queue. */
  noteWait(socket: Duplex, waitedMs: number): void {
    if (waitedMs > LATE_CHECK_MS) this.#lateUntilMs.set(socket, performance.now() + AFTER_STALL_MS)
  }

  /** Whether a check that has just been read has to wait for `stillListens`. It never overtakes one that waits. */
  isLate(socket: Duplex): boolean {
    if (this.#isAfterStall() || this.#pending.has(socket)) return true
    const untilMs = this.#lateUntilMs.get(socket)
    return untilMs !== undefined && performance.now() < untilMs
  }

  /** False if the caller has left. See `probe` for `send`. */
  stillListens(socket: Duplex, send: () => void): Promise<boolean> {
    let pending = this.#pending.get(socket)
    if (pending === undefined) {
      pending = this.#findOut(socket, send)
      this.#pending.set(socket, pending)
    }
    return pending
  }

  async #findOut(socket: Duplex, send: () => void): Promise<boolean> {
    // The end of a connection is read one turn after its last bytes.
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
    if (socket.readableEnded) await probe(socket, send)
    this.#pending.delete(socket)
    // An injected request has a socket without this property.
    return socket.writable !== false
  }

  #noteLag(lagMs: number): void {
    if (lagMs > this.#stallMsMin) this.#afterStallUntilMs = performance.now() + AFTER_STALL_MS
  }

  #isAfterStall(): boolean {
    this.#noteLag(this.#waits.overdueMs())
    if (this.#afterStallUntilMs === 0) return false
    if (performance.now() < this.#afterStallUntilMs) return true
    this.#afterStallUntilMs = 0
    return false
  }
}
