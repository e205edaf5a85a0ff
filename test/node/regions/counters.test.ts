import { describe, expect, test } from 'vitest'
import type { Rule } from '../../../src/limiter/policy.ts'
import { allowedOf, described, N1, N2, N3, N4, regionalCluster } from './regional-cluster.ts'

const EACH: Rule = {
  name: 'demo',
  limits: [
    { rate: { count: 5, periodMs: 3_600_000 }, burst: 5, algorithm: { type: 'sliding-window' } },
  ],
  regions: 'each',
}
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f']

describe('a limit per region', () => {
  test('is exact in each region, and no check waits for another one', () => {
    const cluster = regionalCluster(EACH)
    for (const key of KEYS) {
      const startMs = cluster.nowMs
      expect([N1, N2, N3, N4].map((id) => allowedOf(cluster, id, key, 3))).toEqual([3, 2, 3, 2])
      expect(cluster.nowMs - startMs).toBeLessThan(40)
    }
    const answer = cluster.check(N3, { key: 'a' })
    expect(answer).toMatchObject({ decidedBy: 'region', consistency: 'exact' })
    expect(['n3', 'n4']).toContain(answer.owner)
  })

  test('is refunded in the region that asks', () => {
    const cluster = regionalCluster(EACH)
    for (const key of KEYS) {
      for (const id of [N1, N3]) allowedOf(cluster, id, key, 5)
      cluster.adjust(N4, 'refund', { key, cost: 2 })
      expect([N1, N3].map((id) => allowedOf(cluster, id, key, 5))).toEqual([0, 2])
    }
  })

  test('survives its holder, and has the whole limit while the other region is silent', () => {
    const cluster = regionalCluster(EACH)
    for (const key of KEYS) allowedOf(cluster, N4, key, 2)
    cluster.advance(1_000)
    cluster.kill(N3)
    for (const id of [N1, N2]) cluster.stop(id)
    cluster.advance(3_000)
    expect(KEYS.map((key) => allowedOf(cluster, N4, key, 5))).toEqual(KEYS.map(() => 3))
  })

  test('is not exact while a node of the region is silent', () => {
    const cluster = regionalCluster(EACH)
    const key = KEYS.find((one) => cluster.check(N4, { key: one, cost: 0 }).owner === 'n3') ?? ''
    cluster.stop(N3)
    const fallback = { decidedBy: 'replica', consistency: 'degraded', overshootBound: 5 }
    expect(cluster.check(N4, { key })).toMatchObject(fallback)
    cluster.advance(3_000)
    expect(cluster.check(N4, { key }).consistency).toBe('partitioned')
    expect(cluster.check(N1, { key }).consistency).toBe('exact')
  })

  test('is never decided by a node of release 0.2.0', () => {
    const unnamed = described({ capacity: 1 })
    const cluster = regionalCluster(EACH, { n1: described(), n2: unnamed })
    expect(KEYS.map((key) => cluster.check(N2, { key }).owner)).toEqual(KEYS.map(() => 'n2'))
  })
})
