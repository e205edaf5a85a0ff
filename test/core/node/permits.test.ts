import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Adjustment, CheckRequest } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const DAY_MS = 86_400_000
const PER_DAY: LimitPolicy = { rate: { count: 5, periodMs: DAY_MS }, burst: 5 }
const SETTLEMENT = { ageMs: 0, isSettlement: true } as const

function permits(count: number, periodMs = 30_000): LimitPolicy {
  return { rate: { count, periodMs }, burst: count, algorithm: { type: 'concurrency' } }
}

/** `asked` is the only node, or one that does not own the key. */
function clusterWith(nodes: number, ...limits: readonly LimitPolicy[]) {
  const cluster = settledCluster({ nodes, rules: [{ name: 'demo', limits }] })
  const [owner, asked] = [cluster.ids[0] as NodeId, cluster.ids.at(-1) as NodeId]
  const key = cluster.keyOwnedBy(owner)
  const check = (more: Partial<CheckRequest> = {}) => cluster.check(asked, { key, ...more })
  const adjust = (action: Adjustment, more: Partial<CheckRequest> = {}) => {
    return cluster.adjust(asked, action, { key, ...more })
  }
  /** How many of the jobs run, one after the other. */
  const run = (jobs: number, action: Adjustment, more: Partial<CheckRequest> = {}) => {
    let started = 0
    for (let job = 0; job < jobs; job++) {
      if (!check({ limits: more.limits }).allowed) continue
      started++
      adjust(action, more)
    }
    return started
  }
  const inUse = (node = owner) => {
    const state = cluster.node(node).limiter.rule('demo')
    return state?.useOf(state.hash(key), cluster.nowMs)
  }
  return { cluster, owner, asked, check, adjust, run, inUse }
}

describe.for([1, 3])('permits beside other limits, with %i nodes', (nodes) => {
  test.for(['token-bucket', 'leaky-bucket', 'sliding-window'] as const)(
    'a refund returns the permit, and a %s keeps its token',
    (type) => {
      const { run, inUse } = clusterWith(nodes, permits(1), { ...PER_DAY, algorithm: { type } })
      expect(run(50, 'refund')).toBe(5)
      expect(inUse()).toEqual([0, 5])
    },
  )

  test('a settlement returns only the permit', () => {
    expect(clusterWith(nodes, PER_DAY, permits(1)).run(50, 'undo', SETTLEMENT)).toBe(5)
  })

  test('the undo of a check returns everything', () => {
    expect(clusterWith(nodes, permits(1), PER_DAY).run(50, 'undo', { ageMs: 0 })).toBe(50)
  })

  test('a reset returns everything', () => {
    expect(clusterWith(nodes, permits(1), PER_DAY).run(9, 'reset')).toBe(9)
  })

  test('each of several limits of permits gets its permit back', () => {
    const { run, inUse } = clusterWith(nodes, permits(1), PER_DAY, permits(2, 60_000))
    expect(run(50, 'refund')).toBe(5)
    expect(inUse()).toEqual([0, 5, 0])
  })

  test('a penalty takes no permit', () => {
    const { adjust, inUse } = clusterWith(nodes, permits(1), PER_DAY)
    expect(adjust('penalise', { cost: 3 }).allowed).toBe(true)
    expect(inUse()).toEqual([0, 3])
  })

  test('a penalty takes permits if there is no other limit', () => {
    const { adjust, inUse } = clusterWith(nodes, permits(4), permits(5))
    adjust('penalise', { cost: 3 })
    expect(inUse()).toEqual([3, 3])
  })

  test('a lowered bucket keeps all that the job has cost', () => {
    const { cluster, owner, run } = clusterWith(nodes, permits(2), { ...PER_DAY, burst: 10 })
    cluster.node(owner).modifiers.adapt(new Map([['demo', { percent: 50 }]]))
    expect(run(50, 'refund')).toBe(5)
  })

  test('a permit from former limits returns, and its token stays', () => {
    const { check, adjust, run } = clusterWith(nodes, permits(1), PER_DAY)
    const limits = [permits(1, 60_000), { rate: { count: 7, periodMs: DAY_MS }, burst: 7 }]
    check()
    adjust('refund', { limits })
    expect(run(2, 'refund', { limits })).toBe(2)
    expect(run(50, 'refund')).toBe(2)
  })

  test.for([0, 1])('other limits tell permits at index %i from a window of equal length', (at) => {
    const window: LimitPolicy = { ...permits(5), algorithm: { type: 'sliding-window' } }
    const { run } = clusterWith(nodes, ...[window].toSpliced(at, 0, permits(1)))
    expect(run(3, 'refund')).toBe(3)
    expect(run(50, 'refund', { limits: [permits(2), window] })).toBe(2)
  })

  test('the limits of the rule count the jobs that ran under other limits', () => {
    const { cluster, run } = clusterWith(nodes, PER_DAY)
    const limits = [permits(1), { rate: { count: 100, periodMs: 1_000 }, burst: 100 }]
    expect(run(3, 'refund', { limits })).toBe(3)
    cluster.advance(100)
    expect(run(50, 'penalise', { cost: 0 })).toBe(2)
  })
})

test('the next owner knows that the permits are free and the tokens are not', () => {
  const { cluster, owner, asked, run, inUse } = clusterWith(3, permits(1), PER_DAY)
  expect(run(3, 'undo', SETTLEMENT)).toBe(3)
  cluster.advance(1_000)
  expect(inUse(asked)).toEqual([0, 3])
  cluster.kill(owner)
  cluster.advance(2_000)
  expect(run(50, 'undo', SETTLEMENT)).toBe(2)
})
