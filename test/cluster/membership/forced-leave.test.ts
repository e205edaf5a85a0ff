import { describe, expect, it } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3, n4, n5 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

// An operator declares that a member is gone for good.

const DEAD_WITHIN_MS = 6_000

/** A member whose host disappears silently: no reset, no refused connection. */
function disappear(cluster: VirtualCluster, ...removed: readonly NodeId[]): void {
  for (const id of removed) for (const other of cluster.ids) cut(cluster, id, other)
  cluster.advance(DEAD_WITHIN_MS)
}

function cut(cluster: VirtualCluster, a: NodeId, b: NodeId): void {
  if (a === b) return
  cluster.network.cut(a, b)
  cluster.hangUp(a, b)
}

/** Partitioned from each other; each side is complete in itself. */
function partition(cluster: VirtualCluster, ...sides: readonly (readonly NodeId[])[]): void {
  for (const a of sides) {
    for (const b of sides)
      if (a !== b) for (const id of a) for (const other of b) cut(cluster, id, other)
  }
  cluster.advance(DEAD_WITHIN_MS)
}

function reachableFrom(cluster: VirtualCluster, id: NodeId) {
  const { reached, members } = cluster.node(id).replica.reachability.reachableAsOwner(cluster.nowMs)
  return { reached, members }
}

function forceLeave(cluster: VirtualCluster, at: NodeId, removed: NodeId): string {
  return cluster.node(at).replica.membership.forceLeave(removed, cluster.nowMs)
}

function stateOf(cluster: VirtualCluster, at: NodeId, of: NodeId): string | undefined {
  return cluster.node(at).replica.membership.record(of)?.state
}

describe('a member that an operator forces to leave', () => {
  it('no longer counts in partitions for any node that learns of it', () => {
    const cluster = settledCluster({ nodes: 5 })
    disappear(cluster, n4, n5)
    for (const id of [n1, n2, n3]) {
      expect(reachableFrom(cluster, id)).toEqual({ reached: 3, members: 5 })
    }
    expect(forceLeave(cluster, n1, n4)).toBe('dismissed')
    expect(reachableFrom(cluster, n1)).toEqual({ reached: 3, members: 4 })
    expect(reachableFrom(cluster, n2)).toEqual({ reached: 3, members: 5 })
    cluster.advance(1_000)
    for (const id of [n1, n2, n3]) {
      expect(stateOf(cluster, id, n4)).toBe('left')
      expect(reachableFrom(cluster, id)).toEqual({ reached: 3, members: 4 })
    }
    expect(forceLeave(cluster, n2, n5)).toBe('dismissed')
    cluster.advance(1_000)
    for (const id of [n1, n2, n3]) {
      expect(cluster.node(id).replica.membership.unreachable(cluster.nowMs).size).toBe(0)
    }
  })

  it('leaves the full limits to the rest of the cluster', () => {
    const cluster = settledCluster({ nodes: 3 })
    disappear(cluster, n2, n3)
    const key = cluster.keyOwnedBy(n1)
    expect(cluster.check(n1, { key }).consistency).toBe('partitioned')
    for (const removed of [n2, n3]) forceLeave(cluster, n1, removed)
    expect(cluster.check(n1, { key, cost: 90 })).toMatchObject({
      allowed: true,
      consistency: 'exact',
    })
  })

  it('is not removed while it is linked or heard, or by itself', () => {
    const cluster = settledCluster({ nodes: 3 })
    expect(forceLeave(cluster, n1, n2)).toBe('alive')
    expect(forceLeave(cluster, n1, n1)).toBe('alive')
    expect(forceLeave(cluster, n1, 'n9' as NodeId)).toBe('unknown')
    // n1 and n3 cannot communicate, and each hears what the other sends to n2.
    cut(cluster, n1, n3)
    cluster.advance(DEAD_WITHIN_MS)
    expect(forceLeave(cluster, n1, n3)).toBe('alive')
    expect(stateOf(cluster, n1, n3)).toBe('active')
  })

  it('is gossiped again when the call is repeated, for nodes that missed it', () => {
    const cluster = settledCluster({ nodes: 4 })
    disappear(cluster, n4)
    partition(cluster, [n1], [n2, n3])
    forceLeave(cluster, n1, n4)
    cluster.advance(5_000)
    expect(stateOf(cluster, n2, n4)).toBe('dead')
    cluster.network.healAll()
    // The member's host is still unreachable.
    for (const other of [n1, n2, n3]) cut(cluster, n4, other)
    cluster.advance(5_000)
    expect(forceLeave(cluster, n1, n4)).toBe('dismissed')
    cluster.advance(2_000)
    for (const id of [n1, n2, n3]) {
      expect(reachableFrom(cluster, id)).toEqual({ reached: 3, members: 3 })
    }
  })

  it('is not restored by nodes with its previous record', () => {
    const cluster = settledCluster({ nodes: 4 })
    disappear(cluster, n4)
    partition(cluster, [n1, n2], [n3])
    forceLeave(cluster, n1, n4)
    cluster.advance(1_000)
    cluster.network.healAll()
    for (const other of [n1, n2, n3]) cut(cluster, n4, other)
    cluster.advance(10_000)
    expect(stateOf(cluster, n1, n4)).toBe('left')
    expect(stateOf(cluster, n3, n4)).toBe('left')
  })
})

describe('a live member that an operator forces to leave', () => {
  it('refutes it and gets all its keys back', () => {
    const cluster = settledCluster({ nodes: 4 })
    partition(cluster, [n1, n2], [n3, n4])
    expect(reachableFrom(cluster, n1)).toEqual({ reached: 2, members: 4 })
    for (const removed of [n3, n4]) expect(forceLeave(cluster, n1, removed)).toBe('dismissed')
    cluster.advance(1_000)
    // One side believes that it is the whole cluster; the other still knows more.
    expect(reachableFrom(cluster, n2)).toEqual({ reached: 2, members: 2 })
    expect(reachableFrom(cluster, n3)).toEqual({ reached: 2, members: 4 })

    cluster.network.healAll()
    cluster.settle()
    for (const id of cluster.ids) {
      expect(reachableFrom(cluster, id)).toEqual({ reached: 4, members: 4 })
      expect(stateOf(cluster, id, n3)).toBe('active')
    }
    expect(cluster.node(n3).replica.membership.self.refutation).toBeGreaterThan(0)
    const views = cluster.ids.map((id) => cluster.node(id).replica.membership.placement.view)
    expect(new Set(views).size).toBe(1)
  })

  it('returns even if both sides forced each other to leave', () => {
    const cluster = settledCluster({ nodes: 4 })
    partition(cluster, [n1, n2], [n3, n4])
    for (const removed of [n3, n4]) forceLeave(cluster, n1, removed)
    for (const removed of [n1, n2]) forceLeave(cluster, n3, removed)
    cluster.advance(1_000)
    for (const id of cluster.ids)
      expect(reachableFrom(cluster, id)).toEqual({ reached: 2, members: 2 })
    cluster.network.healAll()
    cluster.settle()
    for (const id of cluster.ids)
      expect(reachableFrom(cluster, id)).toEqual({ reached: 4, members: 4 })
  })
})

describe('a member that disappears silently', () => {
  it('counts in partitions until it is forgotten, after the configured time', () => {
    const cluster = settledCluster({ nodes: 3, forgetAfterMs: 60_000 })
    disappear(cluster, n3)
    cluster.advance(50_000)
    expect(reachableFrom(cluster, n1)).toEqual({ reached: 2, members: 3 })
    cluster.advance(12_000)
    for (const id of [n1, n2])
      expect(reachableFrom(cluster, id)).toEqual({ reached: 2, members: 2 })
  })
})
