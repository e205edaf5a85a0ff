import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, UNDER_SHARE } from '../../support/core/virtual-cluster.ts'

test('a joiner beside eight members raises the stated bound by what the longer wait admits', () => {
  const cluster = settledCluster({ ...UNDER_SHARE, nodes: 8 })
  const key = cluster.keyOwnedBy(n1)
  cluster.network.isolate(n2)
  cluster.advance(2_000)
  const before = cluster.check(n1, { key }).overshootBound
  cluster.node(n1).replica.membership.merge(memberRecord('n9' as NodeId, 'joining'), cluster.nowMs)
  // One further interval of 500 ms, at 100 tokens a second.
  expect(cluster.check(n1, { key }).overshootBound).toBe(before + 50)
})
