import { describe, expect, test } from 'vitest'
import { Placement } from '../../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../../support/core/nodes.ts'
import { VirtualCluster } from '../../../support/core/virtual-cluster.ts'
import { sampled } from '../../../support/quick-sample.ts'
import { allowedOf, described } from './regional-cluster.ts'

const POSITIONS = Array.from({ length: 10_000 }, (_, index) => Math.imul(index, 0x9e3779b1) >>> 0)
const RULE = { name: 'demo', limits: [{ rate: { count: 10, periodMs: 3_600_000 }, burst: 10 }] }

function shareOf(placement: Placement, id: NodeId): number {
  return POSITIONS.filter((at) => placement.owner(at) === id).length / POSITIONS.length
}

function clusterWith(third: ReturnType<typeof described>): VirtualCluster {
  const descriptions = { n1: described({ capacity: 2 }), n2: described({ capacity: 1 }), n3: third }
  const cluster = new VirtualCluster({ rules: [RULE], descriptions })
  cluster.settle()
  return cluster
}

const placementsOf = (cluster: VirtualCluster, ids: readonly NodeId[]) =>
  ids.map((id) => cluster.node(id).replica.membership.placement)

describe('a node with the capacity 2', () => {
  test('owns twice as many keys, on every node', () => {
    const placements = placementsOf(clusterWith(described({ capacity: 1 })), [n1, n2, n3])
    expect(new Set(placements.map(({ view }) => view)).size).toBe(1)
    for (const placement of placements) expect(shareOf(placement, n1)).toBeCloseTo(0.5, 1)
  })

  test('only takes keys from others, and is listed once for each', () => {
    const equal = new Placement([n1, n2, n3])
    const weighted = new Placement([n1, n2, n3], new Map([[n1, 2]]))
    for (const at of sampled(POSITIONS)) {
      expect([n1, equal.owner(at)]).toContain(weighted.owner(at))
      expect(weighted.preferenceList(at, 3).sort()).toEqual([n1, n2, n3])
    }
  })

  test('gets the counts of all its keys when it joins', () => {
    const cluster = clusterWith(described({ capacity: 1 }))
    const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)
    cluster.kill(n1)
    cluster.advance(2_000)
    for (const key of keys) allowedOf(cluster, n2, key, 6)
    cluster.start(n1)
    cluster.settle()
    expect(keys.map((key) => allowedOf(cluster, n3, key, 6))).toEqual(keys.map(() => 4))
  })
})
