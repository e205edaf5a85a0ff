import { ForeignResponse, isRuleFailure, LimiterFailure } from '../failure.ts'
import { addressOf, type Endpoint } from '../http/endpoint.ts'
import type { RequestPool, SendReport } from '../http/request-pool.ts'
import { LimiterCircuit } from './circuit-breaker.ts'

/** What carries the requests to one address. */
export interface Pools {
  readonly httpPool: RequestPool
  /** For held calls. In the other pool they would block the settlements that they wait for. */
  readonly heldPool: RequestPool
  /** For single checks. */
  readonly checkPool: RequestPool
}

/** An address at which nodes respond: the connections, and whether requests are sent there. */
export class Upstream {
  readonly endpoint: Endpoint
  readonly pools: Pools
  readonly circuitBreaker = new LimiterCircuit()
  /** Whether the last response to a single check has asked for ids. */
  usesIds = false
  readonly sendReport: SendReport
  /** A proxy may refuse the route of reports. This holds until the address fails, as it does in a restart. */
  refusesReports = false
  /** Called when the node has shown that it works. With `waitMs`, it returns work that the call waits for. */
  onResponse: ((waitMs?: number) => Promise<void> | undefined) | undefined
  readonly #proxyAdvice: (() => string | undefined) | undefined

  /** `proxyAdvice` returns a sentence if requests may go to a proxy in place of the node. */
  constructor(
    endpoint: Endpoint,
    pools: Pools,
    sendReport: SendReport,
    proxyAdvice?: () => string | undefined,
  ) {
    this.#proxyAdvice = proxyAdvice
    this.sendReport = sendReport
    this.endpoint = endpoint
    this.pools = pools
  }

  destroy(): void {
    for (const pool of Object.values(this.pools)) pool.destroy()
  }

  /** Adds what only the sender knows to the message of a failure: the address, and the way there. */
  explain(failure: LimiterFailure): void {
    if (failure instanceof ForeignResponse) {
      failure.from(addressOf(this.endpoint), this.#proxyAdvice?.())
    } else if (failure.code === 'unreachable' || failure.code === 'deadline') {
      const advice = this.#proxyAdvice?.()
      if (advice !== undefined) failure.message += ` ${advice}`
    }
  }

  /** Records how a request ended. An error of the caller is a response, too. See `onResponse`. */
  recordResult(result: unknown, waitMs?: number): Promise<void> | undefined {
    if (result instanceof LimiterFailure && result.isLocal) return undefined
    // A node that lacks one rule still answers checks of the others.
    if (result instanceof LimiterFailure && !isRuleFailure(result.code)) {
      this.refusesReports = false
      const { retryAfterMs, rejectedPriority } = result
      if (rejectedPriority === undefined) {
        this.circuitBreaker.onFailure(performance.now(), retryAfterMs)
      } else this.circuitBreaker.onRejection(performance.now(), retryAfterMs, rejectedPriority)
      return undefined
    }
    this.circuitBreaker.onSuccess()
    return this.onResponse?.(waitMs)
  }
}
