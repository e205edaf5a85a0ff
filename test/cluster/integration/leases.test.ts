import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

// Leases in a cluster: which node issues them, which node uses them, and when there are none.

function hotRule(count = 1_000, leases = true): Rule {
  return { name: 'demo', limits: [{ rate: { count, periodMs: 1_000 }, burst: count }], leases }
}

function start(rule: Rule) {
  const cluster = settledCluster({ rules: [rule] })
  cluster.advance(2_000)
  const key = cluster.keyOwnedBy(n1)
  /** A check at n2 every 2 ms, and how they were decided. */
  const sendChecks = (checks: number) => {
    const decided: string[] = []
    for (let count = 0; count < checks; count++) {
      const answer = cluster.ask(n2, { key })
      cluster.pump()
      decided.push(answer()?.decidedBy ?? 'owner')
      cluster.advance(2)
    }
    return decided
  }
  return { cluster, key, sendChecks }
}

const shareOf = (decided: readonly string[], by: string) =>
  decided.filter((entry) => entry === by).length / decided.length

describe('a hot key', () => {
  test('that the owner refuses is answered from the lease until it is used up', () => {
    const { cluster, key } = start(hotRule())
    const request = { key }
    for (let count = 0; count < 300; count++) {
      cluster.check(n2, request)
      cluster.advance(2)
    }
    cluster.adjust(n1, 'penalise', { ...request, cost: 1_500 })
    const answers = Array.from({ length: 60 }, () => {
      const answer = cluster.check(n2, request)
      cluster.advance(1)
      return answer
    })
    const leased = answers.filter(({ decidedBy }) => decidedBy === 'lease')
    expect(leased.at(-1)).toMatchObject({ allowed: true, remaining: 0 })
  })

  test('is answered from leases, and its answers say so', () => {
    const { cluster, key, sendChecks } = start(hotRule())
    sendChecks(100)
    const decided = sendChecks(400)
    expect(shareOf(decided, 'lease')).toBeGreaterThan(0.9)
    const request = { key }
    const answers = Array.from({ length: 5 }, () => cluster.check(n2, request))
    const leased = answers.find(({ decidedBy }) => decidedBy === 'lease')
    expect(leased).toMatchObject({
      allowed: true,
      reason: 'under_limit',
      consistency: 'exact',
      overshootBound: 0,
      owner: 'n1',
      node: 'n2',
    })
    expect(leased?.remaining).toBeLessThan(60)
  })

  test('of a rule without leases is forwarded for each check', () => {
    const { sendChecks } = start(hotRule(1_000, false))
    expect(shareOf(sendChecks(300), 'lease')).toBe(0)
  })

  test('is inspected and adjusted at its owner, whatever is leased', () => {
    const { cluster, key, sendChecks } = start(hotRule())
    sendChecks(200)
    const peek = cluster.check(n2, { key, cost: 0 })
    expect(peek).toMatchObject({ decidedBy: 'owner' })
    const after = cluster.adjust(n2, 'penalise', { key, cost: 500 })
    expect(after.decidedBy).toBe('owner')
    expect(after.remaining).toBeLessThan(peek.remaining - 400)
  })

  test('that is almost used up is not leased', () => {
    const { sendChecks } = start(hotRule(10))
    expect(shareOf(sendChecks(200), 'lease')).toBe(0)
  })

  test('is not leased before a death is confirmed, nor right after a change of the ring', () => {
    const { cluster, sendChecks } = start(hotRule())
    expect(shareOf(sendChecks(200), 'lease')).toBeGreaterThan(0.7)
    cluster.kill('n3' as NodeId)
    cluster.advance(150)
    expect(shareOf(sendChecks(50), 'lease')).toBe(0)
  })

  test('has no leases after a change of the rules until its owner issues new ones', () => {
    const { cluster, key, sendChecks } = start(hotRule())
    sendChecks(200)
    const request = { key }
    cluster.node(n2).changeRules([hotRule()], cluster.nowMs)
    expect(cluster.check(n2, request).decidedBy).toBe('owner')
    sendChecks(100)
    expect(shareOf(sendChecks(200), 'lease')).toBeGreaterThan(0.8)
    for (const id of cluster.ids)
      cluster.node(id).changeRules([hotRule(1_000, false)], cluster.nowMs)
    expect(shareOf(sendChecks(200), 'lease')).toBe(0)
  })
})
