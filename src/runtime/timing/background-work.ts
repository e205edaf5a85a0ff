import { subscribe, unsubscribe } from 'node:diagnostics_channel'

/** Node.js publishes each connection that a server of this process accepts. */
const ACCEPTED = 'net.server.socket'
/** After background work, new connections come first for this many times its duration. */
const YIELD_FACTOR = 10
/** Longer: peers miss the heartbeats of this node. */
const YIELD_MS_MAX = 400

/** In the order in which they run: a tick must not take unread messages for silence. */
const JOBS = ['messages', 'tick'] as const
export type BackgroundJob = (typeof JOBS)[number]

/**
 * Runs the work for which no client waits at the end of a turn of the event loop, unless clients are connecting.
 *
 * Node.js accepts one connection in each turn. A client that gets a late answer opens further connections. If
 * each turn had background work, these would arrive faster than the node accepts them, and all would time out.
 * For example, a tick takes 50 ms with a tenth of a core, which allows only 20 connections a second.
 */
export class BackgroundWork {
  readonly #jobs = new Map<BackgroundJob, () => void>()
  readonly #nowMs: () => number
  #isScheduled = false
  #hasAccepted = false
  #yieldMsMax = 0
  #isPaused = false
  /** The end of the first turn in which the waiting jobs could have run. That turn may be long by itself. */
  #yieldsSinceMs: number | undefined
  /** Whether the last turn has accepted a connection, so that further ones may wait. */
  isAccepting = false
  /** For how long the running jobs have let clients go first, or have paused. */
  yieldedMs = 0

  constructor(nowMs = () => performance.now()) {
    this.#nowMs = nowMs
  }

  start(): void {
    subscribe(ACCEPTED, this.#onAccepted)
  }

  stop(): void {
    unsubscribe(ACCEPTED, this.#onAccepted)
  }

  /** Calls `run` once, after the sockets are read. */
  schedule(job: BackgroundJob, run: () => void): void {
    this.#jobs.set(job, run)
    this.#awaitEndOfTurn()
  }

  /** No job runs until `resume`. */
  pause(): void {
    this.#yieldsSinceMs ??= this.#nowMs()
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#awaitEndOfTurn()
  }

  get #hasDueJobs(): boolean {
    return this.#jobs.size > 0 && !this.#isPaused
  }

  readonly #onAccepted = (): void => {
    this.#hasAccepted = true
    this.#awaitEndOfTurn()
  }

  #awaitEndOfTurn(): void {
    if (!this.#isScheduled) setImmediate(this.#endTurn)
    this.#isScheduled = true
  }

  readonly #endTurn = (): void => {
    this.#isScheduled = false
    this.isAccepting = this.#hasAccepted
    this.#hasAccepted = false
    try {
      if (this.#hasDueJobs) this.#runOrYield()
    } finally {
      if (this.isAccepting || this.#hasDueJobs) this.#awaitEndOfTurn()
    }
  }

  #runOrYield(): void {
    const startMs = this.#nowMs()
    this.#yieldsSinceMs ??= startMs
    this.yieldedMs = startMs - this.#yieldsSinceMs
    if (this.isAccepting && this.yieldedMs < this.#yieldMsMax) return
    this.#yieldsSinceMs = undefined
    for (const job of JOBS) {
      const run = this.#jobs.get(job)
      this.#jobs.delete(job)
      run?.()
    }
    this.#yieldMsMax = Math.min(YIELD_MS_MAX, YIELD_FACTOR * Math.floor(this.#nowMs() - startMs))
  }
}
