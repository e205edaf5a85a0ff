import type { FastifyInstance } from 'fastify'
import { pino } from 'pino'
import { AdaptiveLimits } from '../../src/control/adaptive/adaptive-limits.ts'
import { changeEvents } from '../../src/control/rollouts/change-events.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { ClusterTimeline } from '../../src/insight/cluster-timeline.ts'
import { KeyInsight } from '../../src/insight/keys/key-insight.ts'
import { ClusterOverview } from '../../src/insight/overview/cluster-overview.ts'
import { buildAdminServer } from '../../src/protocols/http/admin-server.ts'
import { buildDataServer } from '../../src/protocols/http/data-server.ts'
import { Draining } from '../../src/protocols/http/draining.ts'
import { Openings } from '../../src/protocols/server/openings.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import type { HeaderFamily } from '../../src/rules/definition.ts'
import type { CheckObserver } from '../../src/rules/evaluation/check-observer.ts'
import { parseRulesValue } from '../../src/rules/load.ts'
import { ClusterQueries } from '../../src/runtime/cluster/cluster-queries.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { memoryLimits, memoryRollouts } from './memory-limits.ts'
import { MemoryNode, type MemoryNodeOptions } from './memory-node.ts'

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

/** Both servers of one node in memory, not listening. Errors inside a door are collected. */
export function buildServers({
  rules = RULES,
  headers,
  sharesDoors,
  clientAddressHeader,
  tenantKey,
  ...options
}: MemoryNodeOptions & {
  headers?: HeaderFamily
  rules?: readonly Rule[] | object
  sharesDoors?: boolean
  clientAddressHeader?: string
  tenantKey?: string
} = {}) {
  const book = parseRulesValue(rules)
  const metrics = createMetrics({ book })
  const observer: CheckObserver = {
    observe: (...seen) => keyInsight.observe(...seen),
  }
  const node = new MemoryNode(book, { metrics, observer, ...options })
  const limits = memoryLimits(node)
  const queries = new ClusterQueries(node.replica, undefined)
  const log = pino({ level: 'silent' })
  const { timeline } = node
  const { self } = node.membership
  const keyInsight = new KeyInsight({ limits, queries, self, log, timeline, keysOf: () => 0 })
  metrics.comparisons.source = () => keyInsight.nodeComparison.totals
  const rollouts = memoryRollouts(node, limits)
  const adaptiveLimits = new AdaptiveLimits({
    membership: node.membership,
    queries,
    timeline,
    nowMs: limits.nowMs,
    book: () => node.book,
    apply: (adaptations) => node.modifiers.adapt(adaptations),
  })
  const { replica } = node
  const overview = new ClusterOverview({ node, replica, limits, queries, metrics, adaptiveLimits })
  const changes = (count: number) => changeEvents(limits, rollouts.records, count)
  const draining = new Draining()
  const openings = new Openings()
  const shedding = new Shedding(metrics.rejectedRequests, tenantKey)
  const internalErrors: unknown[] = []
  const dependencies = {
    node,
    metrics,
    draining,
    openings,
    gateways: { isServing: true },
    timeline: new ClusterTimeline({ self: '', timeline, queries, changes, nowMs: limits.nowMs }),
    shedding,
    limits,
    rollouts,
    keyInsight,
    adaptiveLimits,
    overview,
    onInternalError: (error: unknown) => internalErrors.push(error),
  }
  const data = buildDataServer(dependencies, {
    headers,
    sharesDoors,
    clientAddressHeader,
  })
  const admin = buildAdminServer(dependencies)
  return {
    dependencies,
    node,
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
