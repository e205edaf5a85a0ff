import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http'
import { PRIORITIES, PRIORITY_HEADER, type Priority } from '../../../rules/priority.ts'
import {
  OVERLOADED_REJECTION,
  OVERLOADED_RETRY_AFTER_S,
} from '../../../runtime/checks/check-shedding.ts'
import type { RejectedRequests } from '../../../telemetry/metrics/rejected-requests.ts'
import type { ClientAddressReader } from '../auth/client-address.ts'
import { LateCallers } from '../callers/late-callers.ts'
import { PROBLEM_MEDIA_TYPE, problem } from '../problem.ts'
import {
  LOW_OVERLOAD_INTERVAL_MS,
  LOW_OVERLOAD_LAG_MS,
  OVERLOAD_INTERVAL_MS,
  OVERLOAD_LAG_MS,
  OVERLOAD_QUEUE_MS,
  OVERLOAD_RELAPSE_MS,
  SHED_SHARE_MIN,
} from '../resource-limits.ts'
import { EarlyRetries } from './early-retries.ts'
import { priorityOf, weightOfRequest } from './request-head.ts'
import { RequestHead, Tenants } from './tenant-key.ts'
import { countRequest } from './tenant-requests.ts'
import type { TenantHash } from './tenant-usage.ts'

/**
 * Paths that are always answered: a busy node is not dead and must not lose its place in a load
 * balancer.
 */
const EXEMPT_PATHS = /^\/(livez|readyz|startupz|healthcheck|metrics)(\?|$)/

const OVERLOADED_PROBLEM = problem('overloaded', OVERLOADED_REJECTION.detail)
const OVERLOADED_BODY = JSON.stringify(OVERLOADED_PROBLEM)

/** The members of `Shedding` that the Envoy and Redis servers use. */
export type RequestShedding = Pick<Shedding, 'rejectsOrCharges' | 'tenants'>

interface ShedServer {
  readonly server: Server
  readonly router: RequestListener
  /** Replaces the router while requests are shed. */
  readonly sheddingHandler: RequestListener
}

/**
 * Rejects requests while the event loop lags, the least important ones first; see
 * `SheddingLevels`. Only their headers are read.
 *
 * It replaces the router of each data server, so that a node in time and without tenants pays
 * nothing.
 */
export class Shedding {
  #rejectedRequests: Pick<RejectedRequests, 'countOverload'>
  readonly #servers: ShedServer[] = []
  readonly #levels = new SheddingLevels()
  readonly #requestsMin: number
  /** Requests since the last tick. Counted only while `active`. */
  #requests = 0
  #queuedMs = Number.NEGATIVE_INFINITY
  /** Whether requests with a low priority are rejected, and perhaps others. */
  active = false
  /** Undefined without `tenantKey`. Each listener adds the time of what it answers. */
  readonly tenants: Tenants | undefined
  readonly lateCallers = new LateCallers()

  /**
   * `tenantKey`: if given, tenants that use more than their share are rejected first.
   * `requestsMin`: see `OVERLOAD_REQUESTS_MIN`.
   */
  constructor(
    rejectedRequests: Pick<RejectedRequests, 'countOverload'>,
    tenantKey?: string,
    requestsMin = 0,
  ) {
    this.#requestsMin = requestsMin
    this.tenants = tenantKey ? new Tenants(tenantKey) : undefined
    if (this.tenants !== undefined) this.#levels.expectTenants()
    this.#rejectedRequests = rejectedRequests
  }

  /** The node has started again within its process, with new metrics. */
  countIn(rejectedRequests: Pick<RejectedRequests, 'countOverload'>): void {
    this.#rejectedRequests = rejectedRequests
  }

  /**
   * Call for each request. Returns whether it has to be rejected, and then counts it.
   * `isAboveShare`: whether its tenant uses more than its share; see `TenantUsage`.
   * `requests`: how much it counts for `requestsMin`.
   */
  rejects(priority: Priority, isAboveShare = false, requests = 1): boolean {
    if (!this.active) return false
    this.#requests += requests
    if (!this.#levels.rejects(priority, isAboveShare)) return false
    this.#rejectedRequests.countOverload(priority, isAboveShare)
    return true
  }

  /** Like `rejects`. What is not rejected counts for its tenant with this much time. */
  rejectsOrCharges(
    priority: Priority,
    tenant: TenantHash | undefined,
    time: number,
    requests = 1,
  ): boolean {
    const usage = this.tenants?.usage
    if (usage === undefined || tenant === undefined) return this.rejects(priority, false, requests)
    if (this.rejects(priority, usage.isAboveShare(tenant), requests)) return true
    usage.add(tenant, time)
    return false
  }

  #rejectsRequest(request: IncomingMessage, isAboveShare = false): boolean {
    return this.rejects(priorityOf(request), isAboveShare, weightOfRequest(request))
  }

  /** Adds a server whose only `request` listener is its router. */
  addServer(server: Server, clientAddress: ClientAddressReader = peerAddress): void {
    const [router] = server.listeners('request') as RequestListener[]
    if (router === undefined) return
    if (this.tenants !== undefined) {
      replaceHandler(server, router, this.#tenantHandler(router, this.tenants, clientAddress))
      return
    }
    const sheddingHandler: RequestListener = (request, response) => {
      const isRejected = !isExempt(request) && this.#rejectsRequest(request)
      if (isRejected) rejectRequest(response, priorityOf(request))
      else router(request, response)
    }
    this.#servers.push({ server, router, sheddingHandler })
    if (this.active) replaceHandler(server, router, sheddingHandler)
  }

  /** Also runs while the node is in time, because shares depend on earlier requests. */
  #tenantHandler(
    router: RequestListener,
    tenants: Tenants,
    clientAddress: ClientAddressReader,
  ): RequestListener {
    const { usage } = tenants
    const retries: EarlyRetries = new EarlyRetries({
      handle: (request, response, tenant, waitedMs = 0) => {
        this.lateCallers.noteWait(request.socket, waitedMs)
        if (this.active && this.#rejectsRequest(request, usage.isAboveShare(tenant))) {
          if (usage.isAboveShare(tenant)) retries.noteRejection(request)
          rejectRequest(response, priorityOf(request))
          return
        }
        countRequest(usage, tenant, request)
        router(request, response)
      },
      reject: (request, response) => {
        this.#rejectedRequests.countOverload(priorityOf(request), true)
        retries.noteRejection(request)
        rejectRequest(response, priorityOf(request))
      },
    })
    return (request, response) => {
      if (isExempt(request)) router(request, response)
      else
        retries.receive(
          request,
          response,
          tenants.identify(new RequestHead(request, clientAddress)),
        )
    }
  }

  /** Call at every tick with its lag: how much later than scheduled it came. */
  observeLag(lagMs: number, nowMs: number): void {
    const wasActive = this.active
    if (this.#requests >= this.#requestsMin) this.#queuedMs = nowMs
    this.#requests = 0
    const hasQueue = nowMs - this.#queuedMs <= OVERLOAD_QUEUE_MS
    this.#levels.observeLag(lagMs, nowMs, hasQueue)
    this.active = this.#levels.active
    this.lateCallers.observeLag(lagMs, this.active)
    this.tenants?.usage.tick(nowMs)
    if (this.active) this.tenants?.usage.updateShares()
    if (this.active === wasActive) return
    for (const { server, router, sheddingHandler } of this.#servers) {
      if (wasActive) replaceHandler(server, sheddingHandler, router)
      else replaceHandler(server, router, sheddingHandler)
    }
  }
}

const peerAddress: ClientAddressReader = ({ socket }) => socket.remoteAddress

function isExempt({ url }: IncomingMessage): boolean {
  return EXEMPT_PATHS.test(url ?? '')
}

function rejectRequest(response: ServerResponse, priority: Priority): void {
  response.writeHead(OVERLOADED_PROBLEM.status, {
    'Content-Type': PROBLEM_MEDIA_TYPE,
    'Content-Length': OVERLOADED_BODY.length,
    'Retry-After': OVERLOADED_RETRY_AFTER_S,
    [PRIORITY_HEADER]: priority,
  })
  response.end(OVERLOADED_BODY)
}

/** A closing server already has another listener, which stays. */
function replaceHandler(server: Server, from: RequestListener, to: RequestListener): void {
  if (!server.listeners('request').includes(from)) return
  server.removeListener('request', from)
  server.on('request', to)
}

/**
 * Decides which priorities a node rejects while its event loop lags.
 *
 * As in CoDel, what counts is a standing queue. One late turn is only a stall, and the requests
 * that waited for its end are answered. Turns that are late for `OVERLOAD_INTERVAL_MS` mean that
 * more requests arrive than are answered. The first turn in time ends the shedding. For
 * `OVERLOAD_RELAPSE_MS` after that, the first late turn starts it again.
 *
 * The levels start one after another: first tenants that use more than their share, then the
 * others, each from low to high priority. A level starts only if rejecting the earlier levels no
 * longer helps, that is, if a complete turn without their requests was not shorter than the turn
 * before. It does not wait for a level that has hardly any requests.
 */
export class SheddingLevels {
  readonly #aboveShare: Readonly<Record<Priority, SheddingLevel>> = {
    low: new SheddingLevel(LOW_OVERLOAD_LAG_MS, LOW_OVERLOAD_INTERVAL_MS, false),
    normal: new SheddingLevel(LOW_OVERLOAD_LAG_MS, LOW_OVERLOAD_INTERVAL_MS, false),
    high: new SheddingLevel(LOW_OVERLOAD_LAG_MS, LOW_OVERLOAD_INTERVAL_MS, false),
  }
  readonly #others: Readonly<Record<Priority, SheddingLevel>> = {
    low: new SheddingLevel(LOW_OVERLOAD_LAG_MS, LOW_OVERLOAD_INTERVAL_MS, false),
    normal: new SheddingLevel(OVERLOAD_LAG_MS, OVERLOAD_INTERVAL_MS, true),
    high: new SheddingLevel(OVERLOAD_LAG_MS, OVERLOAD_INTERVAL_MS, true),
  }
  /** In the order in which they are rejected. */
  readonly #levels = [this.#aboveShare, this.#others].flatMap((levels) =>
    PRIORITIES.map((priority) => levels[priority]),
  )
  #lagMs = 0

  /** Whether any requests are rejected. */
  get active(): boolean {
    return this.#aboveShare.low.active
  }

  /**
   * Call it if the node distinguishes tenants. The first overload then rejects the tenants above
   * their share before the others, although nothing is known yet about how many requests they send.
   */
  expectTenants(): void {
    this.#aboveShare.normal.hasRequests = true
  }

  /**
   * Call for each request while `active`. Returns whether it is rejected. `isAboveShare`: whether
   * its tenant uses more than its share of the node's time.
   */
  rejects(priority: Priority, isAboveShare = false): boolean {
    const level = (isAboveShare ? this.#aboveShare : this.#others)[priority]
    level.requests += 1
    return level.active
  }

  /**
   * Call at every tick with its lag: how much later than scheduled it came. Without
   * `hasQueue`, only low priorities and tenants above their share are rejected.
   */
  observeLag(lagMs: number, nowMs: number, hasQueue = true): void {
    const isShorter = lagMs < this.#lagMs
    this.#lagMs = lagMs
    const requests = this.#levels.reduce((sum, level) => sum + level.requests, 0)
    let mayStart = true
    for (const level of this.#levels) {
      const wasActive = level.active
      if (wasActive && requests > 0) level.hasRequests = level.requests / requests > SHED_SHARE_MIN
      level.requests = 0
      if (level === this.#others.normal) mayStart &&= hasQueue
      level.observeLag(lagMs, nowMs, mayStart)
      const isUseless = !level.hasRequests || (wasActive && !isShorter)
      mayStart &&= level.active && isUseless
    }
  }
}

/** The shedding of one kind of requests. */
class SheddingLevel {
  active = false
  /** Requests since the last tick. */
  requests = 0
  /** Whether it helps to reject these requests. It does not if there are hardly any. */
  hasRequests: boolean
  readonly #lagMaxMs: number
  readonly #intervalMs: number
  #laggingSinceMs: number | undefined
  #activeAtMs = Number.NEGATIVE_INFINITY

  /** `hasRequests`: the assumption that holds until requests of this level have been counted. */
  constructor(lagMaxMs: number, intervalMs: number, hasRequests: boolean) {
    this.#lagMaxMs = lagMaxMs
    this.#intervalMs = intervalMs
    this.hasRequests = hasRequests
  }

  observeLag(lagMs: number, nowMs: number, mayStart: boolean): void {
    if (lagMs <= this.#lagMaxMs) {
      this.#laggingSinceMs = undefined
      this.active = false
      return
    }
    this.#laggingSinceMs ??= nowMs
    const hasRelapsed = nowMs - this.#activeAtMs <= OVERLOAD_RELAPSE_MS
    const intervalMs = hasRelapsed ? 0 : this.#intervalMs
    const isDue = mayStart && nowMs - this.#laggingSinceMs >= intervalMs
    if (!this.active && !isDue) return
    this.active = true
    this.#activeAtMs = nowMs
  }
}
