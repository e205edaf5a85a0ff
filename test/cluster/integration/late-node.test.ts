import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

function largeCluster() {
  const cluster = settledCluster({ nodes: 12 })
  cluster.advance(2_000)
  return cluster
}

function stall(cluster: VirtualCluster, id: NodeId) {
  cluster.stop(id)
  cluster.advance(600)
  cluster.resume(id).catchUp()
}

test('a late node answers by itself after 500 ms, also without a tick', () => {
  const cluster = largeCluster()
  stall(cluster, n1)
  const answer = cluster.ask(n1, { key: cluster.keyOwnedBy(n2) })
  const after = (ms: number) => {
    cluster.nowMs += ms
    cluster.pump()
    return answer()
  }
  expect(after(499)).toBeUndefined()
  expect(after(1)).toMatchObject({ allowed: true, decidedBy: 'replica' })
})

test('a late node collects comparisons for one scan', () => {
  const cluster = largeCluster()
  cluster.kill(n2)
  stall(cluster, n1)
  const scanEndsMs = new Set<number>()
  const peers = new Set<NodeId>()
  cluster.onEffects = (from, messages) => {
    for (const one of from === n1 ? messages : []) {
      if (one.type !== 'send' || one.message.type !== 'digest') continue
      scanEndsMs.add(cluster.nowMs)
      peers.add(one.to)
    }
  }
  cluster.advance(4_500)
  expect(peers.size).toBeGreaterThan(4)
  expect(scanEndsMs.size).toBeLessThanOrEqual(3)
})
