import type { FastifyInstance } from 'fastify'
import { pino } from 'pino'
import { InProcessClient } from '../../../src/compose/in-process-client.ts'
import { AdaptiveLimits } from '../../../src/control/adaptive/adaptive-limits.ts'
import { Backups } from '../../../src/control/backups/backups.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { openInsight } from '../../../src/insight/open-insight.ts'
import { buildAdminServer } from '../../../src/protocols/http/admin-server.ts'
import { buildDataServer } from '../../../src/protocols/http/data-server.ts'
import { Draining } from '../../../src/protocols/http/draining.ts'
import { RateLimitHeaders } from '../../../src/protocols/http/rate-limit-headers.ts'
import { Openings } from '../../../src/protocols/server/openings.ts'
import type { HeaderFamily } from '../../../src/rules/definition.ts'
import type { CheckObserver } from '../../../src/rules/evaluation/check-observer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { deriveHashSecrets } from '../../../src/runtime/cluster/hash-secrets.ts'
import { registerRolloutMetrics } from '../../../src/telemetry/metrics/rollout-metrics.ts'
import { MemoryNode, type MemoryNodeOptions } from '../in-process/memory-node.ts'
import { memoryLimits, memoryRollouts } from '../limits/memory-limits.ts'

const MINUTE_MS = 60_000

/** The rules of most tests of the servers. */
export const RULES: readonly Rule[] = [
  { name: 'per-user', limits: [{ rate: { count: 100, periodMs: MINUTE_MS }, burst: 3 }] },
  {
    name: 'login',
    limits: [
      { rate: { count: 5, periodMs: 10_000 }, burst: 5 },
      { rate: { count: 30, periodMs: 60 * MINUTE_MS }, burst: 10 },
    ],
  },
]

/** Both servers of one node in memory, not listening. Errors inside a route are collected. */
export function buildServers({
  rules = RULES,
  headers,
  sharesDoors,
  clientAddressHeader,
  ...options
}: MemoryNodeOptions & {
  headers?: HeaderFamily
  rules?: readonly Rule[] | object
  sharesDoors?: boolean
  clientAddressHeader?: string
} = {}) {
  const book = parseRulesValue(rules)
  // The insight needs the node, and the checks of the node need the insight.
  const observer: CheckObserver = { observe: (...seen) => insight.keys.observe(...seen) }
  const node = new MemoryNode(book, { observer, ...options })
  const { checks, driver, status, clusterAdmin, queries, metrics, timeline, shedding } = node
  const limits = memoryLimits(node)
  const rollouts = memoryRollouts(node, limits)
  registerRolloutMetrics(metrics.registry, () => rollouts.figures)
  const adaptiveLimits = new AdaptiveLimits({
    membership: node.membership,
    queries,
    timeline,
    nowMs: limits.nowMs,
    book: () => node.book,
    apply: (adaptations) => node.modifiers.adapt(adaptations),
  })
  const control = { limits, rollouts, adaptiveLimits }
  const log = pino({ level: 'silent' })
  const insight = openInsight({ runtime: node, recorders: node, control, log }, {})
  const hashSecrets = deriveHashSecrets(Buffer.from('weir'))
  const backups = new Backups({ runtime: node, limits, timeline, hashSecrets, log })
  const draining = new Draining()
  const openings = new Openings()
  const internalErrors: unknown[] = []
  const dependencies = {
    ...control,
    backups,
    checks,
    driver,
    status,
    clusterAdmin,
    metrics,
    draining,
    openings,
    isServingEnvoy: () => true,
    shedding,
    keyInsight: insight.keys,
    quotas: insight.quotas,
    quotaStreams: insight.quotaStreams,
    overview: insight.overview,
    timeline: insight.timeline,
    onInternalError: (error: unknown) => internalErrors.push(error),
  }
  const data = buildDataServer(dependencies, {
    headers,
    sharesDoors,
    clientAddressHeader,
  })
  const admin = buildAdminServer(dependencies)
  const library = new InProcessClient({
    ...dependencies,
    headers: new RateLimitHeaders(status, headers),
    runs: { isClosed: false },
  })
  return {
    dependencies,
    node,
    /** The checks of the same node, as `createNode` offers them. */
    library,
    limits,
    rollouts,
    metrics,
    draining,
    openings,
    shedding,
    internalErrors,
    data,
    admin,
  }
}

/** A `POST` with this value as JSON, or this string as it is. */
export function postJson(server: FastifyInstance, url: string, body: unknown, headers = {}) {
  return server.inject({
    method: 'POST',
    url,
    headers: { 'content-type': 'application/json', ...headers },
    payload: typeof body === 'string' ? body : JSON.stringify(body),
  })
}

export function postCheck(server: FastifyInstance, body: unknown, headers = {}) {
  return postJson(server, '/v1/check', body, headers)
}
