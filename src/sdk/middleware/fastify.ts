import type {
  FastifyInstance,
  FastifyPluginCallback,
  FastifyReply,
  FastifyRequest,
  HookHandlerDoneFunction,
  RouteHandlerMethod,
} from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'
import { sendProblem } from '../../protocols/http/errors/send-problem.ts'
import {
  ALLOW_ORIGIN,
  AllowedOrigins,
  EXPOSE_HEADERS,
  exposedHeaders,
} from '../guard/cors-headers.ts'
import type { Denial } from '../guard/denial.ts'
import { runHandler } from '../guard/reports.ts'
import { mergedFields } from '../guard/several-limits.ts'
import { callBeforeBody, hasUnreadBody } from './early-body.ts'
import type { RateLimitOptions, RouteRateLimit } from './fastify-options.ts'
import { type RouteGuard, RouteGuards } from './fastify-routes.ts'
import { type Awaitable, whenKnown } from './limit-options.ts'
import type { Limiter } from './limiter-adapter.ts'
import { compareAfterResponse } from './outcome/compare-after-response.ts'
import { afterCall, ResponseWatch } from './outcome/response-watch.ts'
import { publicError } from './public-error.ts'
import { type GuardResult, runDecision } from './rate-limit-guard.ts'
import { Warnings } from './warnings.ts'

export { WeirRequestError } from '../client/request-error.ts'
export type { Denial } from '../guard/denial.ts'
export type { LimitAnswer } from '../guard/limiter-result.ts'
export type { RateLimitOptions, RouteRateLimit } from './fastify-options.ts'
export type { Count, LimitOptions, StepOptions } from './limit-options.ts'
export type { Source } from './limiter-adapter.ts'
export { answerOf } from './rate-limit-guard.ts'
export { clientNetworkKey } from './request-key.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Options for this route. `false`: the route is not limited. */
    weir?: Partial<RouteRateLimit> | false
  }
}

/** The names of the rules of a node. */
type RuleOf<Node> = Node extends Limiter<infer Rule> ? Rule : string

/** `register` infers nothing from the options, so the node is a type argument: `rateLimit<typeof node>`. */
interface Plugin {
  <Node extends Limiter>(
    ...args: Parameters<FastifyPluginCallback<RateLimitOptions<RuleOf<Node>>>>
  ): void
  (...args: Parameters<FastifyPluginCallback<RateLimitOptions>>): void
}

/**
 * Limits the requests of the scope in which it is registered, including inner scopes. If it is
 * registered again in an inner scope, both limits apply there. If the app sends the reply before
 * the limiter answers, the plugin does nothing.
 *
 * Closing the application closes its `node`, unless another open application has it. A `client` stays open.
 *
 * The start fails for an invalid option, and if nothing is limited.
 */
export const rateLimit: Plugin = fastifyPlugin(
  (app, options: RateLimitOptions, done) => {
    if (typeof done !== 'function')
      throw new Error('rateLimit is a plugin: write app.register(rateLimit, options)')
    const warnings = new Warnings()
    try {
      closeWithApp(app, options.node)
      addHooks(app, new RouteGuards(app, options, warnings), warnings)
      done()
    } catch (error) {
      done(error as Error)
    }
  },
  { name: 'weir', fastify: '5.x' },
)

/** For each node, how many plugins of open applications have it. */
const pluginCounts = new WeakMap<Limiter, number>()

/** Fastify calls the hook when its server has answered the requests in flight. */
function closeWithApp(app: FastifyInstance, node: Limiter | undefined): void {
  if (node?.close === undefined) return
  pluginCounts.set(node, (pluginCounts.get(node) ?? 0) + 1)
  app.addHook('onClose', async () => {
    const others = (pluginCounts.get(node) ?? 1) - 1
    pluginCounts.set(node, others)
    if (others === 0) await node.close?.()
  })
}

/** Their CORS fields may come from the `origins` of one route, so other routes do not repeat them. */
const deniedReplies = new WeakSet<FastifyReply>()

function addHooks(app: FastifyInstance, guards: RouteGuards, warnings: Warnings): void {
  /** The guards of requests that are checked after their body is read. */
  const postponed = new WeakMap<FastifyRequest, RouteGuard>()
  const origins = new AllowedOrigins(warnings)

  app.addHook('onRoute', function (route) {
    if (guards.forRoute(route, this) !== undefined) route.handler = followed(route.handler)
  })

  app.addHook('onReady', async () => guards.assertRule())

  app.addHook('onRequest', (request, reply, next) => {
    const exchange = { request, reply, next, warnings, origins }
    const decide = () => {
      const routeGuard = guards.forRoute(request.routeOptions, request.server)
      if (routeGuard?.compare !== undefined) {
        const { guard, compare: deniedStatus } = routeGuard
        compareAfterResponse(reply.raw, { request, guard, deniedStatus }, warnings)
        return undefined
      }
      return (
        routeGuard &&
        whenKnown(decideEarly(routeGuard, request, reply), (result) => ({ routeGuard, result }))
      )
    }
    const apply = (decision: Awaited<ReturnType<typeof decide>>) => {
      if (decision?.result !== undefined) {
        applyResult(exchange, decision.routeGuard, decision.result)
        return
      }
      if (decision !== undefined) postponed.set(request, decision.routeGuard)
      next()
    }
    runDecision(decide, apply, (error) => fail(exchange, error))
  })

  app.addHook('preHandler', (request, reply, next) => {
    const exchange = { request, reply, next, warnings, origins }
    const routeGuard = postponed.get(request)
    if (routeGuard === undefined) next()
    else {
      runDecision(
        () => routeGuard.guard.decide(request, reply.raw),
        (result) => applyResult(exchange, routeGuard, result),
        (error) => fail(exchange, error),
      )
    }
  })

  app.addHook('onSend', (request, reply, _payload, next) => {
    const { origin } = request.headers
    if (origin === undefined) return next()
    const header = (name: string) => reply.getHeader(name)
    if (!deniedReplies.has(reply)) origins.note(origin, header)
    const exposed = header(ALLOW_ORIGIN) ? exposedHeaders(header) : undefined
    if (exposed !== undefined) reply.header(EXPOSE_HEADERS, exposed)
    next()
  })
}

/** Shows the promise of a handler to the watch of its response, if there is one. */
function followed(handler: RouteHandlerMethod): RouteHandlerMethod {
  const wrapper: RouteHandlerMethod = function (request, reply) {
    const watch = ResponseWatch.of(reply.raw)
    if (watch === undefined) return handler.call(this, request, reply)
    // A handler that returns the reply may go on in a callback. Its promise ends when the client leaves.
    let awaitsReply = false
    afterCall(reply, 'then', () => {
      awaitsReply = true
    })
    const result = handler.call(this, request, reply)
    if (result instanceof Promise) watch.followHandler(result, () => !awaitsReply)
    return result
  }
  // Traces have the name of the handler.
  return Object.defineProperty(wrapper, 'name', { value: handler.name })
}

/** Undefined if the request can only be checked when its body is read. */
function decideEarly(
  { guard, hook }: RouteGuard,
  request: FastifyRequest,
  reply: FastifyReply,
): Awaitable<GuardResult | undefined> {
  if (hook === 'preHandler') return undefined
  // Fastify ignores the bodies of GET and HEAD requests.
  const readsBody = request.method !== 'GET' && request.method !== 'HEAD'
  if (!guard.callsApp || !readsBody || !hasUnreadBody(request.headers, request.body)) {
    return guard.decide(request, reply.raw)
  }
  return whenKnown(
    callBeforeBody(request, () => guard.prepare(request)),
    ({ needsBody, result }) => (needsBody ? undefined : guard.check(request, result(), reply.raw)),
  )
}

/** A request on its way through a hook. */
interface Exchange {
  readonly request: FastifyRequest
  readonly reply: FastifyReply
  readonly next: HookHandlerDoneFunction
  readonly warnings: Warnings
  readonly origins: AllowedOrigins
}

function fail({ reply, next, warnings }: Exchange, error: unknown): void {
  if (!reply.sent) next(publicError(error, warnings) as Error)
}

function applyResult(exchange: Exchange, routeGuard: RouteGuard, result: GuardResult): void {
  const { request, reply, next } = exchange
  if (reply.sent && result.allowed) void result.held?.release()
  if (reply.sent || 'isAbandoned' in result) return
  const header = (name: string) => reply.getHeader(name)
  const fields = mergedFields(result.headers, header, result.allowed ? undefined : 'this')
  for (const [name, value] of fields) reply.header(name, value)
  const { guard, count, origins } = routeGuard
  if (!result.allowed) {
    deniedReplies.add(reply)
    reply.headers(exchange.origins.missingFields(origins, (name) => request.headers[name], header))
    runHandler(
      () => sendDenial(routeGuard, request, reply, result),
      (error) => fail(exchange, error),
    )
    return
  }
  guard.pass(result, reply.raw, { request, response: reply, count }, next)
}

function sendDenial(
  { onDenied }: RouteGuard,
  request: FastifyRequest,
  reply: FastifyReply,
  denial: Denial,
): unknown {
  reply.code(denial.status)
  if (onDenied !== undefined) return onDenied(request, reply, denial)
  return sendProblem(reply, denial.problem)
}
