import { describe, expect, test } from 'vitest'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { preferenceListOf } from '../../../cluster/owned-key.ts'
import { n1, n3, n4 } from '../../../support/core/nodes.ts'
import { DELAY_MS, keyOfFirst, regionalCluster } from './regional-cluster.ts'

const PER_SECOND: LimitPolicy = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }
const PER_DAY: LimitPolicy = { rate: { count: 100, periodMs: 86_400_000 }, burst: 100 }
const WINDOW: LimitPolicy = { ...PER_DAY, algorithm: { type: 'fixed-window', opens: 'aligned' } }
const COSTS = [1, 2, 10, 25, 26, 40, 50, 51, 74, 80, 100]

const clusterWith = (limit: LimitPolicy) =>
  regionalCluster({ name: 'demo', limits: [limit], regions: 'lease' })

describe('the first check of a key from another region', () => {
  test.each([
    ['a fast bucket', PER_SECOND],
    ['a bucket with a small burst', { ...PER_SECOND, rate: { count: 1_000, periodMs: 1_000 } }],
    ['a slow bucket', PER_DAY],
    ['a window', WINDOW],
  ])('is allowed at any cost that fits %s', (_, limit) => {
    const cluster = clusterWith(limit)
    const keys = Array.from({ length: 200 }, (_, index) => `key-${index}`).filter(
      (key) => preferenceListOf(cluster, key)[0] === n1,
    )
    const asked = [n3, n4].flatMap((id) =>
      COSTS.map((cost) => ({ cost, answer: cluster.ask(id, { key: keys.pop() as string, cost }) })),
    )
    cluster.advance(4 * DELAY_MS)
    expect(asked.filter(({ answer }) => !answer()?.allowed).map(({ cost }) => cost)).toEqual([])
  })

  test('gets all that the region of the owner has left', () => {
    const cluster = clusterWith(PER_DAY)
    const key = keyOfFirst(cluster)
    cluster.check(n1, { key, cost: 80 })
    const allowed = [20, 1].map((cost) => cluster.check(n3, { key, cost }).allowed)
    expect(allowed).toEqual([true, false])
  })

  test('still brings an allotment if its cost is moderate', () => {
    const cluster = clusterWith(PER_SECOND)
    const key = keyOfFirst(cluster)
    const deciders = [10, 10].map((cost) => cluster.check(n3, { key, cost }).decidedBy)
    expect(deciders).toEqual(['owner', 'region'])
  })
})
