import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const FAST: LimitPolicy = { rate: { count: 1_000, periodMs: 1_000 }, burst: 1_000 }

/** 250 checks a second at a node that does not own the key, after `used` tokens were taken. */
function answersBy(limit: LimitPolicy, used = 0): Answer[] {
  const cluster = settledCluster({ rules: [{ name: 'demo', limits: [limit] }] })
  cluster.advance(1_000)
  const { owner } = cluster.check('n1' as NodeId, { key: 'hot', cost: used })
  const other = cluster.ids.find((id) => id !== owner) as NodeId
  return Array.from({ length: 50 }, () => {
    const answer = cluster.ask(other, { key: 'hot' })
    cluster.advance(4)
    return answer() as Answer
  })
}

const leasedOf = (answers: readonly Answer[]) =>
  answers.filter(({ decidedBy }) => decidedBy === 'lease')

describe('a busy key of a rule without the property leases', () => {
  test('gets leases, and answers show what is left of the limit', () => {
    const leased = leasedOf(answersBy(FAST))
    expect(leased.length).toBeGreaterThan(30)
    for (const { remaining } of leased) expect(remaining).toBeGreaterThan(950)
  })

  test('gets none while more than half of its burst is in use', () => {
    expect(leasedOf(answersBy(FAST, 900))).toEqual([])
  })

  test.each([
    ['refills slowly', { rate: { count: 100, periodMs: 1_000 }, burst: 100_000 }],
    ['has a small burst', { ...FAST, burst: 150 }],
    ['is a window', { ...FAST, algorithm: { type: 'fixed-window', opens: 'aligned' } } as const],
  ])('gets none if its limit %s', (_, limit) => {
    expect(leasedOf(answersBy(limit))).toEqual([])
  })
})

describe.each([undefined, true])('with leases: %s, a key has its tokens', (leases) => {
  /** What the key has left after 4 s with so many checks of cost 100 at a time, 7 each second. */
  function remainingAfter(atOnce: number): number {
    const limits = [{ ...FAST, burst: 10_000 }]
    const cluster = settledCluster({ rules: [{ name: 'demo', limits, ...(leases && { leases }) }] })
    cluster.advance(1_000)
    const key = cluster.keyOwnedBy(n1)
    for (let sent = 0; sent < 28; sent += atOnce) {
      for (let at = 0; at < atOnce; at++) cluster.ask(n2, { key, cost: 100 })
      cluster.advance(143 * atOnce)
    }
    return cluster.check(n1, { key, cost: 0 }).remaining
  }

  test('after few checks with a high cost', () => expect(remainingAfter(1)).toBe(10_000))
  test('after short bursts that use no lease', () =>
    expect(remainingAfter(7)).toBeGreaterThan(9_500))
})

test('a cached refusal ends with the lowered limit that has caused it', () => {
  const cluster = settledCluster()
  const key = cluster.keyOwnedBy(n1)
  const adapt = (percent: number) => {
    for (const id of cluster.ids) cluster.node(id).modifiers.adapt(new Map([['demo', { percent }]]))
  }
  adapt(10)
  const deciders = [1, 2, 3].map(() => cluster.check(n2, { key, cost: 10 }).decidedBy)
  expect(deciders).toEqual(['owner', 'owner', 'cache'])
  adapt(100)
  expect(cluster.check(n2, { key, cost: 10 }).allowed).toBe(true)
})
