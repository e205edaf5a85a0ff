import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { tableOf } from './member-table.ts'

test('a rumour that was gossiped to all members is not repeated, unless this node has a newer record', () => {
  const [self, other] = [memberRecord('n1'), memberRecord('n2')]
  const membership = tableOf(other)
  membership.dropKnownRumours([self, { ...other, state: 'joining' }])
  expect(membership.takeRumours(10)).toEqual([self, other])
  expect(membership.rumours.isEmpty).toBe(false)
  membership.dropKnownRumours([other])
  expect(membership.rumours.isEmpty).toBe(true)
})

test.each([1, 6])(
  'the return of a member is gossiped by itself and by few others: seed %i',
  (seed) => {
    const cluster = settledCluster({ nodes: 20, seed })
    cluster.advance(5_000)
    cluster.authors.length = 0
    const [returning, ...others] = cluster.ids as [NodeId, ...NodeId[]]
    cluster.kill(returning)
    cluster.start(returning)
    cluster.advance(10_000)
    const frames = cluster.authors.filter((author) => author !== returning).length
    // Nodes whose tick came before the gossip arrived.
    expect(frames).toBeLessThan(others.length / 4)
  },
)
