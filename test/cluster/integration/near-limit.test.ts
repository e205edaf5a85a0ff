import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { keyId } from '../../../src/core/limiter/key-hash.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { ALIGNED, limitBy, policyOf, SLIDING } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const DAY_MS = 86_400_000
const QUARTER = { percent: 25 }
const bucket = (burst: number) => policyOf(1, 60_000, burst)
const quota = (count: number) => limitBy(ALIGNED, count, DAY_MS)
const perNode = (tokens: number) => ({ tokens, isPerNode: true }) as const

/** n1 owns the key. */
function start(
  limits: readonly LimitPolicy[],
  overshoot: Rule['overshoot'] = QUARTER,
  nodes = 3,
  more: Partial<Rule> = {},
) {
  const cluster = settledCluster({ nodes, rules: [{ name: 'demo', limits, overshoot, ...more }] })
  cluster.advance(4_000)
  const key = cluster.keyOwnedBy(n1)
  const check = (id: NodeId, cost = 1) => cluster.check(id, { key, cost })
  const listing = () => {
    const { overshoot, limiter } = cluster.node(n1)
    const hash = limiter.rule('demo')?.hash(key)
    return hash && overshoot.lister.nearKeys.get(keyId(hash))
  }
  return { cluster, key, check, listing }
}

describe('the threshold', () => {
  test.each([
    ['25% of a bucket', [bucket(100)], QUARTER, 3, 25],
    ['25% of a window', [quota(100)], QUARTER, 3, 25],
    ['25% of 10, which is a bound of 2', [bucket(10)], QUARTER, 3, 2],
    ['39% of 5, which is a bound of 1', [bucket(5)], { percent: 39 }, 3, 1],
    ['a total', [bucket(100)], { tokens: 4 }, 3, 88],
    ['5/node with 3 nodes', [bucket(100)], perNode(5), 3, 70],
    ['5/node with 6 nodes', [bucket(100)], perNode(5), 6, 25],
    ['5/node with 7 nodes, which is above a quarter', [bucket(100)], perNode(5), 7, 95],
    ['a window with a bound above a quarter', [quota(100)], { tokens: 26 }, 3, 80],
    ['a bucket with a tiny bound', [bucket(100)], { tokens: 1 }, 3, 95],
    ['a window with a tiny bound', [quota(100)], { tokens: 1 }, 3, 80],
  ])('of %s', (_, limits, overshoot, nodes, used) => {
    const { check, listing } = start(limits, overshoot, nodes)
    check(n1, used)
    expect(listing()).not.toBe('near')
    check(n1)
    expect(listing()).toBe('near')
  })

  test('of a quota beside a rate is not a quarter of the quota', () => {
    const { cluster, check } = start([policyOf(100, 100, 100), quota(1_000)])
    const deciders = Array.from({ length: 8 }, () => {
      check(n1, 100)
      cluster.advance(1_200)
      return check(n2).decidedBy
    })
    expect(deciders).toEqual([...new Array(7).fill('at_once'), 'owner'])
  })

  test('follows the burst of a tier, also without headers', () => {
    const pro = [bucket(400)]
    const tiers = { individualLimits: [pro], tierLimits: [pro], hasNoHeaders: true } as const
    const { cluster, key } = start([bucket(20)], QUARTER, 3, tiers)
    const deciders = [99, 1].map((cost) => {
      cluster.check(n1, { key, cost, limits: pro })
      cluster.advance(1_200)
      return cluster.check(n2, { key, limits: pro }).decidedBy
    })
    expect(deciders).toEqual(['at_once', 'owner'])
  })

  test('does not apply to a burst of 3, because 25% of it is no token', () => {
    const { check } = start([bucket(3)])
    expect(check(n2)).toMatchObject({ decidedBy: 'owner', consistency: 'exact' })
  })

  test('of 25% leaves the list without levels, unlike that of 1/node', () => {
    const listings = [QUARTER, perNode(1)].map((overshoot) => {
      const { check, listing } = start([policyOf(100, 60_000, 100)], overshoot)
      check(n1, 20)
      return listing()
    })
    expect(listings).toEqual([undefined, expect.objectContaining({ used: 20 })])
  })
})

describe("the owner's word", () => {
  /** The owner answers a check of `cost`. After that, it learns of 5 more tokens. */
  function startWithLateReport(limit: LimitPolicy, cost: number, more?: Partial<Rule>) {
    const started = start([limit], QUARTER, 3, more)
    const { cluster, check } = started
    cluster.network.clog(n2, n1, 300)
    expect(check(n2, 5).decidedBy).toBe('at_once')
    const answer = check(n1, cost)
    return { ...started, answer, awaitReport: () => cluster.advance(1_200) }
  }

  test.each([
    ['a bucket', bucket(40)],
    ['a window', quota(40)],
  ])('holds for one check of %s, and its answer states the debt', (_, limit) => {
    const { check, answer, awaitReport } = startWithLateReport(limit, 37)
    awaitReport()
    expect([answer.remaining, check(n1, 0).remaining]).toEqual([3, 0])
    expect([4, 2, 1].map((cost) => check(n3, cost).allowed)).toEqual([false, true, false])
  })

  test('leaves a debt that outlasts the owner', () => {
    const { cluster, check, awaitReport } = startWithLateReport(bucket(40), 37)
    awaitReport()
    expect(check(n1, 3).resetMs / 60_000).toBeCloseTo(45, 1)
    cluster.advance(1_200)
    cluster.kill(n1)
    cluster.advance(6_000)
    expect(check(n3, 0).resetMs / 60_000).toBeGreaterThan(44)
  })

  test.each([
    ['a bucket', policyOf(1, 3_000, 40)],
    ['a sliding window', limitBy(SLIDING, 40, 8_000)],
  ])('names the same time in each refusal of %s', (_, limit) => {
    const { cluster, check, awaitReport } = startWithLateReport(limit, 40, { onPartition: 'fair' })
    const dueMs = check(n1).retryAfterMs + cluster.nowMs
    awaitReport()
    expect(check(n1).retryAfterMs + cluster.nowMs).toBe(dueMs)
    cluster.advance(dueMs - cluster.nowMs)
    expect(check(n1).allowed).toBe(true)
  })

  test('holds after a refusal of a key that is not near its sliding window', () => {
    const { cluster, check } = start([limitBy(SLIDING, 40, 8_000)])
    check(n1, 2)
    cluster.advance(3_000)
    expect(check(n2, 5).decidedBy).toBe('at_once')
    cluster.advance(check(n1, 40).retryAfterMs)
    expect(check(n1, 40).allowed).toBe(true)
  })

  test('holds again when a check of several rules has given its tokens back', () => {
    const { cluster, key, check, awaitReport } = startWithLateReport(bucket(40), 37)
    awaitReport()
    expect(check(n1, 3).allowed).toBe(true)
    cluster.adjust(n1, 'undo', { key, cost: 3, ageMs: 0 })
    expect([3, 1].map((cost) => check(n1, cost).allowed)).toEqual([true, false])
  })

  test('is not given by a report alone', () => {
    const { cluster, check } = start([bucket(5)], perNode(1))
    check(n1, 4)
    cluster.advance(1_200)
    expect(check(n2)).toMatchObject({ decidedBy: 'at_once', remaining: 0 })
    cluster.advance(1_200)
    expect(check(n1).allowed).toBe(false)
  })

  test('does not hold for other limits', () => {
    const other = [quota(41)]
    const tiers = { individualLimits: [other], tierLimits: [other] }
    const { cluster, key, awaitReport } = startWithLateReport(quota(40), 37, tiers)
    awaitReport()
    expect(cluster.check(n1, { key, limits: other }).allowed).toBe(false)
  })

  test('ends when the key may have had another owner', () => {
    const { cluster, check, awaitReport } = startWithLateReport(quota(40), 37)
    awaitReport()
    cluster.node(n3).leave(cluster.nowMs)
    cluster.advance(6_000)
    expect(check(n1).allowed).toBe(false)
  })
})
