import type { FastifyInstance } from 'fastify'
import type { BearerTokens } from '../../base/options/bearer-token.ts'
import { printable } from '../../base/terminal/printable.ts'
import { isFromBrowser, isLocalName } from '../server/auth/browsers.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import { unauthorized } from '../server/auth/data-auth.ts'
import { arrivesLocally } from '../server/listen-address.ts'
import { problem } from '../server/problem.ts'
import { addScope } from './add-route.ts'
import type { AdminServerDependencies } from './admin-dependencies.ts'
import { requireBearerToken, sendRefusal } from './auth/bearer-auth.ts'
import { sendProblem } from './errors/send-problem.ts'
import { buildHttpServer, type HttpServer } from './http-server.ts'
import { addAdaptiveLimitRoutes } from './routes/control/adaptive-limits.ts'
import { addBackupRoutes } from './routes/control/backups.ts'
import { addClusterAdminRoutes } from './routes/control/cluster-admin.ts'
import { addGrantRoutes } from './routes/control/grants.ts'
import { addLimitFileRoutes, IMPORT_PATH } from './routes/control/limit-files.ts'
import { addLimitHistoryRoutes, addLimitRoutes } from './routes/control/limits.ts'
import { addResetRoute } from './routes/control/reset.ts'
import { addRolloutRoutes } from './routes/control/rollouts.ts'
import { addComparisonRoute } from './routes/insight/comparison.ts'
import { addEnvoyConfigRoute } from './routes/insight/envoy-config.ts'
import { addInspectionRoutes } from './routes/insight/inspection.ts'
import { addKeyRoutes } from './routes/insight/keys.ts'
import { livePageRoutes } from './routes/insight/live-page.ts'
import { addOverviewRoute } from './routes/insight/overview.ts'
import { addQuotasRoute } from './routes/insight/quotas.ts'
import { addTimelineRoute } from './routes/insight/timeline.ts'
import { addMetricsRoute } from './routes/metrics.ts'

export interface AdminServerOptions {
  /** Tokens that grant access. Absent: no token is required. */
  readonly tokens?: (() => BearerTokens) | undefined
  readonly certificate?: Certificate | undefined
}

const GUARDED_ROUTES = [
  addInspectionRoutes,
  addOverviewRoute,
  addClusterAdminRoutes,
  addLimitRoutes,
  addLimitHistoryRoutes,
  addLimitFileRoutes,
  addGrantRoutes,
  addRolloutRoutes,
  addKeyRoutes,
  addAdaptiveLimitRoutes,
  addTimelineRoute,
  addComparisonRoute,
  addQuotasRoute,
  addMetricsRoute,
  addEnvoyConfigRoute,
  addResetRoute,
  addBackupRoutes,
]

/**
 * The admin server: inspection, resets, cluster administration and health. It shows and resets
 * keys, so it belongs on a private address or behind a token. Health and metrics name no key and
 * need no token, and neither does the live page, which contains no data.
 */
export function buildAdminServer(
  dependencies: AdminServerDependencies,
  { tokens, certificate }: AdminServerOptions = {},
): HttpServer {
  const { rejectedRequests } = dependencies.metrics
  return buildHttpServer(
    dependencies,
    (app) => {
      app.register(livePageRoutes)
      app.register((guarded, _options, done) => {
        refuseForeignOrigins(guarded)
        escapeControlCharacters(guarded)
        if (tokens === undefined) refuseStrangers(guarded)
        else requireBearerToken(guarded, { tokens, rejectedRequests })
        for (const addRoutes of GUARDED_ROUTES) addScope(guarded, addRoutes, dependencies)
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

/**
 * Methods and media types that are safe from any origin. A browser sends them to another server
 * only after a CORS preflight, which this server never approves.
 */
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

const ONLY_LOCAL = unauthorized(
  'missing',
  'This node answers only its own machine: give it an adminTokenFile.',
)

/**
 * Refuses other machines, because a program can open `node.admin` at any address.
 *
 * Also prevents DNS rebinding: refuses requests of browsers whose host is not an address or `localhost`.
 * The owner of a domain can point it to this machine after a page of that domain has loaded. The
 * page then counts as the node's own, and could read and change everything if no token is required.
 */
function refuseStrangers(app: FastifyInstance): void {
  app.addHook('onRequest', async ({ headers, socket }, reply) => {
    if (!arrivesLocally(socket)) return sendRefusal(reply, ONLY_LOCAL)
    const isRedirected = isFromBrowser(headers) && !isLocalName(headers.host)
    return isRedirected ? sendProblem(reply, REDIRECTED_NAME) : undefined
  })
}
