import type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
import {
  type Decided,
  type DecidedReservation,
  type KeyUsage,
  type NodeAnswer,
  parseAnswer,
  parseBatchAnswers,
  parseDecision,
  parseKeyUsages,
  type RejectedCheck,
  type SettledReservation,
} from './answer.ts'
import {
  abortable,
  assertCallOptions,
  BaseClient,
  type BaseClientOptions,
  type Handling,
  NO_OPTIONS,
  traceparentOf,
} from './base-client.ts'
import type { Check, Client, StepsCheck } from './client.ts'
import { LimiterFailure } from './failure.ts'
import { FailureCounter } from './failure-counter.ts'
import { type DecidedKeys, parseKeysAnswer } from './keys-answer.ts'
import { noteEndpoints } from './own-requests.ts'
import { isLikeNode } from './platform.ts'
import {
  type AdjustmentBody,
  type CheckBody,
  firstStepOf,
  type KeysBody,
  probeBodyOf,
  type SettlementBody,
  type UsageBody,
} from './request-body.ts'
import { CIRCUIT_PROBE_MS } from './routing/circuit-breaker.ts'
import { type Hold, type NodeRequest, sendWithFailover } from './routing/failover.ts'
import { Router } from './routing/router.ts'
import type { Upstream } from './routing/upstream.ts'

export interface HttpClientOptions extends BaseClientOptions {
  readonly deadlineMs: number
  /**
   * Whether the program runs between its requests. Only then the client learns the owners of keys,
   * and always probes failed nodes in the background. A serverless host would cancel such a probe.
   */
  readonly isLongLived: boolean
  /**
   * Maximum number of calls that nodes hold until their turn. Each needs a connection. Further calls
   * get an answer at once and ask again, so they lose their place in the order.
   */
  readonly heldCallsMax?: number
}

/** The request of one call. */
interface Call<Reply> extends NodeRequest<Reply> {
  /** Where the owner of the key is remembered. */
  readonly slot?: number | undefined
  /** A request without effect, to check whether a node is back. */
  probe(): ProbeRequest
}

/** A call about one key, or about the keys of a joint check. */
interface KeyCall extends Pick<Call<unknown>, 'path' | 'isRepeatable'> {
  /** The body of the request. */
  readonly check: CheckBody
  /** Whether the node should hold the check for up to its `maxWaitMs`. */
  readonly waits?: boolean
  /** Whether the response describes no limits in its header fields. */
  readonly lacksHeaders?: boolean
}

type ProbeRequest = Pick<NodeRequest<unknown>, 'path' | 'body'>

/** A quarter of the open files that many systems allow a program. */
const HELD_CALLS_DEFAULT = 256
const CHECK_PATH = '/v1/check'
const RESERVE_PATH = '/v1/reserve'
const USAGE_PATH = '/v1/usage'
/** The longest `maxWaitMs` that nodes accept. */
const MAX_WAIT_MS = 60_000
/** Characters of a check on a stream. A longer one may be above the limit of a request. */
const STREAMED_LENGTH_MAX = 4_096

/** The calls of `weir/client` and `weir/fetch`, which bring their own pools. */
export class HttpClient extends BaseClient implements Client {
  readonly #upstreams: readonly Upstream[]
  readonly #router: Router
  readonly #options: HttpClientOptions
  readonly #failures = new FailureCounter()
  readonly #probesInBackground: boolean
  #running = 0
  #held = 0
  #onIdle: (() => void) | undefined
  #closed: Promise<void> | undefined

  constructor(upstreams: readonly Upstream[], options: HttpClientOptions) {
    super(options)
    this.#upstreams = upstreams
    this.#router = new Router(upstreams, options.isLongLived)
    this.#options = options
    // While another node answers the call, a probe has time even if the host freezes the program afterwards.
    this.#probesInBackground = options.isLongLived || (isLikeNode && upstreams.length > 1)
    for (const upstream of upstreams) {
      upstream.onResponse = (waitMs) => this.#failures.reportTo(upstream, waitMs)
    }
    noteEndpoints(upstreams.map(({ endpoint }) => endpoint))
  }

  get failureCount(): number {
    return this.#failures.total
  }

  noteUntrustedProxy(): void {
    this.#failures.addUntrustedProxy()
  }

  protected override countFailures(checks: number): void {
    this.#failures.add(checks)
  }

  protected override overloadedForMs(): number {
    const nowMs = performance.now()
    const pauses = this.#upstreams.map(({ circuitBreaker }) =>
      circuitBreaker.overloadedForMs(nowMs),
    )
    return Math.max(0, ...pauses)
  }

  protected override retryInMs(): number {
    const nowMs = performance.now()
    const pauses = this.#upstreams.map(({ circuitBreaker }) => circuitBreaker.retryInMs(nowMs))
    return Math.ceil(Math.min(...pauses)) || CIRCUIT_PROBE_MS
  }

  protected override sendCheck<Result>(
    check: CheckBody,
    handling: Handling<NodeAnswer, Result>,
    waits: boolean,
  ): Promise<Result> {
    return this.#callForKey({ path: CHECK_PATH, check, waits, isRepeatable: true }, handling)
  }

  protected override sendChecks<Result>(
    checks: readonly CheckBody[],
    handling: Handling<(Decided | RejectedCheck)[], Result>,
  ): Promise<Result> {
    return this.#call(
      {
        path: CHECK_PATH,
        body: JSON.stringify({ checks }),
        isRepeatable: true,
        parse: ({ body }) => parseBatchAnswers(body, checks.length),
        probe: () => probeOf(checks[0]),
      },
      handling,
    )
  }

  protected override sendKeys<Result>(
    check: KeysBody,
    handling: Handling<DecidedKeys, Result>,
  ): Promise<Result> {
    const { rule, keys, descriptors, limits } = check
    return this.#call(
      {
        path: CHECK_PATH,
        body: JSON.stringify(check),
        isRepeatable: true,
        parse: ({ body }) => parseKeysAnswer(body, keys.length),
        probe: () => probeOf({ rule, key: keys?.[0] ?? '', descriptors, limits }),
      },
      handling,
    )
  }

  protected override sendUsage<Result>(
    question: UsageBody,
    handling: Handling<readonly KeyUsage[], Result>,
  ): Promise<Result> {
    const { rule, keys } = question
    return this.#call(
      {
        path: USAGE_PATH,
        body: JSON.stringify(question),
        isRepeatable: true,
        parse: ({ body }) => parseKeyUsages(body, keys.length),
        probe: () => probeOf({ rule, key: rule }),
      },
      handling,
    )
  }

  protected override sendReservation<Result>(
    check: CheckBody,
    handling: Handling<DecidedReservation, Result>,
  ): Promise<Result> {
    return this.#callForKey(
      { path: RESERVE_PATH, check, waits: true, isRepeatable: false },
      handling,
    )
  }

  protected override sendSettlement<Result>(
    settlement: SettlementBody,
    handling: Handling<SettledReservation, Result>,
  ): Promise<Result> {
    const request = { path: '/v1/settle', body: JSON.stringify(settlement) }
    return this.#call(
      {
        ...request,
        isRepeatable: true,
        parse: ({ body }) => parseDecision(body) as SettledReservation,
        // Only the first settlement has an effect.
        probe: () => request,
      },
      handling,
    )
  }

  protected override sendAdjustment<Result>(
    check: AdjustmentBody,
    handling: Handling<Decided, Result>,
    action: 'refund' | 'penalty',
  ): Promise<Result> {
    const call = { path: `/v1/${action}`, check, isRepeatable: false, lacksHeaders: true }
    return this.#callForKey(call, handling)
  }

  protected override sendReport<Result>(
    report: LoadReport,
    handling: Handling<void, Result>,
  ): Promise<Result> {
    const { rule } = report
    return this.#call(
      {
        path: '/v1/report',
        body: JSON.stringify(report),
        isRepeatable: false,
        parse: () => undefined,
        probe: () => probeOf({ rule, key: rule }),
      },
      handling,
    )
  }

  close(): Promise<void> {
    this.#closed ??= this.#destroy()
    return this.#closed
  }

  /**
   * Asks the owner of the key, if it is known, and learns from the answer who owns it. Every check
   * takes this path. Copying the call with a spread or rest element would cost as much as all else.
   */
  #callForKey<Result>(
    { path, check, waits, isRepeatable, lacksHeaders }: KeyCall,
    handling: Handling<NodeAnswer, Result>,
  ): Promise<Result> {
    const { rule, key } = firstStepOf(check)
    const slot = this.#router.slotOf(rule, key)
    const hold = waits ? this.#holdOf(check, handling.options?.signal) : undefined
    const body = JSON.stringify(check)
    return this.#call(
      {
        path,
        body,
        fitsStream: path === CHECK_PATH && hold === undefined && body.length <= STREAMED_LENGTH_MAX,
        // A held call that loses its node has almost certainly not had its turn yet.
        isRepeatable: isRepeatable || hold !== undefined,
        hold,
        queueMs: waits && hold === undefined ? check.maxWaitMs : undefined,
        slot,
        parse: (reply, upstream) => {
          const answer = parseAnswer(reply.body, lacksHeaders ? undefined : reply.headers)
          this.#router.learn(slot, upstream, answer.steps?.[0] ?? answer)
          return answer
        },
        probe: () => probeOf(check),
      },
      handling,
    )
  }

  /** Undefined if the node should answer at once. It then also rejects an invalid `maxWaitMs`. */
  #holdOf(check: CheckBody, signal: AbortSignal | undefined): Hold | undefined {
    const { maxWaitMs = 0 } = check
    const mayWait = Number.isInteger(maxWaitMs) && maxWaitMs > 0 && maxWaitMs <= MAX_WAIT_MS
    const { heldCallsMax = HELD_CALLS_DEFAULT } = this.#options
    if (!mayWait || this.#held >= heldCallsMax) return undefined
    const bodyFor = (leftMs: number) =>
      JSON.stringify({ ...check, maxWaitMs: Math.min(leftMs, maxWaitMs) })
    return { maxWaitMs, bodyFor, signal }
  }

  /** Every check takes this path, so it makes only one promise. */
  #call<Reply, Result>(call: Call<Reply>, handling: Handling<Reply, Result>): Promise<Result> {
    const { options = NO_OPTIONS } = handling
    if (this.#closed !== undefined) throw new Error('The client is closed: create another one.')
    assertCallOptions(options)
    const { signal, priority } = options
    const traceparent = traceparentOf(options)
    const sendOptions = { deadlineMs: this.#options.deadlineMs, priority, traceparent }
    const onProbe = this.#probesInBackground
      ? (upstream: Upstream) => this.#probe(upstream, call.probe())
      : undefined
    const candidates = this.#router.candidates(call.slot, priority, onProbe)
    const held = call.hold === undefined ? 0 : 1
    this.#held += held
    this.#running += 1
    const result = new Promise<Result>((resolve, reject) => {
      sendWithFailover(call, candidates, sendOptions, {
        resolve: (value) => {
          this.#onEnd(held)
          this.endOutage()
          resolve(handling.answer(value))
        },
        reject: (error) => {
          this.#onEnd(held)
          this.#router.onCallFailed()
          // A fallback throws for some mistakes of the caller, and this runs outside any promise.
          if (error instanceof LimiterFailure)
            resolve(Promise.resolve(error).then(handling.fallback))
          else reject(error)
        },
      })
    })
    return signal === undefined || call.hold !== undefined ? result : abortable(result, signal)
  }

  /** Runs in the background, so that no request waits for a node that still fails. */
  #probe(upstream: Upstream, request: ProbeRequest): void {
    const left = [upstream]
    const candidates = {
      next: () => left.pop(),
      get isEmpty() {
        return left.length === 0
      },
    }
    this.#running += 1
    // The circuit breaker records the result.
    const onEnd = () => this.#onEnd(0)
    const reject = (failure: unknown) => {
      for (const log of Object.values(this.outageLogs)) log.onProbeFailure(failure)
      onEnd()
    }
    sendWithFailover(
      { ...request, isRepeatable: true, parse: ({ body }) => parseDecision(body) },
      candidates,
      this.#options,
      { resolve: onEnd, reject },
    )
  }

  #onEnd(held: number): void {
    this.#held -= held
    this.#running -= 1
    if (this.#running === 0) this.#onIdle?.()
  }

  async #destroy(): Promise<void> {
    if (this.#running > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
    }
    for (const upstream of this.#upstreams) upstream.destroy()
  }
}

function probeOf(check: Check | StepsCheck | undefined): ProbeRequest {
  return { path: CHECK_PATH, body: JSON.stringify(probeBodyOf(check)) }
}
