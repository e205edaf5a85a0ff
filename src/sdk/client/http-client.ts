import { FieldWarnings } from '../../base/options/field-warnings.ts'
import type { LoadReport } from '../../control/adaptive/load-totals.ts'
import type { RejectionCode } from '../../core/limiter/check.ts'
import {
  type BatchAnswer,
  type ClientAnswer,
  type Decided,
  type FailedAdjustment,
  type FallbackAnswer,
  type FallbackReservation,
  type NodeAnswer,
  parseAnswer,
  parseBatchAnswers,
  parseDecision,
  type RejectedCheck,
  type ReserveAnswer,
  type SettledReservation,
} from './answer.ts'
import type { CallOptions, Check, Client, KeysCheck, ReserveCheck, Settlement } from './client.ts'
import { type FailureCode, LimiterFailure } from './failure.ts'
import { fallbackKeys, type KeysAnswer, parseKeysAnswer } from './keys-answer.ts'
import { PRIORITIES, type Priority } from './priority.ts'
import { CIRCUIT_PROBE_MS } from './routing/circuit-breaker.ts'
import { type NodeRequest, sendWithFailover } from './routing/failover.ts'
import { Router } from './routing/router.ts'
import type { Upstream } from './routing/upstream.ts'
import { waitForSlot } from './wait-for-slot.ts'

export interface HttpClientOptions {
  readonly onFailure: 'open' | 'closed'
  readonly deadlineMs: number
}

/** One call: its request, and the answer if the limiter fails. */
interface Call<Result> extends NodeRequest<Result> {
  /** Where the owner of the key is remembered. */
  readonly slot?: number | undefined
  /** A request without effect, to check whether a node is back. */
  probe(): ProbeRequest
  fallback(failure: LimiterFailure): Result
}

/** A call about one key. */
interface KeyCall<Fallback> extends Pick<Call<Fallback>, 'path' | 'isRepeatable' | 'fallback'> {
  /** The body of the request. */
  readonly check: ReserveCheck
}

type ProbeRequest = Pick<NodeRequest<unknown>, 'path' | 'body'>

const CHECK_PATH = '/v1/check'
const CHECK_FIELDS = [
  'rule',
  'key',
  'keys',
  'cost',
  'descriptors',
  'limits',
  'forMs',
  'compare',
  'maxWaitMs',
]

export class HttpClient implements Client {
  readonly #upstreams: readonly Upstream[]
  readonly #router: Router
  readonly #options: HttpClientOptions
  readonly #fieldWarnings = new FieldWarnings('client', CHECK_FIELDS)
  #running = 0
  #onIdle: (() => void) | undefined
  #closed: Promise<void> | undefined

  constructor(upstreams: readonly Upstream[], options: HttpClientOptions) {
    this.#upstreams = upstreams
    this.#router = new Router(upstreams)
    this.#options = options
  }

  async check(check: Check, options?: CallOptions): Promise<ClientAnswer> {
    return this.#callForKey<FallbackAnswer>(
      {
        path: CHECK_PATH,
        check: this.#toBody(check),
        isRepeatable: true,
        fallback: (failure) => this.#fallback(check.rule, failure),
      },
      options,
    )
  }

  async slot(check: Check, options?: CallOptions): Promise<ClientAnswer> {
    if (check.maxWaitMs === undefined) {
      throw new Error('slot: missing "maxWaitMs": say how long the work may wait')
    }
    const last = await waitForSlot({
      maxWaitMs: check.maxWaitMs,
      ask: (maxWaitMs) => this.check({ ...check, maxWaitMs }, options),
      answerOf: (answer) => answer,
      signal: options?.signal,
    })
    return last.failure === undefined && last.delayMs ? { ...last, delayMs: 0 } : last
  }

  async checkAll(checks: readonly Check[], options?: CallOptions): Promise<BatchAnswer[]> {
    return this.#call<BatchAnswer[]>(
      {
        path: CHECK_PATH,
        body: JSON.stringify({ checks: checks.map((check) => this.#toBody(check)) }),
        isRepeatable: true,
        parse: ({ body }) =>
          parseBatchAnswers(body, checks.length).map((answer, index) =>
            this.#withFallback(answer, checks[index]?.rule ?? ''),
          ),
        probe: () => probeOf(checks[0]),
        fallback: (failure) => checks.map(({ rule }) => this.#fallback(rule, failure)),
      },
      options,
    )
  }

  async checkKeys(check: KeysCheck, options?: CallOptions): Promise<KeysAnswer> {
    this.#fieldWarnings.examine(check)
    const { rule, keys, cost, descriptors, limits } = check
    return this.#call<KeysAnswer>(
      {
        path: CHECK_PATH,
        body: JSON.stringify({ rule, keys, cost, descriptors, limits }),
        isRepeatable: true,
        parse: ({ body }) => parseKeysAnswer(body, keys.length),
        probe: () => probeOf({ rule, key: keys[0] ?? '', descriptors, limits }),
        fallback: (failure) => fallbackKeys(this.#fallback(rule, failure), keys.length),
      },
      options,
    )
  }

  async reserve(check: ReserveCheck, options?: CallOptions): Promise<ReserveAnswer> {
    return this.#callForKey<FallbackReservation>(
      {
        path: '/v1/reserve',
        check: { ...this.#toBody(check), forMs: check.forMs },
        isRepeatable: false,
        fallback: (failure): FallbackAnswer => this.#fallback(check.rule, failure),
      },
      options,
    )
  }

  async settle(
    settlement: Settlement,
    options?: CallOptions,
  ): Promise<SettledReservation | FailedAdjustment | undefined> {
    const { reservation, cost } = settlement
    if (reservation === undefined) {
      if ('reservation' in settlement) return undefined
      throw new Error('settle: missing "reservation": pass that of the answer to reserve')
    }
    const request = { path: '/v1/settle', body: JSON.stringify({ reservation, cost }) }
    return this.#call<SettledReservation | FailedAdjustment>(
      {
        ...request,
        isRepeatable: true,
        parse: ({ body }) => parseDecision(body) as SettledReservation,
        // Only the first settlement has an effect.
        probe: () => request,
        fallback: toFailedAdjustment,
      },
      options,
    )
  }

  async refund(check: Check, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    return this.#callForKey<FailedAdjustment>(
      { ...ADJUSTMENT, path: '/v1/refund', check: this.#toBody(check) },
      options,
    )
  }

  async penalty(check: Check, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    return this.#callForKey<FailedAdjustment>(
      { ...ADJUSTMENT, path: '/v1/penalty', check: this.#toBody(check) },
      options,
    )
  }

  async report({ rule, requests }: LoadReport, options?: CallOptions): Promise<boolean> {
    return this.#call<boolean>(
      {
        path: '/v1/report',
        body: JSON.stringify({ rule, requests }),
        isRepeatable: false,
        parse: () => true,
        probe: () => probeOf({ rule, key: rule }),
        fallback: () => false,
      },
      options,
    )
  }

  #toBody(check: Check): Check {
    this.#fieldWarnings.examine(check)
    return toRequestBody(check)
  }

  close(): Promise<void> {
    this.#closed ??= this.#destroy()
    return this.#closed
  }

  /**
   * Asks the owner of the key, if it is known, and learns from the answer who owns it. Every check
   * takes this path. Copying the call with a spread or rest element would cost as much as all else.
   */
  #callForKey<Fallback>(
    { path, check, isRepeatable, fallback }: KeyCall<Fallback>,
    options?: CallOptions,
  ): Promise<NodeAnswer | Fallback> {
    const slot = this.#router.slotOf(check.rule, check.key)
    return this.#call<NodeAnswer | Fallback>(
      {
        path,
        body: JSON.stringify(check),
        isRepeatable,
        slot,
        parse: ({ body, headers }, upstream) => {
          const answer = parseAnswer(body, headers)
          this.#router.learn(slot, upstream, answer)
          return answer
        },
        probe: () => probeOf(check),
        fallback,
      },
      options,
    )
  }

  async #call<Result>(call: Call<Result>, options: CallOptions = {}): Promise<Result> {
    const { signal, priority } = options
    if (this.#closed !== undefined) throw new Error('The client is closed: create another one.')
    if (priority !== undefined && !PRIORITIES.includes(priority)) {
      throw new Error(`priority ${JSON.stringify(priority)}: use ${PRIORITIES.join(', ')}`)
    }
    if (signal === undefined) return this.#run(call, priority)
    signal.throwIfAborted()
    return abortable(this.#run(call, priority), signal)
  }

  async #run<Result>(call: Call<Result>, priority: Priority | undefined): Promise<Result> {
    const candidates = this.#router.candidates(call.slot, priority, (upstream) => {
      void this.#probe(upstream, call.probe())
    })
    this.#running += 1
    try {
      const { deadlineMs } = this.#options
      return await sendWithFailover(call, candidates, { deadlineMs, priority })
    } catch (error) {
      if (error instanceof LimiterFailure) return call.fallback(error)
      throw error
    } finally {
      this.#onEnd()
    }
  }

  /** Runs in the background, so that no request waits for a node that still fails. */
  async #probe(upstream: Upstream, request: ProbeRequest): Promise<void> {
    const left = [upstream]
    const candidates = {
      next: () => left.pop(),
      get isEmpty() {
        return left.length === 0
      },
    }
    this.#running += 1
    try {
      await sendWithFailover(
        { ...request, isRepeatable: true, parse: ({ body }) => parseDecision(body) },
        candidates,
        this.#options,
      )
    } catch {
      // The circuit breaker has recorded it.
    } finally {
      this.#onEnd()
    }
  }

  #onEnd(): void {
    this.#running -= 1
    if (this.#running === 0) this.#onIdle?.()
  }

  async #destroy(): Promise<void> {
    if (this.#running > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
    }
    for (const { httpPool } of this.#upstreams) httpPool.destroy()
  }

  /** Replaces the rejection of a check that another node, or this one later, could answer. */
  #withFallback(answer: Decided | RejectedCheck, rule: string): BatchAnswer {
    if (!('error' in answer)) return answer
    const { detail } = answer.error
    const code = FAILURES_IN_BATCHES.get(answer.error.code)
    if (code === undefined) return answer
    return this.#fallback(rule, new LimiterFailure(detail, { code, mayBeCounted: false }))
  }

  #fallback(rule: string, { code, message }: LimiterFailure): FallbackAnswer {
    const failure = { code, detail: message }
    if (this.#options.onFailure === 'open') {
      return { allowed: true, rule, reason: 'fallback_open', retryAfterMs: 0, failure }
    }
    const nowMs = performance.now()
    const retryInMs = this.#upstreams.map(({ circuitBreaker }) => circuitBreaker.retryInMs(nowMs))
    const retryAfterMs = Math.ceil(Math.min(...retryInMs)) || CIRCUIT_PROBE_MS
    return { allowed: false, rule, reason: 'overloaded', retryAfterMs, failure }
  }
}

const FAILURES_IN_BATCHES: ReadonlyMap<RejectionCode, FailureCode> = new Map([
  ['rule_not_loaded', 'rule_not_loaded'],
  ['overloaded', 'unavailable'],
])

function toFailedAdjustment(failure: LimiterFailure): FailedAdjustment {
  const { code, message, mayBeCounted } = failure
  return { failure: { code, detail: message, mayBeCounted } }
}

const ADJUSTMENT = { isRepeatable: false, fallback: toFailedAdjustment }

/** Copies only the known fields. Undefined fields are not sent. */
function toRequestBody(check: Check): Check {
  const { rule, key, cost, descriptors, limits, compare, maxWaitMs } = check
  return { rule, key, cost, descriptors, limits, compare, maxWaitMs }
}

/** The same check, without taking tokens. It is not compared. */
function probeOf(check: Check | undefined): ProbeRequest {
  const body = { ...(check && toRequestBody(check)), cost: 0, compare: undefined }
  return { path: CHECK_PATH, body: JSON.stringify(body) }
}

/**
 * Ends only the wait of the caller. The call continues, so that its result is known for the next
 * calls.
 */
async function abortable<Result>(promise: Promise<Result>, signal: AbortSignal): Promise<Result> {
  let stop = (): void => undefined
  const aborted = new Promise<never>((_, reject) => {
    stop = () => reject(signal.reason)
    signal.addEventListener('abort', stop, { once: true })
  })
  try {
    return await Promise.race([promise, aborted])
  } finally {
    signal.removeEventListener('abort', stop)
  }
}
