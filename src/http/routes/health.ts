import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import type { Metrics } from '../../metrics/metrics.ts'
import type { RunningNode } from '../../runtime/node-api.ts'
import type { Openings } from '../../server/openings.ts'
import { problem } from '../../server/problem.ts'
import { validatorOf } from '../client-validators.ts'
import type { Draining } from '../draining.ts'
import { sendProblem } from '../errors/send-problem.ts'
import { LiveBody, ReadyBody, ReadyQuery } from './health-schema.ts'
import { summary } from './summary.ts'

export interface HealthRouteOptions {
  readonly node: RunningNode
  readonly metrics: Metrics
  readonly draining: Draining
  readonly openings: Openings
  readonly gateways: { readonly isServing: boolean }
  /** Whether other processes listen on the same address. */
  readonly isShared: boolean
}

/**
 * Consecutive scrapes of a shared address would reach different processes, and counters would jump.
 */
const SHARED_METRICS_PROBLEM = problem(
  'not_found',
  'Several processes share this address and each has its own metrics: read them at the admin address of each process.',
)

/** Compiling a serializer would delay the first probe, and the answers are short. */
const serializerCompiler = () => (body: unknown) => JSON.stringify(body)

/**
 * Health for process supervisors, load balancers and Prometheus, on every server.
 *
 * - `/livez`: the process responds, so its event loop runs.
 * - `/readyz`: whether this node wants requests. Failures of other nodes and partitions never
 *   change it.
 * - `/healthcheck`: the same for gateways, as envoyproxy/ratelimit answers it.
 * - `/metrics`: the metrics of this process.
 */
export const healthRoutes: FastifyPluginCallbackTypebox<HealthRouteOptions> = (
  app,
  options,
  done,
) => {
  const { metrics, isShared } = options
  const method = ['GET', 'HEAD']

  app.route({
    method,
    url: '/livez',
    schema: { ...summary('Whether the process responds'), response: { 200: LiveBody } },
    serializerCompiler,
    handler: (_request, reply) => {
      reply.send({ live: true })
    },
  })

  app.route({
    method,
    url: '/readyz',
    schema: {
      ...summary('Whether this node wants requests'),
      querystring: ReadyQuery,
      response: { 200: ReadyBody, 503: ReadyBody },
    },
    validatorCompiler: () => validatorOf('ready'),
    serializerCompiler,
    handler: (request, reply) => {
      const checks = readinessChecks(options)
      const ready = checks.every(isPassed)
      const verbose = request.query.verbose !== undefined
      reply.code(ready ? 200 : 503).send(verbose ? { ready, checks } : { ready })
    },
  })

  app.route({
    method,
    url: '/healthcheck',
    schema: summary('Whether this node wants calls of gateways'),
    handler: (_request, reply) => {
      const isHealthy = options.gateways.isServing && readinessChecks(options).every(isPassed)
      reply
        .code(isHealthy ? 200 : 500)
        .type('text/plain')
        .send(isHealthy ? 'OK' : '')
    },
  })

  app.route({
    method,
    url: '/metrics',
    schema: summary('Metrics in the text format of Prometheus'),
    handler: async (_request, reply) => {
      if (isShared) return sendProblem(reply, SHARED_METRICS_PROBLEM)
      const text = await metrics.exposition()
      return reply.type(metrics.contentType).send(text)
    },
  })
  done()
}

type ReadinessCheck = NonNullable<Static<typeof ReadyBody>['checks']>[number]

function readinessChecks({ node, draining, openings }: HealthRouteOptions): ReadinessCheck[] {
  const { ready, state } = node.readiness()
  return [
    { name: 'node', passed: ready, detail: state },
    {
      name: 'draining',
      passed: !draining.active,
      detail: draining.active ? 'shutting down' : 'in service',
    },
    {
      name: 'listeners',
      passed: !openings.active,
      detail: openings.active ? 'opening' : 'open',
    },
  ]
}

function isPassed({ passed }: ReadinessCheck): boolean {
  return passed
}
