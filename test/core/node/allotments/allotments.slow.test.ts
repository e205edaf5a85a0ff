import { describe, expect, test } from 'vitest'
import { ALLOTMENT_IDLE_MS, ALLOTMENT_MS } from '../../../../cluster/regions/resource-limits.ts'
import { SLOTS_RULE } from '../../../../src/core/limiter/modifiers/slot-record.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { n1, n2, n3, n4 } from '../../../support/core/nodes.ts'
import type { VirtualCluster } from '../../../support/core/virtual-cluster.ts'
import { allowedOf, DELAY_MS, described, keyOfFirst, regionalCluster } from './regional-cluster.ts'

const DAY_MS = 86_400_000
const SLOW: LimitPolicy = { rate: { count: 100, periodMs: DAY_MS }, burst: 100 }
const DAILY: LimitPolicy = { ...SLOW, algorithm: { type: 'fixed-window', opens: 'aligned' } }

function leased(limit: LimitPolicy): Rule {
  return { name: 'demo', limits: [limit], regions: 'lease', onPartition: 'share' }
}

/** The far region has checked the key once, and holds an allotment. */
function withAllotment(limit = SLOW) {
  const cluster = regionalCluster(leased(limit))
  const key = keyOfFirst(cluster)
  const first = cluster.check(n4, { key })
  cluster.advance(2 * DELAY_MS)
  return { cluster, key, first }
}

describe('a region with an allotment of a key', () => {
  test('waits for the owner only with its first check', () => {
    const { cluster, key, first } = withAllotment()
    expect(first).toMatchObject({ allowed: true, decidedBy: 'owner', consistency: 'exact' })
    for (const id of [n3, n4]) {
      const askedMs = cluster.nowMs
      const answer = cluster.check(id, { key })
      expect(answer).toMatchObject({ allowed: true, decidedBy: 'region', overshootBound: 0 })
      expect(cluster.nowMs - askedMs).toBeLessThan(5)
    }
    expect(cluster.check(n4, { key }).remaining).toBe(96)
  })

  test('keeps it without checks for half a minute, and then returns it', () => {
    const { cluster, key } = withAllotment()
    cluster.advance(ALLOTMENT_IDLE_MS - 1_000)
    expect(cluster.check(n4, { key }).decidedBy).toBe('region')
    cluster.advance(ALLOTMENT_IDLE_MS + 2 * ALLOTMENT_MS)
    expect(cluster.node(n3).allotments.heldCount).toBe(0)
    expect(cluster.node(n1).allotments.ledger.keyCount).toBe(0)
    expect(allowedOf(cluster, n2, key, 110)).toBe(98)
  })

  test.each([
    // The owner assumes that allotments have refilled a little more than they have.
    ['bucket', SLOW, 99],
    ['window', DAILY, 100],
  ])(
    'shares a %s with another region: together they admit all of it, and no more',
    (_, limit, least) => {
      const { cluster, key } = withAllotment(limit)
      let allowed = 1
      for (let round = 0; round < 15; round++) {
        allowed += allowedOf(cluster, n4, key, 8) + allowedOf(cluster, n2, key, 8)
        cluster.advance(500)
      }
      expect([least, 100]).toContain(allowed)
    },
  )

  test('returns what is left of a window to the region that needs it', () => {
    const { cluster, key } = withAllotment(DAILY)
    let allowed = 1
    for (let round = 0; round < 10; round++) {
      allowed += allowedOf(cluster, n2, key, 30)
      cluster.advance(1_000)
    }
    expect(allowed).toBe(100)
  })
})

describe('an allotment', () => {
  test('sends a check that costs more than its allotment to the owner', () => {
    const { cluster, key } = withAllotment({ rate: { count: 10, periodMs: 1_000 }, burst: 1_000 })
    expect(cluster.check(n4, { key, cost: 600 }).decidedBy).toBe('owner')
    cluster.advance(3_000)
    expect(cluster.check(n4, { key, cost: 600 }).allowed).toBe(true)
  })

  test('stops within a renewal after a penalty, and continues after a reset', () => {
    const { cluster, key } = withAllotment()
    cluster.adjust(n2, 'penalise', { key, cost: 150 })
    cluster.advance(1_200)
    expect(allowedOf(cluster, n4, key, 5)).toBe(0)
    cluster.adjust(n2, 'reset', { key })
    expect(allowedOf(cluster, n4, key, 5)).toBe(5)
  })

  test.each(['the holder', 'the owner'])('knows what was used after %s is killed', (role) => {
    const { cluster, key } = withAllotment(DAILY)
    expect(allowedOf(cluster, n4, key, 29)).toBe(29)
    cluster.advance(1_000)
    cluster.kill(role === 'the holder' ? n3 : n1)
    cluster.advance(2_000)
    let allowed = 30
    for (let round = 0; round < 12; round++) {
      allowed += allowedOf(cluster, n4, key, 10)
      cluster.advance(1_000)
    }
    expect(allowed).toBe(100)
  })

  test('states a larger bound while a member is unreachable', () => {
    const { cluster, key } = withAllotment({ rate: { count: 100, periodMs: 1_000 }, burst: 100 })
    cluster.stop(n2)
    cluster.advance(2_500)
    const answer = cluster.check(n4, { key })
    expect(answer).toMatchObject({ decidedBy: 'region', consistency: 'partitioned' })
    // (1 - 1/4)(B + R·2 s) + R·0.75 s for the split, and B + R·6 s for the allotments.
    expect(answer.overshootBound).toBe(300 + 700)
  })
})

const FAST: LimitPolicy = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }

/** Checks the key in the far region at twice the rate of `FAST`. Returns how many are allowed. */
function flood(cluster: VirtualCluster, key: string, forMs: number): number {
  const answers = Array.from({ length: forMs / 5 }, () => {
    const answer = cluster.ask(n3, { key })
    cluster.advance(5)
    return answer
  })
  return answers.filter((answer) => answer()?.allowed).length
}

describe('the owner takes the allotments back', () => {
  test.each([
    ['a fast bucket', FAST],
    ['a slow bucket', SLOW],
    ['a window', DAILY],
  ])('of %s for a cost that none of them can have', (_, limit) => {
    const { cluster, key } = withAllotment(limit)
    cluster.check(n2, { key })
    cluster.advance(4_000)
    const refusal = cluster.check(n4, { key, cost: 80 })
    expect(refusal.allowed).toBe(false)
    expect(refusal.resetMs).toBeGreaterThanOrEqual(refusal.retryAfterMs)
    cluster.advance(refusal.retryAfterMs)
    expect(cluster.check(n4, { key, cost: 80 }).allowed).toBe(true)
  })

  test('for checks that wait for a slot, and issues none until the slots have passed', () => {
    const cluster = regionalCluster(leased(FAST), {}, [SLOTS_RULE])
    const key = keyOfFirst(cluster)
    flood(cluster, key, 2_000)
    const reserve = () => cluster.check(n1, { key, cost: 50, maxWaitMs: 30_000 })
    expect(reserve().allowed).toBe(false)
    cluster.advance(2_000)
    const waitsMs = Array.from({ length: 22 }, () => reserve().delayMs ?? 0)
    expect(waitsMs.at(-1)).toBeGreaterThanOrEqual(10_000)
    expect(flood(cluster, key, 9_900)).toBe(0)
    expect(flood(cluster, key, 5_000)).toBeGreaterThan(350)
  })

  test('partly until a penalty is paid', () => {
    const { cluster, key } = withAllotment(FAST)
    flood(cluster, key, 5_000)
    cluster.adjust(n1, 'penalise', { key, cost: 180 })
    expect(flood(cluster, key, 10_000)).toBeLessThan(900)
    expect(flood(cluster, key, 5_000)).toBeGreaterThan(485)
  })
})

describe('one owner decides for all regions', () => {
  test.each([
    ['a member has no region', SLOW, { n2: described({ capacity: 1 }) }],
    ['the burst is below 10', { ...SLOW, burst: 9 }, {}],
    ['the window slides', { ...SLOW, algorithm: { type: 'sliding-window' } } as const, {}],
  ])('if %s', (_, limit, replaced) => {
    const cluster = regionalCluster(leased(limit), replaced)
    const key = keyOfFirst(cluster)
    const deciders = Array.from({ length: 5 }, () => cluster.check(n4, { key }).decidedBy)
    expect(new Set(deciders)).toEqual(new Set(['owner']))
    expect(cluster.node(n3).allotments.heldCount).toBe(0)
  })

  test('exactly, although a round trip takes twice the forward timeout', () => {
    const cluster = regionalCluster({ name: 'demo', limits: [SLOW] })
    const key = keyOfFirst(cluster)
    cluster.network.setDelay(n4, n1, { minMs: 150, maxMs: 150 })
    cluster.network.setDelay(n1, n4, { minMs: 150, maxMs: 150 })
    const answers = Array.from({ length: 100 }, () => cluster.check(n4, { key }))
    expect(new Set(answers.map(({ consistency }) => consistency))).toEqual(new Set(['exact']))
  })
})
