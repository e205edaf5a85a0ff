import type { BearerTokens } from '../../../src/base/options/bearer-token.ts'
import { Throttle } from '../../../src/protocols/redis/commands/throttle.ts'
import { RedisServer } from '../../../src/protocols/redis/server/redis-server.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import type { MemoryNode } from '../in-process/memory-node.ts'

/** A server for Redis clients in front of a node, with everything else in the hand of the test. */
export async function startRedisServer(node: MemoryNode, tokens?: BearerTokens) {
  const state = { tokens, isOverloaded: false }
  const shedding = { tenants: undefined, rejectsOrCharges: () => state.isOverloaded }
  const { checks, status } = node
  const defects: unknown[] = []
  const counts = { missing: 0, wrong: 0, refused: 0 }
  const dependencies = {
    throttle: new Throttle({ checks, status, shedding, rule: undefined }),
    checks,
    nodeName: status.name,
    tokens: () => state.tokens,
    countUnauthorized: (reason: 'missing' | 'wrong') => counts[reason]++,
    countRefusedConnection: () => counts.refused++,
    onInternalError: (error: unknown) => defects.push(error),
  }
  const server = new RedisServer(dependencies, undefined)
  return { server, state, counts, defects, url: await listen(server, '127.0.0.1:0') }
}
