import { LimiterFailure } from '../failure.ts'
import type { PendingRequest } from '../http/http-pool.ts'
import type { Outcome, Reply } from '../http/outcome.ts'
import type { Priority } from '../priority.ts'
import type { Upstream } from './upstream.ts'

/** A request that any node can answer. */
export interface NodeRequest<Result> {
  readonly path: string
  readonly body: string
  /**
   * Whether another node may be asked although the first may have executed the request. If not,
   * another node is asked only if the first has certainly not executed it.
   */
  readonly isRepeatable: boolean
  /** @throws LimiterFailure if this is not the response of a node. */
  parse(reply: Reply, upstream: Upstream): Result
}

export interface SendOptions {
  readonly deadlineMs: number
  readonly priority?: Priority | undefined
}

/** The nodes to which a request can be sent, in order. */
export interface Candidates {
  next(): Upstream | undefined
  /** Whether `next` returns no other node. */
  readonly isEmpty: boolean
}

/**
 * Sends a request to one node after the other, until one responds or the deadline passes.
 *
 * If a node fails, the next one is asked at once. A node that does not respond has half of the
 * remaining time before the next one is asked too; until the deadline its response still counts.
 *
 * @throws LimiterFailure if no node responds; WeirRequestError for an error of the caller.
 */
export function sendWithFailover<Result>(
  request: NodeRequest<Result>,
  candidates: Candidates,
  options: SendOptions,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    new Failover(request, candidates, options, { resolve, reject }).askNext()
  })
}

function circuitOpen(): LimiterFailure {
  const detail = 'The limiter failed recently, so it was not asked.'
  return new LimiterFailure(detail, { code: 'circuit_open', mayBeCounted: false })
}

interface Settle<Result> {
  resolve(result: Result): void
  reject(error: unknown): void
}

/** A timer can fire this much too early. */
const TIMER_PRECISION_MS = 1

class Failover<Result> {
  readonly #request: NodeRequest<Result>
  readonly #candidates: Candidates
  readonly #deadlineMs: number
  readonly #priority: Priority | undefined
  readonly #endMs: number
  readonly #settle: Settle<Result>
  readonly #pending = new Map<Upstream, PendingRequest>()
  /** The node that was asked last, while it has time to respond before the next one is asked. */
  #latest: Upstream | undefined
  #timer: NodeJS.Timeout | undefined
  #finalRead: NodeJS.Immediate | undefined

  constructor(
    request: NodeRequest<Result>,
    candidates: Candidates,
    { deadlineMs, priority }: SendOptions,
    settle: Settle<Result>,
  ) {
    this.#request = request
    this.#candidates = candidates
    this.#deadlineMs = deadlineMs
    this.#priority = priority
    this.#endMs = performance.now() + deadlineMs
    this.#settle = settle
  }

  /** `failure` of the node before is the result if there is no other one. */
  askNext(failure?: LimiterFailure): void {
    const upstream = this.#candidates.next()
    this.#latest = upstream
    if (upstream === undefined) {
      if (this.#pending.size === 0) this.#reject(failure ?? circuitOpen())
      else this.#startTimer(1)
      return
    }
    const timeoutMs = this.#startTimer(this.#candidates.isEmpty ? 1 : 0.5)
    const { path, body } = this.#request
    const onEnd = (outcome: Outcome) => this.#onEnd(upstream, outcome)
    const request = { path, body, timeoutMs, priority: this.#priority, onEnd }
    this.#pending.set(upstream, request)
    upstream.httpPool.post(request)
  }

  #onEnd(upstream: Upstream, outcome: Outcome): void {
    this.#pending.delete(upstream)
    const result = outcome instanceof Error ? outcome : this.#parse(outcome, upstream)
    upstream.recordResult(result)
    if (!(result instanceof LimiterFailure)) {
      this.#stop()
      if (result instanceof Error) this.#settle.reject(result)
      else this.#settle.resolve(result)
    } else if (result.mayBeCounted && !this.#request.isRepeatable) this.#reject(result)
    else if (upstream === this.#latest || this.#pending.size === 0) this.askNext(result)
  }

  #parse(reply: Reply, upstream: Upstream): Result | Error {
    try {
      return this.#request.parse(reply, upstream)
    } catch (error) {
      return error as Error
    }
  }

  /**
   * Before the timer has an effect, it reads what has already arrived, so that a busy event loop
   * does not look like a slow limiter. Returns the duration of the timer in milliseconds.
   */
  #startTimer(shareOfRemainingTime: number): number {
    this.#stopTimer()
    const remainingMs = this.#endMs - performance.now()
    const waitMs = Math.max(1, Math.ceil(remainingMs * shareOfRemainingTime))
    this.#timer = setTimeout(() => {
      this.#finalRead = setImmediate(() => this.#onSilence())
    }, waitMs)
    return waitMs
  }

  #onSilence(): void {
    const failure = new LimiterFailure(`No response within ${this.#deadlineMs} ms.`, {
      code: 'deadline',
      mayBeCounted: [...this.#pending.values()].some(({ connection }) => connection !== undefined),
    })
    this.#latest?.recordResult(failure)
    this.#latest = undefined
    if (this.#endMs - performance.now() <= TIMER_PRECISION_MS) this.#reject(failure)
    else if (this.#request.isRepeatable) this.askNext(failure)
    else if (failure.mayBeCounted) this.#startTimer(1)
    else {
      this.#cancelPending()
      this.askNext(failure)
    }
  }

  #reject(failure: LimiterFailure): void {
    this.#stop()
    this.#settle.reject(failure)
  }

  #stop(): void {
    this.#stopTimer()
    this.#cancelPending()
  }

  #stopTimer(): void {
    clearTimeout(this.#timer)
    if (this.#finalRead !== undefined) clearImmediate(this.#finalRead)
  }

  #cancelPending(): void {
    for (const [{ httpPool }, request] of this.#pending) httpPool.cancel(request)
    this.#pending.clear()
  }
}
