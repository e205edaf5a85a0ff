import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { AdaptiveLimits } from '../adaptive-limits/adaptive-limits.ts'
import type { BearerTokens } from '../config/bearer-token.ts'
import type { LimitedKeys } from '../limited-keys/limited-keys.ts'
import { LimitEditor } from '../managed-limits/limit-editor.ts'
import type { ManagedLimits } from '../managed-limits/managed-limits.ts'
import { RolloutEditor } from '../rollouts/rollout-editor.ts'
import type { Rollouts } from '../rollouts/rollouts.ts'
import type { ClusterOverview } from '../runtime/status/cluster-overview.ts'
import type { KeyParts } from '../runtime/status/key-parts.ts'
import type { ClusterTimeline } from '../runtime/timeline/cluster-timeline.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import { problem } from '../server/problem.ts'
import { printable } from '../terminal/printable.ts'
import { requireBearerToken } from './auth/bearer-auth.ts'
import { sendProblem } from './errors/send-problem.ts'
import { buildHttpServer, type HttpServer, type HttpServerDependencies } from './http-server.ts'
import { InstrumentedChecks } from './instrumented-checks.ts'
import { clusterAdminRoutes } from './routes/cluster-admin.ts'
import { comparisonRoute } from './routes/comparison.ts'
import { gatewayConfigRoute } from './routes/gateway-config.ts'
import { inspectionRoutes } from './routes/inspection.ts'
import { limitedKeysRoutes } from './routes/limited-keys.ts'
import { livePageRoutes } from './routes/live-page.ts'
import { metricsRoute } from './routes/metrics.ts'
import { overviewRoute } from './routes/overview.ts'
import { adaptiveLimitRoutes } from './routes/rate-limits/adaptive-limits.ts'
import { IMPORT_PATH, limitFileRoutes } from './routes/rate-limits/limit-files.ts'
import { limitHistoryRoutes } from './routes/rate-limits/limit-history.ts'
import { limitRoutes } from './routes/rate-limits/limits.ts'
import { quotasRoute } from './routes/rate-limits/quotas.ts'
import { resetRoute } from './routes/reset.ts'
import { rolloutRoutes } from './routes/rollouts.ts'
import { timelineRoute } from './routes/timeline.ts'

export interface AdminServerDependencies extends HttpServerDependencies {
  /** The limits that operators set at run time. */
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
  readonly limitedKeys: Pick<
    LimitedKeys,
    'top' | 'refusals' | 'usage' | 'peaks' | 'keyRefusals' | 'search' | 'comparison' | 'quotas'
  >
  /** Absent: inspections do not say who holds parts of a key. */
  readonly keyParts?: Pick<KeyParts, 'find'>
  readonly adaptiveLimits: AdaptiveLimits
  readonly overview: ClusterOverview
  readonly timeline: Pick<ClusterTimeline, 'list'>
}

export interface AdminServerOptions {
  /** Tokens that grant access. Absent: no token is required. */
  readonly tokens?: (() => BearerTokens) | undefined
  readonly certificate?: Certificate | undefined
}

/**
 * The admin server: inspection, resets, cluster administration and health. It shows and resets
 * keys, so it belongs on a private address or behind a token. Health and metrics name no key and
 * need no token, and neither does the live page, which contains no data.
 */
export function buildAdminServer(
  dependencies: AdminServerDependencies,
  { tokens, certificate }: AdminServerOptions = {},
): HttpServer {
  const { node, metrics, limits, rollouts, limitedKeys, overview, timeline, keyParts } =
    dependencies
  const editor = new LimitEditor(limits)
  const { rejectedRequests } = metrics
  const { health } = overview
  const { keyRefusals } = limitedKeys
  return buildHttpServer(
    dependencies,
    (app) => {
      app.register(livePageRoutes)
      app.register((guarded, _options, done) => {
        refuseForeignOrigins(guarded)
        escapeControlCharacters(guarded)
        if (tokens === undefined) refuseRedirectedNames(guarded)
        else requireBearerToken(guarded, { tokens, rejectedRequests })
        guarded.register(inspectionRoutes, { node, health, keyRefusals, keyParts })
        guarded.register(overviewRoute, { overview })
        guarded.register(clusterAdminRoutes, { node, health })
        guarded.register(limitRoutes, { limits, editor, top: limitedKeys.top })
        guarded.register(limitHistoryRoutes, { limits, editor })
        guarded.register(limitFileRoutes, { limits, editor })
        guarded.register(rolloutRoutes, { editor: new RolloutEditor(limits, rollouts) })
        guarded.register(limitedKeysRoutes, { node, limitedKeys })
        guarded.register(adaptiveLimitRoutes, { adaptiveLimits: dependencies.adaptiveLimits })
        guarded.register(timelineRoute, { timeline })
        guarded.register(comparisonRoute, { node, limitedKeys })
        guarded.register(quotasRoute, { node, quotas: limitedKeys.quotas })
        guarded.register(metricsRoute, { metrics })
        guarded.register(gatewayConfigRoute, { node })
        const checks = new InstrumentedChecks(node, metrics)
        guarded.register(resetRoute, { node, checks, search: limitedKeys.search })
        done()
      })
    },
    {
      serverDescription: 'the admin server (checks are on the data server)',
      certificate,
      uploadPath: IMPORT_PATH,
    },
  )
}

/**
 * Escapes characters that could control the terminal of an operator who reads answers with curl.
 * Clients choose the texts of keys. The JSON has the same values.
 */
function escapeControlCharacters(app: FastifyInstance): void {
  app.addHook('onSend', (_request, _reply, payload, done) => {
    done(null, typeof payload === 'string' ? printable(payload) : payload)
  })
}

const READING_METHODS = ['GET', 'HEAD']

const FOREIGN_ORIGIN = problem(
  'foreign_origin',
  'A web page of another server may have sent this request: send it from a program, or with "Content-Type: application/json".',
)

/** Before a page sends these to another server, its browser asks that server, which never agrees. */
const PERMITTED_METHODS = ['PUT', 'DELETE']
const PERMITTED_TYPES = /^(?:application\/(?:json|x-ndjson)|text\/csv)\s*(?:;|$)/i

/**
 * Refuses changes that a web page of another server sends. A node without a token trusts this
 * machine, and so it would trust every page that a browser on it shows. Browsers add the origin.
 */
function refuseForeignOrigins(app: FastifyInstance): void {
  app.addHook('onRequest', async ({ method, headers }, reply) => {
    const { origin, host, 'sec-fetch-site': site, 'content-type': type = '' } = headers
    const isPermitted = PERMITTED_METHODS.includes(method) || PERMITTED_TYPES.test(type)
    const isOwnPage = site === 'same-origin' || (origin !== undefined && hostOf(origin) === host)
    const isAllowed =
      origin === undefined || READING_METHODS.includes(method) || isPermitted || isOwnPage
    return isAllowed ? undefined : sendProblem(reply, FOREIGN_ORIGIN)
  })
}

/** Undefined for `null`, the origin of pages that have none. */
function hostOf(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined
}

const REDIRECTED_NAME = problem(
  'foreign_origin',
  'A browser has sent this request to a name that may have been redirected to this machine: open the page as "localhost", or start the node with --admin-token-file.',
)

/**
 * Refuses requests of browsers to names on the internet. Their owner can redirect such a name to this
 * machine, after his page has been loaded. The page then counts as the node's own page, and could read
 * and change everything if no token is required.
 */
function refuseRedirectedNames(app: FastifyInstance): void {
  app.addHook('onRequest', async ({ headers }, reply) => {
    const isRedirected = isFromBrowser(headers) && !isLocalName(headers.host)
    return isRedirected ? sendProblem(reply, REDIRECTED_NAME) : undefined
  })
}

/**
 * Without TLS, browsers send no `Sec-Fetch` headers to such a name, and no origin when a page reads.
 * But they always send their languages. Programs do not, except for `fetch` of Node, which also sends
 * a mode. A page cannot set the mode.
 */
function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  const { origin, 'sec-fetch-site': site, 'sec-fetch-mode': mode } = headers
  const hasOnlyLanguages = headers['accept-language'] !== undefined && mode === undefined
  return origin !== undefined || site !== undefined || hasOnlyLanguages
}

/** Whether the name is an address or `localhost`. Others can be redirected. */
function isLocalName(host = ''): boolean {
  if (!URL.canParse(`http://${host}`)) return false
  const { hostname } = new URL(`http://${host}`)
  return isIP(hostname.replace(/^\[|\]$/g, '')) > 0 || /(?:^|\.)localhost$/.test(hostname)
}
