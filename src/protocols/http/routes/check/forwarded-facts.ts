import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyRequest } from 'fastify'
import {
  cookieReader,
  otherDecisionOf,
  queryReader,
  requestHeaderReader,
  traceparentOf,
} from '../../../../rules/matching/field-readers.ts'
import type { RequestFacts } from '../../../../rules/matching/request-facts.ts'
import { priorityIn } from '../../../../rules/priority.ts'
import { ProblemError, problem } from '../../../server/problem.ts'

/** Reads the requests that reverse proxies describe. */

const METHOD_HEADERS = ['x-forwarded-method', 'x-original-method'] as const
const PATH_HEADERS = ['x-forwarded-uri', 'x-original-uri', 'x-original-url'] as const

/** Maximum number of different requests that the headers may describe. */
const DESCRIPTIONS_MAX = 16

/** The values of all headers for paths, in the order of precedence. */
export function forwardedPaths({ headers }: Pick<FastifyRequest, 'headers'>): readonly string[] {
  return distinctValues(headers, PATH_HEADERS)
}

/**
 * The request that a proxy describes in `X-Forwarded-*` or `X-Original-*`. Missing headers are
 * taken from the proxy's own request. If headers contradict each other, the facts have
 * alternatives, because the client may have added one.
 *
 * @throws ProblemError if the headers describe too many requests.
 */
export function factsFromForwardedHeaders(
  request: FastifyRequest,
  ip: string | undefined,
): RequestFacts {
  const paths = forwardedPaths(request)
  const methods = forwardedMethods(request)
  const host = forwardedHosts(request, paths)
  const facts = factsFromRequest(request, { method: methods[0], path: paths[0], host, ip })
  if (methods.length === 1 && paths.length <= 1) return facts
  if (methods.length * paths.length > DESCRIPTIONS_MAX) throw new ProblemError(CONTRADICTION)
  const described = methods.flatMap((method) => {
    return (paths.length === 0 ? [undefined] : paths).map((path) => ({ method, path, host, ip }))
  })
  const alternatives = described.slice(1).map((target) => factsFromRequest(request, target))
  return Object.assign(facts, { alternatives })
}

const CONTRADICTION = problem(
  'invalid_request',
  'the headers X-Forwarded-* and X-Original-* describe too many different requests: let the proxy replace those of the client',
)

function forwardedMethods(request: FastifyRequest): readonly string[] {
  const methods = distinctValues(request.headers, METHOD_HEADERS)
  const isOwnKnown = request.method !== 'GET' && hasOriginalHeaders(request)
  if (methods.length === 0 || (isOwnKnown && !methods.includes(request.method))) {
    methods.push(request.method)
  }
  return methods
}

/** The hosts that the client may have requested, separated by commas. */
function forwardedHosts(request: FastifyRequest, paths: readonly string[]): string | undefined {
  const forwarded = requestHeaderReader(request.headers)('x-forwarded-host')
  const isOriginal = hasOriginalHeaders(request)
  if (forwarded !== undefined && !isOriginal) return forwarded
  const inUrls = paths.flatMap((path) => /^https?:\/\/([^/?#]+)/i.exec(path)?.[1] ?? [])
  const own = inUrls.length === 0 ? [request.headers.host ?? ''] : inUrls
  return [forwarded ?? [], own].flat().join(',') || undefined
}

/**
 * Proxies that describe the path in `X-Original-*`, such as nginx, often keep the method and host
 * of the client in their own request. Then `X-Forwarded-*` may come from the client.
 */
function hasOriginalHeaders({ headers }: FastifyRequest): boolean {
  return headers['x-original-uri'] !== undefined || headers['x-original-url'] !== undefined
}

/** The request itself, without the `prefix` of its path. */
export function factsFromPrefixedRequest(
  request: FastifyRequest,
  prefix: string,
  ip: string | undefined,
): RequestFacts {
  const { method, url, headers } = request
  const path = url.slice(prefix.length)
  const { host } = headers
  return factsFromRequest(request, {
    method,
    path: path.startsWith('/') ? path : `/${path}`,
    host,
    ip,
  })
}

function factsFromRequest(
  request: FastifyRequest,
  { method, path, host, ip }: Pick<RequestFacts, 'method' | 'path' | 'host' | 'ip'>,
): RequestFacts {
  const header = requestHeaderReader(request.headers)
  return {
    method,
    path,
    host,
    ip,
    header,
    query: queryReader(path),
    cookie: cookieReader(header),
    descriptor: () => undefined,
    traceparent: traceparentOf(request.headers),
    compare: otherDecisionOf(request.headers),
    priority: priorityIn(request.headers),
  }
}

/** The different values of the named headers. Node joins the values of a repeated header by `, `. */
function distinctValues(headers: IncomingHttpHeaders, names: readonly string[]): string[] {
  const read = requestHeaderReader(headers)
  const values: string[] = []
  for (const name of names) {
    const value = read(name)
    if (value === undefined || values.includes(value)) continue
    values.push(value)
    // The whole value is kept, because the proxy may have decoded a path with this separator.
    if (value.includes(', ')) values.push(...value.split(', '))
  }
  return values.length > 1 ? [...new Set(values)] : values
}
