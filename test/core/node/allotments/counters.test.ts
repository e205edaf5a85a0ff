import { describe, expect, test } from 'vitest'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { n1, n2, n3, n4 } from '../../../support/core/nodes.ts'
import { allowedOf, regionalCluster } from './regional-cluster.ts'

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
      expect([n1, n2, n3, n4].map((id) => allowedOf(cluster, id, key, 3))).toEqual([3, 2, 3, 2])
      expect(cluster.nowMs - startMs).toBeLessThan(40)
    }
    const answer = cluster.check(n3, { key: 'a' })
    expect(answer).toMatchObject({ decidedBy: 'region', consistency: 'exact' })
    expect(['n3', 'n4']).toContain(answer.owner)
  })

  test('is refunded in the region that asks', () => {
    const cluster = regionalCluster(EACH)
    for (const key of KEYS) {
      for (const id of [n1, n3]) allowedOf(cluster, id, key, 5)
      cluster.adjust(n4, 'refund', { key, cost: 2 })
      expect([n1, n3].map((id) => allowedOf(cluster, id, key, 5))).toEqual([0, 2])
    }
  })

  test('survives its holder, and has the whole limit while the other region is silent', () => {
    const cluster = regionalCluster(EACH)
    for (const key of KEYS) allowedOf(cluster, n4, key, 2)
    cluster.advance(1_000)
    cluster.kill(n3)
    for (const id of [n1, n2]) cluster.stop(id)
    cluster.advance(3_000)
    expect(KEYS.map((key) => allowedOf(cluster, n4, key, 5))).toEqual(KEYS.map(() => 3))
  })

  test('is not exact while a node of the region is silent', () => {
    const cluster = regionalCluster(EACH)
    const key = KEYS.find((one) => cluster.check(n4, { key: one, cost: 0 }).owner === 'n3') ?? ''
    cluster.stop(n3)
    const fallback = { decidedBy: 'replica', consistency: 'degraded', overshootBound: 5 }
    expect(cluster.check(n4, { key })).toMatchObject(fallback)
    cluster.advance(3_000)
    expect(cluster.check(n4, { key }).consistency).toBe('partitioned')
    expect(cluster.check(n1, { key }).consistency).toBe('exact')
  })
})
