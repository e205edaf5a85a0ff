import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const LIMITS = [{ rate: { count: 10, periodMs: 600_000 }, burst: 10 }]
const RULE = { name: 'demo', limits: LIMITS, overshoot: { tokens: 1, isPerNode: true as const } }

/** The owner of a key leaves. Its links are full, so its hand-over does not end. */
function duringHandOver(used: number) {
  let isCongested = false
  const cluster = settledCluster({ nodes: 10, rules: [RULE], isCongested: () => isCongested })
  cluster.advance(6_000)
  const key = cluster.keyOwnedBy(n3)
  if (used > 0) cluster.check(n3, { key, cost: used })
  isCongested = true
  cluster.node(n3).leave(cluster.nowMs)
  cluster.advance(100)
  const { owner } = cluster.check(n1, { key, cost: 0 })
  const asked: NodeId = owner === n1 ? n2 : n1
  return { cluster, check: () => cluster.check(asked, { key }) }
}

test('a quiet key of a leaver is admitted at once, but only for one cap', () => {
  const { cluster, check } = duringHandOver(0)
  expect(check()).toMatchObject({ decidedBy: 'at_once', allowed: true, remaining: 9 })
  expect(check()).toMatchObject({ decidedBy: 'owner', remaining: 8 })
  cluster.advance(4_000)
  expect(check()).toMatchObject({ decidedBy: 'owner', remaining: 7 })
})

test('a used-up key of a leaver gets no token', () => {
  expect(duringHandOver(10).check()).toMatchObject({ allowed: false })
})
