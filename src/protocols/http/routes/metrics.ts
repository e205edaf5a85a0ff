import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { MetricValues } from '../../../telemetry/metrics/metrics.ts'
import { addRoute } from '../add-route.ts'
import type { AdminServerDependencies } from '../admin-dependencies.ts'

const MetricsBody = Type.Unsafe<{ readonly metrics: readonly MetricValues[] }>(
  Type.Object({
    metrics: Type.Array(
      Type.Object({
        name: Type.String(),
        help: Type.String(),
        type: Type.Enum(['counter', 'gauge', 'histogram'], { type: 'string' }),
        samples: Type.Array(
          Type.Object({
            name: Type.String({ description: 'differs from that of the metric in histograms' }),
            labels: Type.Record(Type.String(), Type.Unknown()),
            value: Type.Number(),
          }),
        ),
      }),
    ),
  }),
)

/** The figures of `/metrics` in JSON. */
export function addMetricsRoute(app: FastifyInstance, { metrics }: AdminServerDependencies): void {
  addRoute(app, 'GET', '/api/v1/metrics', {
    summary: 'The figures of /metrics in JSON',
    response: { 200: MetricsBody },
    handler: async (_request, reply) => reply.send({ metrics: await metrics.list() }),
  })
}
