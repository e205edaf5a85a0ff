import type { FastifyContextConfig, FastifyRequest } from 'fastify'
import { originSet } from '../guard/cors-headers.ts'
import { OptionError } from '../guard/option-values.ts'
import { Preflights } from '../guard/preflights.ts'
import type { RateLimitOptions, RouteRateLimit } from './fastify-options.ts'
import { checkSourceAndRules, FASTIFY_OPTIONS, validOptions } from './option-checks.ts'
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

/** The guards of the routes: a default one, and one for each route with its own options. */
export class RouteGuards {
  readonly #options: RateLimitOptions
  readonly #warnings: Warnings
  /** All routes share them, because a preflight has another route than its request. */
  readonly preflights: Preflights
  readonly #defaultGuard: RouteGuard | undefined
  readonly #guardsByRoute = new WeakMap<object, RouteGuard | undefined>()

  /** @throws OptionError */
  constructor(options: RateLimitOptions, warnings: Warnings) {
    this.#warnings = warnings
    this.preflights = new Preflights(warnings)
    this.#options = validOptions(PLUGIN, options, FASTIFY_OPTIONS)
    this.#defaultGuard = this.#createGuard(PLUGIN, this.#options)
  }

  /**
   * Also checks the options of a route, when it is added or at its first request.
   *
   * @throws OptionError
   */
  forRoute({ config, method, url }: RouteSettings): RouteGuard | undefined {
    const routeOptions = config?.weir
    if (routeOptions === undefined) return this.#defaultGuard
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
      if (guard === undefined) this.#warnings.once(`${owner}: not limited without "rule"`)
      this.#guardsByRoute.set(routeOptions, guard)
    }
    return this.#guardsByRoute.get(routeOptions)
  }

  #createGuard(owner: string, options: RateLimitOptions): RouteGuard | undefined {
    checkSourceAndRules(owner, options, this.#warnings)
    const { rule, all, hook = 'onRequest', count = 'all', onDenied, compare } = options
    if (rule === undefined && all === undefined) return undefined
    const guard = new RateLimitGuard(options, options, this.#warnings, this.preflights)
    return { guard, hook, count, onDenied, compare, origins: originSet(options.origins) }
  }
}
