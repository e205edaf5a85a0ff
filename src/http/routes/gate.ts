import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import { otherDecisionOf, traceparentOf } from '../../rules/matching/field-readers.ts'
import { priorityIn } from '../../rules/priority.ts'
import { validatorOf } from '../client-validators.ts'
import type { InstrumentedChecks } from '../instrumented-checks.ts'
import type { RateLimitHeaders } from '../rate-limit-headers.ts'
import { sendStatusResponse } from './answers/status-response.ts'
import { GateQuery } from './check/check-schema.ts'
import { summary } from './summary.ts'

export interface StatusRouteOptions {
  readonly checks: InstrumentedChecks
  readonly headers: RateLimitHeaders
}

/**
 * `ANY /v1/gate?rule=&key=&cost=`: the decision as a status, for callers that only read the status.
 * A body is ignored.
 */
export const gateRoute: FastifyPluginCallbackTypebox<StatusRouteOptions> = (app, options, done) => {
  const { checks, headers } = options
  app.route({
    method: app.supportedMethods,
    url: '/v1/gate',
    schema: { ...summary('Check a key; the status is the answer'), querystring: GateQuery },
    validatorCompiler: () => validatorOf('gate'),
    handler: (request, reply) => {
      const { rule, key, cost } = request.query
      const outcome = checks.check({
        rule,
        key,
        cost: parseCost(cost),
        traceparent: traceparentOf(request.headers),
        compare: otherDecisionOf(request.headers),
        priority: priorityIn(request.headers),
      })
      return sendStatusResponse(reply, outcome, { headers, allowedStatus: 204 })
    },
  })
  done()
}

/** Undefined: the default cost of the rule. */
export function parseCost(digits: string | undefined): number | undefined {
  return digits === undefined ? undefined : Number(digits)
}
