import { describe, expect, it } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import {
  settledCluster,
  type VirtualCluster,
  type VirtualClusterOptions,
} from '../../support/core/virtual-cluster.ts'
import { preferenceListOf } from '../owned-key.ts'

/** Two tokens per second: its slices live for minutes. */
const SLOW: Rule = { name: 'demo', limits: [{ rate: { count: 120, periodMs: 60_000 }, burst: 60 }] }
const KEYS = Array.from({ length: 40 }, (_, index) => `key-${index}`)
const COPIES = 3

function clusterOf(options: VirtualClusterOptions = {}): VirtualCluster {
  const cluster = settledCluster({ nodes: 6, rules: [SLOW], copies: COPIES, ...options })
  cluster.advance(1_500)
  return cluster
}

function replicasOf(cluster: VirtualCluster, key: string): NodeId[] {
  return preferenceListOf(cluster, key).slice(0, COPIES)
}

/**
 * Checks are sent directly to the owner, by the ring of `at`, so that no other node gets counts
 * from replies.
 */
function admit(cluster: VirtualCluster, at?: NodeId, cost = 2): void {
  for (const key of KEYS) {
    const [owner] = preferenceListOf(cluster, key, at)
    cluster.check(owner as NodeId, { key, cost })
  }
}

/** For each key: whether its replicas have equal counts, and which other nodes have any. */
function compare(cluster: VirtualCluster, ids = cluster.ids, copies = COPIES) {
  const differing: string[] = []
  const extra: string[] = []
  for (const key of KEYS) {
    const [owner, ...others] = preferenceListOf(cluster, key, ids[0])
    const counts = cluster.counts(owner as NodeId, [key])
    if (counts.length === 0) differing.push(`${key} at ${owner}`)
    others.forEach((id, index) => {
      const copy = cluster.counts(id, [key])
      if (index + 1 < copies && copy.join() !== counts.join()) differing.push(`${key} at ${id}`)
      if (index + 1 >= copies && copy.length > 0) extra.push(`${key} at ${id}`)
    })
  }
  return { differing, extra }
}

describe('with partial replication', () => {
  it("the successors of a key's owner get its counts, and no other node does", () => {
    const cluster = clusterOf()
    admit(cluster)
    cluster.advance(1_000)
    expect(compare(cluster)).toEqual({ differing: [], extra: [] })
    cluster.advance(12_000)
    expect(compare(cluster)).toEqual({ differing: [], extra: [] })
  })

  it('anti-entropy finds nothing to repair if nothing was lost', () => {
    const cluster = clusterOf()
    admit(cluster)
    cluster.advance(30_000)
    const repaired = cluster.ids.flatMap((id) =>
      cluster.events(id).filter((event) => event.type === 'counts_repaired' && event.counts > 0),
    )
    expect(repaired).toEqual([])
  })

  it('a new replica gets the counts, also those of idle keys', () => {
    const cluster = clusterOf()
    admit(cluster)
    cluster.advance(5_000)
    const killed = cluster.ids[2] as NodeId
    cluster.kill(killed)
    const remaining = cluster.ids.filter((id) => id !== killed)
    cluster.advance(2_000)
    expect(compare(cluster, remaining).differing).toEqual([])
  })

  it('a joining node gets the counts of the keys that it will replicate, and no others', () => {
    const cluster = clusterOf()
    const late = cluster.ids[3] as NodeId
    cluster.kill(late)
    cluster.advance(3_000)
    const remaining = cluster.ids.filter((id) => id !== late)
    admit(cluster, remaining[0])
    cluster.advance(1_000)
    cluster.start(late)
    cluster.settle()
    cluster.advance(2_000)
    expect(compare(cluster).differing).toEqual([])
    const others = KEYS.filter((key) => !replicasOf(cluster, key).includes(late))
    expect(cluster.counts(late, others)).toEqual([])
  })

  it('a leaving node sends its counts to the replicas of its keys', () => {
    const cluster = clusterOf()
    const leaving = cluster.ids[1] as NodeId
    admit(cluster)
    cluster.node(leaving).leave(cluster.nowMs)
    cluster.advance(2_000)
    cluster.kill(leaving)
    cluster.advance(1_000)
    const remaining = cluster.ids.filter((id) => id !== leaving)
    expect(compare(cluster, remaining).differing).toEqual([])
  })

  it('the admissions of a fallback during a partition reach the replicas', () => {
    const cluster = clusterOf()
    const key = KEYS[0] as string
    const order = preferenceListOf(cluster, key)
    for (const a of order.slice(0, COPIES)) {
      for (const b of order.slice(COPIES)) cluster.network.cut(a, b)
    }
    const fallback = order[COPIES] as NodeId
    const answer = cluster.ask(fallback, { key, cost: 3 })
    cluster.until(() => answer() !== undefined, 2_000)
    expect(answer()).toMatchObject({ allowed: true })
    cluster.advance(8_000)
    cluster.network.healAll()
    cluster.settle()
    cluster.advance(3_000)
    for (const id of order.slice(0, COPIES))
      expect(cluster.counts(id, [key]).join()).toContain(' 3')
  })
})

describe('while nodes disagree about partial replication', () => {
  it('the replicas of every key have its counts', () => {
    const cluster = clusterOf({ copies: { n1: 'all', n3: 'all', n2: 3, n4: 3, n5: 3, n6: 3 } })
    admit(cluster)
    cluster.advance(1_000)
    expect(compare(cluster).differing).toEqual([])
    cluster.advance(35_000)
    expect(compare(cluster).differing).toEqual([])
  })
})

describe('a switch between full and partial replication', () => {
  it('loses no counts in either direction', () => {
    const cluster = clusterOf({ nodes: 4 })
    const fourth = cluster.ids[3] as NodeId
    const three = cluster.ids.slice(0, 3)
    cluster.kill(fourth)
    cluster.advance(3_000)
    admit(cluster, three[0], 1)
    expect(three.some((id) => cluster.node(id).replica.membership.mode.isPartial)).toBe(false)
    cluster.start(fourth)
    cluster.settle()
    cluster.advance(2_000)
    expect(cluster.ids.every((id) => cluster.node(id).replica.membership.mode.isPartial)).toBe(true)
    admit(cluster)
    cluster.advance(1_000)
    expect(compare(cluster).differing).toEqual([])
    const first = three[0] as NodeId
    cluster.node(first).leave(cluster.nowMs)
    cluster.advance(1_000)
    cluster.kill(first)
    cluster.advance(2_000)
    const remaining = cluster.ids.slice(1)
    expect(remaining.some((id) => cluster.node(id).replica.membership.mode.isPartial)).toBe(false)
    expect(compare(cluster, remaining).differing).toEqual([])
    for (const key of KEYS) {
      const tokens = cluster.counts(fourth, [key]).map((count) => Number(count.split(' ').at(-1)))
      expect(tokens.reduce((sum, count) => sum + count, 0)).toBe(3)
    }
  })
})
