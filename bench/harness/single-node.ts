import { seededRandom } from '../../cluster/random.ts'
import { FORWARD_TIMEOUT_MS_MAX } from '../../cluster/routing/resource-limits.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { Node } from '../../src/core/node/node.ts'

/** A node in this process, without listeners and peers, as in a program that embeds Weir. */
export function createSingleNode(rule: Rule, keysMax: number, nowMs: number): Node {
  const id = 'bench' as NodeId
  return new Node(
    {
      self: { id, name: id, incarnation: 1, refutation: 0, state: 'joining', addresses: [] },
      rules: [rule],
      hashKey: { hi: 0x9e3779b9, lo: 0x7f4a7c15 },
      keysMax,
      gossipIntervalMs: GOSSIP_INTERVAL_MS,
      forwardTimeoutMs: FORWARD_TIMEOUT_MS_MAX,
      joinsCluster: false,
    },
    seededRandom(1),
    nowMs,
  )
}

/** What a node's pump does at each tick. */
export function tick(node: Node, nowMs: number): void {
  node.tick(nowMs)
  node.drain(nowMs)
}
