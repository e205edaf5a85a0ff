import { USE_IDS_HEADER } from '../../../protocols/http/check-id.ts'
import { Timeout } from '../event-loop.ts'
import { isFinal, LimiterFailure } from '../failure.ts'
import type { Outcome, Reply } from '../http/outcome.ts'
import type { PendingRequest, RequestPool } from '../http/request-pool.ts'
import { isLikeNode } from '../platform.ts'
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
  /** Whether it is a single check, which a stream can carry. */
  readonly fitsStream?: boolean | undefined
  /** Present if the node holds the request until its turn. */
  readonly hold?: Hold | undefined
  /** How much longer than its deadline it may wait for a free connection. */
  readonly queueMs?: number | undefined
  /** @throws LimiterFailure if this is not the response of a node. */
  parse(reply: Reply, upstream: Upstream): Result
}

export interface Hold {
  readonly maxWaitMs: number
  /** The body for a node that is asked after another has failed, with the rest of `maxWaitMs`. */
  bodyFor(maxWaitMs: number): string
  /** Closes the connection, which frees the place at the node. */
  readonly signal: AbortSignal | undefined
}

export interface SendOptions {
  readonly deadlineMs: number
  readonly priority?: Priority | undefined
  readonly traceparent?: string | undefined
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
 * A held request has `maxWaitMs` more time. Silence is normal for it, so it is at one node at a time:
 * two nodes would both give it a turn.
 *
 * `settle` is called once. Its error is a LimiterFailure if no node responds, and a WeirRequestError for
 * an error of the caller.
 */
export function sendWithFailover<Result>(
  request: NodeRequest<Result>,
  candidates: Candidates,
  options: SendOptions,
  settle: Settle<Result>,
): void {
  new Failover(request, candidates, options, settle).askNext()
}

function circuitOpen(): LimiterFailure {
  const detail = 'The limiter failed recently, so it was not asked.'
  return new LimiterFailure(detail, { code: 'circuit_open', mayBeCounted: false })
}

export interface Settle<Result> {
  resolve(result: Result): void
  reject(error: unknown): void
}

function settleAfter<Result>(work: Promise<void>, settle: Settle<Result>): Settle<Result> {
  return {
    resolve: (result) => void work.then(() => settle.resolve(result)),
    reject: (error) => void work.then(() => settle.reject(error)),
  }
}

interface Attempt extends PendingRequest {
  readonly upstream: Upstream
}

const NO_ATTEMPTS: readonly Attempt[] = []

/** A timer can fire this much too early. */
const TIMER_PRECISION_MS = 1

/** How often a check with an id is sent again. A proxy that reloads can break the next connections, too. */
const REPEATS_MAX = 3

class Failover<Result> {
  readonly #request: NodeRequest<Result>
  readonly #candidates: Candidates
  readonly #deadlineMs: number
  readonly #priority: Priority | undefined
  readonly #traceparent: string | undefined
  #endMs: number
  #settle: Settle<Result>
  #pending: readonly Attempt[] = NO_ATTEMPTS
  /** The node that was asked last, while it has time to respond before the next one is asked. */
  #latest: Upstream | undefined
  #timer: Timeout | undefined
  #queuedMs = 0
  #repeats = 0
  #isFirstNode = true
  readonly #onAbort: (() => void) | undefined

  constructor(
    request: NodeRequest<Result>,
    candidates: Candidates,
    { deadlineMs, priority, traceparent }: SendOptions,
    settle: Settle<Result>,
  ) {
    this.#request = request
    this.#candidates = candidates
    this.#deadlineMs = deadlineMs
    this.#priority = priority
    this.#traceparent = traceparent
    this.#endMs = performance.now() + deadlineMs + (request.hold?.maxWaitMs ?? 0)
    this.#settle = settle
    const signal = request.hold?.signal
    if (signal === undefined) return
    this.#onAbort = () => {
      this.#stop()
      settle.reject(signal.reason)
    }
    signal.addEventListener('abort', this.#onAbort)
  }

  /** `failure` of the node before is the result if there is no other one. */
  askNext(failure?: LimiterFailure): void {
    const upstream = this.#candidates.next()
    this.#latest = upstream
    if (upstream === undefined) {
      if (this.#pending.length === 0) this.#reject(failure ?? circuitOpen())
      else this.#startTimer(1)
      return
    }
    const { body, hold, fitsStream, queueMs } = this.#request
    const isHeld = hold !== undefined
    const timerMs = this.#startTimer(isHeld || this.#candidates.isEmpty ? 1 : 0.5)
    // The last node would otherwise wait for the same silent nodes, and answer at the very last moment.
    const isLastResort = this.#candidates.isEmpty && this.#pending.length > 0 && !queueMs
    const timeoutMs = isLastResort ? Math.ceil(timerMs / 2) : Math.min(timerMs, this.#deadlineMs)
    const text = isHeld && !this.#isFirstNode ? hold.bodyFor(timerMs - timeoutMs) : body
    this.#isFirstNode = false
    const checkId = fitsStream && upstream.usesIds ? crypto.randomUUID() : undefined
    this.#post(upstream, text, timeoutMs, checkId)
  }

  #post(upstream: Upstream, body: string, timeoutMs: number, checkId: string | undefined): void {
    const { path, hold, fitsStream, isRepeatable } = this.#request
    const request: Attempt = {
      path,
      body,
      checkId,
      timeoutMs,
      priority: this.#priority,
      isHeld: hold !== undefined,
      isRepeatable,
      fitsStream,
      traceparent: this.#traceparent,
      isSent: false,
      connection: undefined,
      stream: undefined,
      streamId: undefined,
      hasQueued: false,
      upstream,
      onEnd: (outcome: Outcome) => this.#onEnd(request, outcome),
    }
    this.#pending = this.#pending.length === 0 ? [request] : [...this.#pending, request]
    this.#poolOf(upstream).post(request)
  }

  #poolOf({ pools }: Upstream): RequestPool {
    if (this.#request.fitsStream) return pools.checkPool
    return this.#request.hold === undefined ? pools.httpPool : pools.heldPool
  }

  #onEnd({ upstream, body, timeoutMs, checkId }: Attempt, outcome: Outcome): void {
    this.#pending =
      this.#pending.length === 1
        ? NO_ATTEMPTS
        : this.#pending.filter((one) => one.upstream !== upstream)
    if (outcome instanceof Error) {
      const isBroken = outcome instanceof LimiterFailure && outcome.code === 'unreachable'
      if (isBroken && checkId !== undefined && this.#repeats++ < REPEATS_MAX) {
        this.#post(upstream, body, timeoutMs, checkId)
        return
      }
    } else if (outcome.headers !== undefined && this.#request.fitsStream) {
      upstream.usesIds = USE_IDS_HEADER in outcome.headers
    }
    const result = outcome instanceof Error ? outcome : this.#parse(outcome, upstream)
    if (result instanceof LimiterFailure) upstream.explain(result)
    const report = upstream.recordResult(result, this.#waitForReportMs())
    if (report !== undefined) this.#settle = settleAfter(report, this.#settle)
    if (!(result instanceof LimiterFailure)) {
      this.#stop()
      if (result instanceof Error) this.#settle.reject(result)
      else this.#settle.resolve(result)
    } else if (isFinal(result) || (result.mayBeCounted && !this.#request.isRepeatable))
      this.#reject(result)
    else if (upstream === this.#latest || this.#pending.length === 0) this.askNext(result)
  }

  /** A serverless host cancels a report that is still under way when the application has responded. */
  #waitForReportMs(): number | undefined {
    if (isLikeNode) return undefined
    return Math.max(1, Math.min(this.#deadlineMs, Math.floor(this.#endMs - performance.now())))
  }

  #parse(reply: Reply, upstream: Upstream): Result | Error {
    try {
      return this.#request.parse(reply, upstream)
    } catch (error) {
      return error as Error
    }
  }

  /** Returns the duration of the timer in milliseconds. */
  #startTimer(shareOfRemainingTime: number): number {
    this.#stopTimer()
    const nowMs = performance.now()
    const waitMs = Math.max(1, Math.ceil((this.#endMs - nowMs) * shareOfRemainingTime))
    this.#timer = new Timeout(nowMs, waitMs, () => this.#onSilence())
    return waitMs
  }

  #onSilence(): void {
    this.#stopTimer()
    const { hold, queueMs = 0 } = this.#request
    const silent = this.#pending.find(({ upstream }) => upstream === this.#latest)
    if (silent?.hasQueued && this.#queuedMs < queueMs) {
      // One that has left the queue meanwhile gets its whole time once more.
      silent.hasQueued = !silent.isSent
      this.#queuedMs += silent.timeoutMs
      this.#endMs += silent.timeoutMs
      this.#timer = new Timeout(performance.now(), silent.timeoutMs, () => this.#onSilence())
      return
    }
    const isLocal = silent !== undefined && !this.#poolOf(silent.upstream).onSilence(silent)
    const allowedMs = this.#deadlineMs + (hold?.maxWaitMs ?? 0)
    const failure = new LimiterFailure(`No response within ${allowedMs} ms.`, {
      code: 'deadline',
      mayBeCounted: this.#pending.some(({ isSent }) => isSent),
      isLocal,
    })
    this.#latest?.explain(failure)
    void this.#latest?.recordResult(failure)
    this.#latest = undefined
    const isOver = hold !== undefined || this.#endMs - performance.now() <= TIMER_PRECISION_MS
    if (isOver) this.#reject(failure)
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
    if (this.#onAbort) this.#request.hold?.signal?.removeEventListener('abort', this.#onAbort)
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#endMs += this.#timer?.addedMs ?? 0
    this.#timer = undefined
  }

  #cancelPending(): void {
    for (const request of this.#pending) this.#poolOf(request.upstream).cancel(request)
    this.#pending = NO_ATTEMPTS
  }
}
