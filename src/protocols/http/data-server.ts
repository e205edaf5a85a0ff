import type { FastifyError, FastifyInstance, RouteHandlerMethod } from 'fastify'
import type { AdaptiveLimits } from '../../control/adaptive/adaptive-limits.ts'
import type { KeyAllotments } from '../../insight/allotments/key-allotments.ts'
import type { KeyInsight } from '../../insight/keys/key-insight.ts'
import type { HeaderFamily } from '../../rules/definition.ts'
import type { RequestOutcome, Tracing } from '../../telemetry/tracing/tracing.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import {
  type ClientAddressReader,
  createClientAddressReader,
} from '../server/auth/client-address.ts'
import { type Caller, type DataAccess, DataAuth } from '../server/auth/data-auth.ts'
import {
  createProxyMatcher,
  LOOPBACK_NETWORKS,
  type TrustedProxies,
} from '../server/auth/trusted-proxies.ts'
import { sendAhead } from '../server/callers/half-closed-http.ts'
import type { LateCallers } from '../server/callers/late-callers.ts'
import { addScope } from './add-route.ts'
import { sendRefusal } from './auth/bearer-auth.ts'
import { toProblem } from './errors/error-handler.ts'
import { buildHttpServer, type HttpServer, type HttpServerDependencies } from './http-server.ts'
import { RateLimitHeaders } from './rate-limit-headers.ts'
import { addAdjustmentRoutes } from './routes/check/adjustments.ts'
import { addCheckRoute } from './routes/check/check.ts'
import { addFailuresRoute } from './routes/check/failures.ts'
import { addForwardAuthRoutes, respondToMalformedPath } from './routes/check/forward-auth.ts'
import { addGateRoute } from './routes/check/gate.ts'
import { HeldRequests } from './routes/check/held-requests.ts'
import { RecentChecks } from './routes/check/recent-checks.ts'
import { addReservationRoutes } from './routes/check/reservations.ts'
import { addUsageRoute } from './routes/check/usage.ts'
import { addReportRoute } from './routes/control/adaptive-limits.ts'
import { addStreamRoute, CheckStreams } from './stream/check-streams.ts'

/** `DataAccess` is about the paths under `/v1`. */
export interface DataServerOptions extends DataAccess {
  /** Default `draft-11`. */
  readonly headers?: HeaderFamily | undefined
  /** Default: proxies on this machine. */
  readonly trustedProxies?: TrustedProxies | undefined
  /** The header in which trusted proxies give the client's address. Default: the standard ones. */
  readonly clientAddressHeader?: string | undefined
  readonly certificate?: Certificate | undefined
  /** Whether other processes listen on the same addresses. */
  readonly sharesDoors?: boolean | undefined
}

/** The data server: checks and health. It does not listen yet; see `listen`. */
export function buildDataServer(
  dependencies: HttpServerDependencies & {
    /** Absent: explanations do not say how often a key was refused. */
    readonly keyInsight?: Pick<KeyInsight, 'keyRefusals'>
    /** Absent: explanations do not say who holds allotments of a key. */
    readonly keyAllotments?: Pick<KeyAllotments, 'find'>
    readonly adaptiveLimits?: Pick<AdaptiveLimits, 'report'>
  },
  options: DataServerOptions,
): HttpServer {
  const { checks, status, tracing, openings, shedding, adaptiveLimits } = dependencies
  const { trustedProxies = LOOPBACK_NETWORKS, certificate, sharesDoors } = options
  const headers = new RateLimitHeaders(status, options.headers)
  const isTrustedProxy = createProxyMatcher(trustedProxies)
  const clientAddress = createClientAddressReader({
    isTrustedProxy,
    header: options.clientAddressHeader?.toLowerCase(),
  })
  const auth = new DataAuth(options, dependencies.metrics.rejectedRequests)
  // Tenants are identified before a request is accepted, and also for the routes of a program.
  const tenantAddress: ClientAddressReader = (request) => {
    const { remoteAddress } = request.socket
    const mayCheck = request.url?.startsWith('/v1/') && auth.accepts(request.headers)
    return mayCheck || isTrustedProxy(remoteAddress) ? clientAddress(request) : remoteAddress
  }
  const { lateCallers } = shedding
  const proxyOptions = { checks, headers, clientAddress, auth, lateCallers }
  const heldRequests = new HeldRequests(status)
  const server = buildHttpServer(
    dependencies,
    (app) => {
      if (tracing !== undefined) traceRoutes(app, tracing)
      const recentChecks = new RecentChecks()
      const streams = new CheckStreams(app, {
        ...dependencies,
        recentChecks,
        headers,
        clientAddress,
        auth,
      })
      const addGuarded = guardedScopes(app, auth)
      const addCounted = guardedScopes(app, auth, lateCallers)
      addCounted('client', addCheckRoute, {
        recentChecks,
        streams,
        status,
        checks,
        headers,
        heldRequests,
        keyRefusals: dependencies.keyInsight?.keyRefusals,
        keyAllotments: dependencies.keyAllotments,
      })
      addCounted('either', addGateRoute, { checks, headers })
      addCounted('proxy', addForwardAuthRoutes, proxyOptions)
      addCounted('client', addAdjustmentRoutes, checks)
      addGuarded('client', addUsageRoute, checks)
      addCounted('client', addReservationRoutes, { checks, headers, heldRequests })
      if (adaptiveLimits !== undefined) addGuarded('client', addReportRoute, adaptiveLimits)
      addGuarded('client', addFailuresRoute, dependencies.metrics)
      addGuarded('client', addStreamRoute, { streams })
    },
    {
      serverDescription: 'the data server (inspection and administration are on the admin server)',
      isTrustedProxy,
      onMalformedPath: (request, reply) => respondToMalformedPath(request, reply, proxyOptions),
      certificate,
      isShared: sharesDoors,
    },
  )
  server.addHook('onReady', async () => openings.onDataServerReady())
  shedding.addServer(server.server, tenantAddress)
  lateCallers.addServer(server.server)
  return server
}

/**
 * Returns a function like `addScope`, whose routes only accepted callers reach. Other bodies are not parsed.
 * `lateCallers`: for routes that count.
 */
function guardedScopes(app: FastifyInstance, auth: DataAuth, lateCallers?: LateCallers) {
  return <Options>(
    caller: Caller,
    add: (scope: FastifyInstance, options: Options) => void,
    options: Options,
  ): void => {
    const addWithGuard = (scope: FastifyInstance) => {
      scope.addHook('onRequest', (request, reply, done) => {
        const refusal = auth.refusalOf(request.raw, caller)
        if (refusal === undefined) done()
        else sendRefusal(reply, refusal)
      })
      if (lateCallers !== undefined) dropAbandonedChecks(scope, lateCallers)
      add(scope, options)
    }
    addScope(app, addWithGuard, undefined)
  }
}

/** These report what has happened, so they count without their caller. They wait only to keep their order. */
const ADJUSTMENT_PATH = /^\/v1\/(refund|penalty|settle)$/

/** The hook runs after the body is read, because the end of the connection comes behind it. */
function dropAbandonedChecks(scope: FastifyInstance, lateCallers: LateCallers): void {
  scope.addHook('preHandler', (request, _reply, done) => {
    const { socket } = request.raw
    if (!lateCallers.isLate(socket)) return done()
    void lateCallers
      .stillListens(socket, () => sendAhead(socket))
      .then((listens) => {
        if (listens || ADJUSTMENT_PATH.test(request.routeOptions.url ?? '')) done()
      })
  })
}

/** Requests to these paths contain checks. Probes and metrics would only fill the collector. */
const TRACED_PATH = /^\/v1\//

/**
 * Answers the requests of all routes that are added from now on in spans. The span starts when the
 * request is read, because its handler must run within the span.
 */
function traceRoutes(app: FastifyInstance, tracing: Tracing): void {
  app.addHook('onRoute', (route) => {
    if (TRACED_PATH.test(route.url))
      route.handler = tracedHandler(route.url, route.handler, tracing)
  })
}

function tracedHandler(
  url: string,
  handler: RouteHandlerMethod,
  tracing: Tracing,
): RouteHandlerMethod {
  return function (request, reply) {
    const { method, headers } = request
    const header = (name: string) => {
      const value = headers[name]
      return typeof value === 'string' ? value : undefined
    }
    const attributes = { 'http.request.method': method, 'http.route': url }
    const outcomeOf = (_result: unknown, error?: unknown) => {
      return outcomeOfStatus(
        error === undefined ? reply.statusCode : toProblem(error as FastifyError).status,
      )
    }
    const traced = { name: `${method} ${url}`, attributes, header, outcomeOf }
    return tracing.traceRequest(traced, () => handler.call(this, request, reply))
  }
}

function outcomeOfStatus(status: number): RequestOutcome {
  const failure = status >= 500 ? `${status}` : undefined
  return { attributes: { 'http.response.status_code': status }, failure }
}
