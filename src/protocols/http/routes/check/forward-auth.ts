import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { ClientAddressReader } from '../../../server/auth/client-address.ts'
import type { DataAuth } from '../../../server/auth/data-auth.ts'
import { sendAhead } from '../../../server/callers/half-closed-http.ts'
import type { LateCallers } from '../../../server/callers/late-callers.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import { sendRefusal } from '../../auth/bearer-auth.ts'
import { validatorOf } from '../../client-validators.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { sendStatusResponse } from '../answers/status-response.ts'
import { ForwardAuthQuery } from './check-schema.ts'
import {
  factsFromForwardedHeaders,
  factsFromPrefixedRequest,
  forwardedPaths,
} from './forwarded-facts.ts'
import { namedCheck, parseCost, type StatusRouteOptions } from './gate.ts'

const EXT_AUTHZ_PATH = '/v1/ext-authz'

export interface ForwardAuthOptions extends StatusRouteOptions {
  readonly clientAddress: ClientAddressReader
}

const CLIENT_QUERY_DETAIL =
  "query: this is the query of the client, which could choose a rule with it: add a query to the proxy's request, such as ?deny_status=429"

/**
 * Checks that reverse proxies request before they forward a request. A body is ignored.
 *
 * - `ANY /v1/forward-auth`: `X-Forwarded-*` or `X-Original-*` describe the request. It is checked
 *   against all matching rules, or against the rule in `?rule=&key=`. `deny_status` is for proxies
 *   that support few statuses.
 * - `ANY /v1/ext-authz/*`: the request itself is checked. Its path follows the prefix.
 */
export function addForwardAuthRoutes(app: FastifyInstance, options: ForwardAuthOptions): void {
  const { checks, headers, clientAddress } = options
  addRoute(app, 'ANY', '/v1/forward-auth', {
    summary: 'Check a request that a reverse proxy describes',
    querystring: ForwardAuthQuery,
    validatorCompiler: () => validatorOf('forwardAuth'),
    handler: (request, reply) => {
      if (hasClientQuery(request)) {
        return sendProblem(reply, problem('invalid_request', CLIENT_QUERY_DETAIL))
      }
      const { rule, key, cost: digits, deny_status: status } = request.query
      const cost = parseCost(digits)
      const outcome =
        rule === undefined || key === undefined
          ? checks.check({
              facts: factsFromForwardedHeaders(request, clientAddress(request.raw)),
              cost,
            })
          : checks.check(namedCheck(request, rule, key, cost))
      const deniedStatus = status === undefined ? undefined : Number(status)
      return sendStatusResponse(reply, outcome, { headers, allowedStatus: 204, deniedStatus })
    },
  })

  for (const url of [EXT_AUTHZ_PATH, `${EXT_AUTHZ_PATH}/*`]) {
    addRoute(app, 'ANY', url, {
      summary: 'Check a request for the external authorization filter of Envoy',
      handler: (request, reply) => sendExtAuthzResponse(request, reply, options),
    })
  }
}

function sendExtAuthzResponse(
  request: FastifyRequest,
  reply: FastifyReply,
  { checks, headers, clientAddress }: ForwardAuthOptions,
): Promise<void> {
  const facts = factsFromPrefixedRequest(request, EXT_AUTHZ_PATH, clientAddress(request.raw))
  return sendStatusResponse(reply, checks.check({ facts }), { headers, allowedStatus: 200 })
}

/**
 * The router rejects paths that are not UTF-8, but the application behind the proxy may accept
 * them. Returns undefined for requests to other routes.
 */
export function respondToMalformedPath(
  request: FastifyRequest,
  reply: FastifyReply,
  options: ForwardAuthOptions & {
    readonly auth: DataAuth
    readonly lateCallers: LateCallers
  },
): Promise<void> | undefined {
  if (!request.url.startsWith(`${EXT_AUTHZ_PATH}/`)) return undefined
  // No hook runs for such a request.
  const refusal = options.auth.refusalOf(request.raw, 'proxy')
  if (refusal !== undefined) {
    sendRefusal(reply, refusal)
    return Promise.resolve()
  }
  const { socket } = request.raw
  const respond = () => sendExtAuthzResponse(request, reply, options)
  if (!options.lateCallers.isLate(socket)) return respond()
  return options.lateCallers
    .stillListens(socket, () => sendAhead(socket))
    .then((listens) => (listens ? respond() : undefined))
}

/** This query can only change the status of a denied request. */
const ALLOWED_CLIENT_QUERY = /^deny_status=[0-9]*$/

/** Some proxies append the query of the client if the configured path has none. */
function hasClientQuery(request: FastifyRequest): boolean {
  const query = queryOf(request.url)
  if (query === '' || ALLOWED_CLIENT_QUERY.test(query)) return false
  return forwardedPaths(request).some((path) => queryOf(path) === query)
}

function queryOf(path: string): string {
  const start = path.indexOf('?')
  return start < 0 ? '' : path.slice(start + 1)
}
