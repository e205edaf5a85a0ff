import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n3 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const KEYS_MAX = 20_000
const SLOW: Rule = {
  name: 'demo',
  limits: [{ rate: { count: 100, periodMs: 3_600_000 }, burst: 100 }],
}

function fill(cluster: VirtualCluster, keys: number): void {
  const { limiter, replica } = cluster.node(n1)
  for (let number = 0; number < keys; number += 1) {
    const key = `key ${number}`
    const { hi } = limiter.rule('demo')?.hash(key) ?? { hi: 0 }
    cluster.ask(replica.membership.placement.owner(hi) as NodeId, { key })
    if (number % 1_000 === 0) cluster.advance(100)
  }
  cluster.advance(5_000)
}

/** Frames that reach `to` from its peers until the node has joined. */
function countFrames(cluster: VirtualCluster, to: NodeId): () => number {
  const node = cluster.node(to)
  const receive = node.receive.bind(node)
  let frames = 0
  node.receive = (...event) => {
    if (event[1].type === 'repair') frames += 1
    receive(...event)
  }
  return () => frames
}

describe.each([
  ['a key table with room', KEYS_MAX / 2],
  ['full key tables, which evict different keys', KEYS_MAX * 2],
])('with %s', (_, keys) => {
  test('a restarted node joins at once, and gets the keys of each peer only once', () => {
    const cluster = settledCluster({ rules: [SLOW], keysMax: KEYS_MAX })
    fill(cluster, keys)
    cluster.kill(n3)
    cluster.advance(500)
    cluster.start(n3)
    const frames = countFrames(cluster, n3)
    const { membership } = cluster.node(n3).replica
    cluster.until(() => membership.self.state === 'active', 300)
    const stored = Math.min(keys, KEYS_MAX)
    expect(cluster.node(n3).limiter.rule('demo')?.store.table.keyCount).toBeGreaterThan(
      stored * 0.99,
    )
    // A frame has about 400 keys.
    expect(frames()).toBeLessThan((2 * stored) / 350)
  })
})
