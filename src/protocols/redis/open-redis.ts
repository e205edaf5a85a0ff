import type { RuleBook } from '../../rules/rule-book.ts'
import { Checks } from '../../runtime/checks/checks.ts'
import type { RunningNode } from '../../runtime/node-api.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { InternalErrorListener } from '../http/errors/error-handler.ts'
import type { Listeners } from '../listeners.ts'
import type { RequestShedding } from '../server/overload/shedding.ts'
import { findThrottleRule } from './commands/throttle-rule.ts'

export interface RedisListenerDependencies {
  readonly node: RunningNode
  /** The rule that counts the keys. Default: the only one that accepts limits. */
  readonly rule: string | undefined
  readonly metrics: Metrics
  readonly shedding: RequestShedding
  readonly onInternalError: InternalErrorListener
}

/**
 * `ruleName`: the rule for the keys of Redis clients. Without a name, the only one that is possible.
 *
 * @throws Error if there is none
 */
export function assertThrottleRule(book: RuleBook, ruleName: string | null | undefined): void {
  const rule = findThrottleRule(book, ruleName ?? undefined)
  if (typeof rule !== 'string') throw new Error(`Redis clients: ${rule.error}`)
}

/**
 * Adds a listener for Redis clients to the node's others. Returns its URL.
 *
 * @throws Error if there is no rule for their keys
 */
export async function listenForRedisClients(
  listeners: Listeners,
  address: string,
  { node, rule: ruleName, metrics, shedding, onInternalError }: RedisListenerDependencies,
): Promise<string> {
  assertThrottleRule(node.book, ruleName)
  // Loaded on demand, because most nodes have no such clients.
  const { RedisServer } = await import('./server/redis-server.ts')
  const { Throttle } = await import('./commands/throttle.ts')
  const throttle = new Throttle(node, ruleName, shedding)
  const { rejectedRequests } = metrics
  const dependencies = {
    throttle,
    checks: new Checks(node, metrics),
    nodeName: node.name,
    tokens: () => listeners.redisTokens,
    countUnauthorized: (reason: 'missing' | 'wrong') => rejectedRequests.countUnauthorized(reason),
    countRefusedConnection: () => rejectedRequests.countShed('connections'),
    onInternalError,
  }
  return listeners.listenWith(
    'redis',
    (certificate) => new RedisServer(dependencies, certificate),
    address,
  )
}
