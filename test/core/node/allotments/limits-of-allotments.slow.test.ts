import { describe, expect, test } from 'vitest'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { n1, n2, n3, n4 } from '../../../support/core/nodes.ts'
import { allowedOf, DELAY_MS, keyOfFirst, regionalCluster } from './regional-cluster.ts'

const HOUR_MS = 3_600_000
const FAST: LimitPolicy = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }
const hourly = (count: number): LimitPolicy => ({
  rate: { count, periodMs: HOUR_MS },
  burst: count,
})
const DAILY: LimitPolicy = { rate: { count: 1_000, periodMs: 24 * HOUR_MS }, burst: 1_000 }
const WINDOW: LimitPolicy = { ...DAILY, algorithm: { type: 'fixed-window', opens: 'aligned' } }

function leased(limit: LimitPolicy): Rule {
  return { name: 'demo', limits: [limit], regions: 'lease', acceptsLimits: true }
}

/** `n1` owns the key, and `n3` holds an allotment. One token is used. */
function withAllotment(limit: LimitPolicy) {
  const cluster = regionalCluster(leased(limit))
  const key = keyOfFirst(cluster)
  cluster.check(n4, { key })
  cluster.advance(2 * DELAY_MS)
  return { cluster, key }
}

describe('an allotment ends', () => {
  test("when the owner's file has other limits than the holder's", () => {
    const { cluster, key } = withAllotment(FAST)
    cluster.node(n1).changeRules([leased(hourly(20))], cluster.nowMs)
    cluster.advance(DELAY_MS + 2)
    expect(allowedOf(cluster, n3, key, 40)).toBe(19)
  })

  test("when the holder's file has other limits, and the owner has its tokens again", () => {
    const { cluster, key } = withAllotment(hourly(100))
    cluster.node(n3).changeRules([leased(hourly(20))], cluster.nowMs)
    cluster.advance(DELAY_MS + 2)
    expect(cluster.check(n1, { key, cost: 99 }).allowed).toBe(true)
  })

  test('not when other rules change', () => {
    const { cluster, key } = withAllotment(FAST)
    const rules = [leased({ ...FAST }), { name: 'other', limits: [FAST] }]
    for (const id of cluster.ids) cluster.node(id).changeRules(rules, cluster.nowMs)
    expect(cluster.check(n3, { key }).decidedBy).toBe('region')
  })

  test.each([
    ['a small bucket', hourly(8)],
    ['a sliding window', { ...hourly(8), algorithm: { type: 'sliding-window' } } as const],
  ])('when the key gets %s of its own', (_, limit) => {
    const { cluster, key } = withAllotment(hourly(1_000))
    const check = () => cluster.check(n2, { key, limits: [limit] }).allowed
    expect([check(), check(), check()]).toEqual([true, true, true])
    cluster.advance(1_500)
    expect(Array.from({ length: 6 }, check).filter(Boolean)).toHaveLength(4)
    expect(
      cluster.node(n3).allotments.regionAllotment(hashOf(cluster, key))?.share(cluster.nowMs),
    ).toBe(0)
  })

  test('when the owner lowers an adaptive limit', () => {
    const { cluster, key } = withAllotment(DAILY)
    cluster.node(n1).modifiers.adapt(new Map([['demo', { percent: 1 }]]))
    expect(cluster.check(n1, { key }).allowed).toBe(true)
    cluster.advance(DELAY_MS + 2)
    expect(allowedOf(cluster, n3, key, 15)).toBe(8)
  })
})

function hashOf(cluster: ReturnType<typeof regionalCluster>, key: string) {
  return cluster.node(n1).limiter.rule('demo')?.hash(key) ?? { hi: 0, lo: 0 }
}

describe.each([
  ['bucket', DAILY],
  ['window', WINDOW],
])('the whole %s', (_, limit) => {
  test('is in the answers of both regions', () => {
    const { cluster, key } = withAllotment(limit)
    cluster.check(n2, { key, cost: 3 })
    cluster.advance(700)
    expect(cluster.check(n4, { key })).toMatchObject({ decidedBy: 'region', remaining: 995 })
    cluster.advance(DELAY_MS + 2)
    expect(cluster.check(n2, { key }).remaining).toBe(994)
  })

  test.each([n2, n3])('can be used at %s, and each refusal has the true time', (id) => {
    const { cluster, key } = withAllotment(limit)
    cluster.check(n2, { key, cost: 9 })
    for (let left = 990; left > 0; left -= 10) {
      const answer = cluster.check(id, { key, cost: 10 })
      if (answer.allowed) continue
      expect(answer).toMatchObject({ remaining: left, retryAfterMs: 1_000 })
      cluster.advance(answer.retryAfterMs)
      expect(cluster.check(id, { key, cost: 10 }).allowed).toBe(true)
    }
    cluster.advance(1_200)
    const [here, atOwner] = [cluster.check(n3, { key }), cluster.check(n1, { key })]
    expect(here).toMatchObject({ allowed: false, remaining: 0, decidedBy: 'region' })
    expect(Math.abs(here.retryAfterMs - atOwner.retryAfterMs)).toBeLessThan(2 * DELAY_MS)
  })

  test.each([n1, n4])('gets the tokens of a holder back from a refund at %s', (id) => {
    const { cluster, key } = withAllotment(limit)
    expect(cluster.check(n3, { key, cost: 50 }).decidedBy).toBe('region')
    cluster.advance(id === n1 ? DELAY_MS + 2 : 1)
    expect(cluster.adjust(id, 'refund', { key, cost: 40 }).remaining).toBe(989)
  })
})

test('a node stops asking for leases that expire on their way from another region', () => {
  const limits = [{ rate: { count: 1_000, periodMs: 1_000 }, burst: 10_000 }]
  const cluster = regionalCluster({ name: 'demo', limits })
  const key = keyOfFirst(cluster)
  cluster.network.setDelay(n1, n4, { minMs: 70, maxMs: 70 })
  for (let sent = 0; sent < 450; sent++) {
    cluster.ask(n4, { key, cost: 10 })
    cluster.advance(11)
  }
  expect(cluster.check(n1, { key, cost: 0 }).remaining).toBeGreaterThan(9_800)
})
