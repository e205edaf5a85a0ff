import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const RULE = {
  name: 'demo',
  limits: [{ rate: { count: 10, periodMs: 600_000 }, burst: 10 }],
  onPartition: 'open' as const,
}

test('a node that leaves and has to decide a key uses the counts that it fetches', () => {
  let isCongested = false
  const cluster = settledCluster({ nodes: 12, rules: [RULE], isCongested: () => isCongested })
  cluster.advance(6_000)
  const key = cluster.keyOwnedBy(n1)
  const { limiter, replica } = cluster.node(n1)
  const hashHi = limiter.rule('demo')?.hash(key).hi as number
  const nodes = replica.membership.placement.preferenceList(hashHi, 12)
  const asked = nodes[11] as NodeId
  // Slowly, so that only the replicas get these counts.
  for (let used = 0; used < 3; used++) {
    cluster.check(n1, { key })
    cluster.advance(5_000)
  }
  isCongested = true
  for (const id of [asked, ...nodes.slice(0, 3)]) cluster.node(id).leave(cluster.nowMs)
  cluster.advance(100)
  for (const id of nodes.slice(3, 11)) cluster.stop(id)
  expect(cluster.check(asked, { key })).toMatchObject({ allowed: true, remaining: 6 })
})

test('a new owner that has waited in vain says degraded until the counts of the key arrive', () => {
  let isCongested = false
  const cluster = settledCluster({ nodes: 12, rules: [RULE], isCongested: () => isCongested })
  cluster.advance(6_000)
  const key = cluster.keyOwnedBy(n1)
  const { limiter, replica } = cluster.node(n1)
  const nodes = replica.membership.placement.preferenceList(
    limiter.rule('demo')?.hash(key).hi as number,
    12,
  )
  const [formers, owner, other] = [nodes.slice(0, 3), nodes[3] as NodeId, nodes[11] as NodeId]
  cluster.check(n1, { key })
  cluster.advance(5_000)
  isCongested = true
  for (const id of formers) cluster.node(id).leave(cluster.nowMs)
  cluster.advance(20)
  for (const id of formers) cluster.network.clog(owner, id, 1_000)
  const ask = () => [owner, other].map((id) => cluster.check(id, { key, cost: 0 }))
  const late = { decidedBy: 'owner', consistency: 'degraded', overshootBound: 10 }
  expect(ask()).toMatchObject([late, late])
  cluster.advance(1_000)
  const exact = { consistency: 'exact', remaining: 9 }
  expect(ask()).toMatchObject([exact, exact])
})
