import type { FastifyContextConfig, FastifyInstance, FastifyRequest } from 'fastify'
import { originSet } from '../guard/cors-headers.ts'
import { OptionError } from '../guard/option-values.ts'
import type { RateLimitOptions, RouteRateLimit } from './fastify-options.ts'
import { checkedLimiter, FASTIFY_OPTIONS, validOptions } from './option-checks.ts'
import { RateLimitGuard } from './rate-limit-guard.ts'
import type { Warnings } from './warnings.ts'

/** The guard of a route, with the options that depend on the framework. */
export interface RouteGuard extends Required<Pick<RouteRateLimit, 'count' | 'hook'>> {
  readonly guard: RateLimitGuard<FastifyRequest>
  readonly onDenied: RouteRateLimit['onDenied']
  readonly compare: RouteRateLimit['compare']
  readonly origins: ReadonlySet<string>
}

interface RouteSettings {
  readonly config?: FastifyContextConfig | undefined
  readonly method: unknown
  readonly url: unknown
}

const PLUGIN = 'weir/fastify'
/** Decorates a scope in which a plugin has a rule for all routes. */
const HAS_RULE = Symbol('weir rule')

/** The guards of the routes: a default one, and one for each route with its own options. */
export class RouteGuards {
  readonly #options: RateLimitOptions
  readonly #warnings: Warnings
  readonly #defaultGuard: RouteGuard | undefined
  readonly #guardsByRoute = new WeakMap<object, RouteGuard>()
  #hasRule: boolean

  /** @throws OptionError */
  constructor(app: FastifyInstance, options: RateLimitOptions, warnings: Warnings) {
    this.#warnings = warnings
    this.#options = validOptions(PLUGIN, options, FASTIFY_OPTIONS)
    this.#defaultGuard = this.#createGuard(PLUGIN, this.#options)
    this.#hasRule = this.#defaultGuard !== undefined
    if (this.#hasRule && !app.hasDecorator(HAS_RULE)) app.decorate(HAS_RULE, true)
    if (!this.#hasRule && ('rule' in options || 'all' in options)) {
      throw new OptionError(
        `${PLUGIN}: "rule" is undefined: name a rule, or remove the option to limit only the routes that name one`,
      )
    }
  }

  /** Call it when all routes are added. @throws OptionError if nothing is limited. */
  assertRule(): void {
    if (this.#hasRule) return
    throw new OptionError(
      `${PLUGIN}: nothing is limited: set the option "rule", or config.weir.rule of a route that is added after \`await app.register\``,
    )
  }

  /**
   * Also checks the options of a route, when it is added or at its first request.
   *
   * @throws OptionError
   */
  forRoute({ config, method, url }: RouteSettings, app: FastifyInstance): RouteGuard | undefined {
    const routeOptions = config?.weir
    if (routeOptions === undefined) {
      const isLeftOver = (config as { rateLimit?: unknown } | undefined)?.rateLimit !== undefined
      if (!isLeftOver || app.hasDecorator('rateLimit')) return this.#defaultGuard
      throw new OptionError(
        `config.rateLimit of ${method} ${url} has no effect without @fastify/rate-limit: replace it by config.weir, such as { rule: "login" } or false`,
      )
    }
    if (routeOptions === false) return undefined
    if (!this.#guardsByRoute.has(routeOptions)) {
      const owner = `config.weir of ${method} ${url}`
      if (typeof routeOptions !== 'object' || routeOptions === null) {
        throw new OptionError(`${owner}: must be an object with options, or false`)
      }
      // The `rule` of a route replaces the `all` of the plugin, and the other way round.
      const { rule, all, ...shared } = this.#options
      const hasOwnRules = (routeOptions.rule ?? routeOptions.all) !== undefined
      const merged = { ...(hasOwnRules ? shared : this.#options), ...routeOptions }
      const options = validOptions(owner, merged, FASTIFY_OPTIONS)
      const guard = this.#createGuard(owner, options)
      if (guard === undefined) {
        // The options are meant for the plugin of another scope.
        if (app.hasDecorator(HAS_RULE) && !('rule' in routeOptions || 'all' in routeOptions))
          return undefined
        throw new OptionError(
          `${owner}: "rule" is undefined: name a rule, or write weir: false for no limit`,
        )
      }
      this.#hasRule = true
      this.#guardsByRoute.set(routeOptions, guard)
    }
    return this.#guardsByRoute.get(routeOptions)
  }

  #createGuard(owner: string, options: RateLimitOptions): RouteGuard | undefined {
    const limiter = checkedLimiter(owner, options)
    const { rule, all, hook = 'onRequest', count = 'all', onDenied, compare } = options
    if (rule === undefined && all === undefined) return undefined
    const guard = new RateLimitGuard(limiter, options, this.#warnings, isRouteOfRequests)
    return { guard, hook, count, onDenied, compare, origins: originSet(options.origins) }
  }
}

/** Any other route only answers preflights, and the requests that follow them do not pass its limit. */
function isRouteOfRequests({ is404, routeOptions }: FastifyRequest): boolean {
  return !is404 && `${routeOptions.method}` !== 'OPTIONS'
}
