import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Denial } from '../guard/denial.ts'
import type { Count, LimitOptions, StepOptions } from './limit-options.ts'
import type { Source } from './limiter-adapter.ts'

/** How requests are limited, and how denied requests are answered. */
export interface RouteRateLimit<Rule extends string = string>
  extends LimitOptions<FastifyRequest, Rule> {
  /**
   * In place of `rule`: 1 to 8 rules with one verdict. A request takes its tokens under all of them,
   * or none. `rule` or `all` of a route replaces both options of the plugin.
   */
  readonly all?: readonly StepOptions<FastifyRequest, Rule>[]
  /** Which requests count. Default: all. */
  readonly count?: Count<FastifyRequest, FastifyReply>
  /**
   * When a request is checked. `onRequest` (the default): before its body is read, unless one of
   * the functions here reads `request.body`. `preHandler`: after that, for keys and costs that
   * depend on other hooks.
   */
  readonly hook?: 'onRequest' | 'preHandler'
  /**
   * Sends the response to a denied request, instead of the problem. Status and header fields are
   * already set.
   */
  readonly onDenied?: (request: FastifyRequest, reply: FastifyReply, denial: Denial) => unknown
}

/** Without `rule` and `all`, only routes that set one of them are limited. */
export type RateLimitOptions<Rule extends string = string> = Source<Rule> &
  (Omit<RouteRateLimit<Rule>, 'rule'> | Omit<RouteRateLimit<Rule>, 'rule' | 'key'>) & {
    readonly rule?: Rule
    readonly hook?: 'onRequest' | 'preHandler'
  }
