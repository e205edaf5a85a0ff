import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { Metrics } from '../../../../telemetry/metrics/metrics.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { FAILURES_PATH, REPORTED_FAILURES_MAX } from '../../failure-report.ts'
import { strictObject } from '../shared-schemas.ts'

const FailuresBody = strictObject({
  count: Type.Integer({
    minimum: 0,
    maximum: REPORTED_FAILURES_MAX,
    description: 'the checks since the last report; added to rate_limiter_client_failures_total',
  }),
  untrustedProxy: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: REPORTED_FAILURES_MAX,
      description:
        'the requests since the last report whose proxy the application does not trust; added to rate_limiter_untrusted_proxy_requests_total',
    }),
  ),
})

/** A route of its own, because proxies pass the header fields of their clients on to forward-auth. */
export function addFailuresRoute(
  app: FastifyInstance,
  metrics: Pick<Metrics, 'clientFailures' | 'untrustedProxyRequests'>,
): void {
  addJsonParser(app)
  addRoute(app, 'POST', FAILURES_PATH, {
    summary: 'Report requests that an application has not limited as it should',
    body: FailuresBody,
    handler: ({ body }, reply) => {
      metrics.clientFailures.inc(body.count)
      metrics.untrustedProxyRequests.inc(body.untrustedProxy ?? 0)
      reply.code(204).send()
    },
  })
}
