import { METHODS } from 'node:http'
import type { FastifyInstance, FastifyReply, HTTPMethods } from 'fastify'
import { problem } from '../server/problem.ts'
import { sendProblem } from './errors/send-problem.ts'

/** Methods a route can have. CONNECT never reaches a route. */
const ROUTE_METHODS = METHODS.filter((method) => method !== 'CONNECT')

/**
 * The routes of one server. An unknown path is answered with the list of known routes, and a known
 * path with a wrong method with the methods that it has.
 */
export class RouteTable {
  readonly #methods = new Map<string, Set<string>>()
  readonly #patterns = new Map<string, RegExp>()

  /**
   * Call before any route is registered. `serverDescription` names this server and says what the
   * other one serves.
   */
  constructor(app: FastifyInstance, serverDescription: string) {
    for (const method of ROUTE_METHODS) {
      // Fastify knows QUERY, but only as a method that must have a body.
      if (method === 'QUERY' || !app.supportedMethods.includes(method as HTTPMethods)) {
        app.addHttpMethod(method, { hasBody: false, overrideExisting: true })
      }
    }
    app.addHook('onRoute', ({ url, method }) => {
      const methods = this.#methods.get(url) ?? new Set()
      for (const name of [method].flat()) methods.add(name)
      this.#methods.set(url, methods)
      this.#patterns.set(url, patternOf(url))
    })
    app.setNotFoundHandler(({ url, method }, reply) => {
      // Clients of proxies send the whole URL.
      const path = decodeURI(url.replace(/^https?:\/\/[^/?#]*|[?#].*/gis, ''))
      const allowed = this.#matching(path).flatMap(([, methods]) => [...methods])
      if (allowed.length > 0 && !allowed.includes(method)) return rejectMethod(reply, allowed)
      const routes = this.#describeRoutes()
      // The routes are also in `detail`, because commands and logs show nothing else.
      const detail = `This path does not exist on ${serverDescription}. Known routes: ${routes.join('; ')}.`
      sendProblem(reply, problem('not_found', detail, { known: routes }))
    })
  }

  /**
   * Call after all routes are registered. Without it, `PUT /limits/export` would reach the route
   * `PUT /limits/:id`.
   */
  protectFixedPaths(app: FastifyInstance): void {
    app.register((scope, _options, done) => {
      for (const [url, methods] of [...this.#methods]) {
        const allowed = [...methods]
        const others = this.#matching(url).flatMap(([, names]) => [...names])
        const method = [...new Set(others)].filter((name) => !methods.has(name))
        if (method.length === 0) continue
        scope.route({ method, url, handler: (_request, reply) => rejectMethod(reply, allowed) })
        this.#methods.set(url, new Set(allowed))
      }
      done()
    })
  }

  /** The routes that have this path, whatever their methods are. */
  #matching(path: string): [string, ReadonlySet<string>][] {
    return [...this.#methods].filter(([url]) => this.#patterns.get(url)?.test(path))
  }

  #describeRoutes(): string[] {
    return [...this.#methods].map(([url, methods]) =>
      methods.size === ROUTE_METHODS.length ? `ANY ${url}` : `${[...methods].join(', ')} ${url}`,
    )
  }
}

/** `/limits/:id` and `/files/*` match every `id` and all files. */
function patternOf(url: string): RegExp {
  const parts = url.split(/(:[^/]+|\*)/).map((part, index) => {
    if (index % 2 === 0) return part.replace(/[.+?^${}()|[\]\\]/g, '\\$&')
    return part === '*' ? '.*' : '[^/]+'
  })
  return new RegExp(`^${parts.join('')}$`, 's')
}

function rejectMethod(reply: FastifyReply, allowed: readonly string[]): void {
  const allow = allowed.join(', ')
  const body = problem('method_not_allowed', `This path accepts only ${allow}.`)
  sendProblem(reply.header('allow', allow), body)
}
