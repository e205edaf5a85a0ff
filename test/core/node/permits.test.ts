import * as fc from 'fast-check'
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

describe('permits that expire', () => {
  const EXPIRES_MS = 3_200
  /** One slice, so that each job has a slice of its own. */
  const STEP_MS = 100

  test.for([1, 3])('with their age, %i nodes count exactly the running jobs', async (nodes) => {
    // A job of 40 steps outlives its permit, and one of 999 has crashed.
    const lengths = fc.array(fc.constantFrom(1, 2, 7, 25, 40, 999), { minLength: 60 })
    const property = fc.property(lengths, (steps) => {
      const { cluster, check, adjust } = clusterWith(nodes, permits(6, EXPIRES_MS))
      let jobs: { readonly start: number; readonly end: number }[] = []
      for (const [now, length] of steps.entries()) {
        cluster.advance(STEP_MS - (cluster.nowMs % STEP_MS))
        for (const { start } of jobs.filter(({ end }) => end === now))
          adjust('undo', { ageMs: (now - start) * STEP_MS, isSettlement: true })
        jobs = jobs.filter(({ end }) => end > now)
        const heldFor = (ms: number) => jobs.filter(({ start }) => (now - start) * STEP_MS < ms)
        const held = 6 - check({ cost: 0 }).remaining
        expect(held).toBeGreaterThanOrEqual(heldFor(EXPIRES_MS).length)
        expect(held).toBeLessThanOrEqual(heldFor(EXPIRES_MS + STEP_MS).length)
        if (check().allowed) jobs.push({ start: now, end: now + length })
      }
    })
    await fc.assert(property, { numRuns: 10 })
  })

  test('without their age, those of crashed jobs expire at the next owner, too', () => {
    const { cluster, owner, check, adjust } = clusterWith(3, permits(3, 8_000))
    const comeAndGo = (jobs: number) => {
      for (let job = 0; job < jobs; job++) {
        expect(check().allowed).toBe(true)
        cluster.advance(500)
        adjust('refund')
      }
      return check({ cost: 0 }).remaining
    }
    check({ cost: 2 })
    expect(comeAndGo(4)).toBe(1)
    cluster.advance(500)
    cluster.kill(owner)
    cluster.advance(2_000)
    expect([comeAndGo(4), comeAndGo(5)]).toEqual([1, 3])
  })

  test('without their age, an early refusal does not keep those of crashed jobs', () => {
    const { cluster, check, adjust } = clusterWith(1, permits(3, EXPIRES_MS))
    check({ cost: 2 })
    check({ cost: 2 })
    for (let job = 0; job < 36; job++) {
      check()
      cluster.advance(STEP_MS)
      adjust('refund')
    }
    expect(check({ cost: 0 }).remaining).toBe(3)
  })

  test.for([3, 25])('without their age, a flood of jobs of %i steps keeps the limit', (length) => {
    const { cluster, check, adjust } = clusterWith(1, permits(6, EXPIRES_MS))
    let ends: number[] = []
    let most = 0
    for (let now = 0; now < 400; now++) {
      for (const _ of ends.filter((end) => end === now)) adjust('refund')
      ends = ends.filter((end) => end > now)
      while (check().allowed) ends.push(now + length + (ends.length % 4))
      most = Math.max(most, ends.length)
      cluster.advance(STEP_MS)
    }
    expect(most).toBe(6)
  })
})
