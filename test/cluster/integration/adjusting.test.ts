import { describe, expect, test } from 'vitest'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { FIRST_HIT, limitBy, SLIDING } from '../../support/core/policies.ts'
import { UNDER_SHARE, type VirtualCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey } from '../owned-key.ts'

/**
 * Three nodes, and a key of the first that has just been used up. One token refills every 10 ms.
 */
function clusterWithUsedUpKey(options = {}): { cluster: VirtualCluster; key: string } {
  const { cluster, key } = clusterWithKey(options)
  expect(cluster.check(n2, { key, cost: 100 }).allowed).toBe(true)
  return { cluster, key }
}

describe('a refund', () => {
  test('can be requested at any node', () => {
    const { cluster, key } = clusterWithUsedUpKey()
    const answer = cluster.adjust(n2, 'refund', { key, cost: 40 })
    expect(answer).toMatchObject({ allowed: true, decidedBy: 'owner', owner: 'n1', node: 'n2' })
    expect(answer.remaining).toBeGreaterThanOrEqual(40)
    expect(cluster.check(n3, { key, cost: 40 }).allowed).toBe(true)
  })

  test('removes cached refusals on all nodes, within a gossip interval on those that only receive gossip', () => {
    const { cluster, key } = clusterWithUsedUpKey()
    const all = { key, cost: 100 }
    for (const id of [n2, n3]) expect(cluster.check(id, all).allowed).toBe(false)
    expect(cluster.check(n3, all)).toMatchObject({ allowed: false, decidedBy: 'cache' })
    cluster.adjust(n2, 'refund', all)
    expect(cluster.check(n2, { ...all, cost: 1 })).toMatchObject({
      allowed: true,
      decidedBy: 'owner',
    })
    cluster.adjust(n2, 'refund', all)
    cluster.advance(100)
    expect(cluster.check(n3, all)).toMatchObject({ allowed: true, decidedBy: 'owner' })
  })

  test('is known to the next decider when the owner has died', () => {
    const { cluster, key } = clusterWithUsedUpKey(UNDER_SHARE)
    cluster.adjust(n2, 'refund', { key, cost: 60 })
    cluster.kill(n1)
    const answer = cluster.check(n2, { key, cost: 0 })
    expect(answer.decidedBy).not.toBe('owner')
    // Two of three nodes share the remaining part of sixty tokens.
    expect(answer.remaining).toBeGreaterThanOrEqual(39)
    expect(answer.remaining).toBeLessThanOrEqual(43)
  })
})

describe.each(['refund', 'undo', 'reset'] as const)(
  'a refusal is not cached after a %s',
  (action) => {
    test.each([
      ['the same node', n2],
      ['another node', n3],
    ])('that %s requests while the refused check waits for its answer', (_node, id) => {
      const { cluster, key } = clusterWithUsedUpKey()
      const all = { key, cost: 100 }
      const refused = cluster.ask(n2, all)
      cluster.adjust(id, action, all)
      expect(refused()).toMatchObject({ allowed: false, decidedBy: 'owner' })
      expect(cluster.check(n2, all)).toMatchObject({ allowed: true, decidedBy: 'owner' })
    })
  },
)

test('a reset restores the full burst of the key on all nodes', () => {
  const { cluster, key } = clusterWithUsedUpKey()
  const answer = cluster.adjust(n3, 'reset', { key, cost: 0 })
  expect(answer).toMatchObject({ remaining: 100, resetMs: 0 })
  expect(cluster.check(n2, { key, cost: 100 }).allowed).toBe(true)
})

test('a penalty is owed, even above the burst', () => {
  const { cluster, key } = clusterWithUsedUpKey()
  cluster.adjust(n3, 'penalise', { key, cost: 300 })
  const refused = cluster.check(n2, { key })
  expect(refused).toMatchObject({ allowed: false, remaining: 0 })
  // Of 300 tokens, only the debt that drains while counts are kept is remembered: 18 slices of 125
  // ms, and the burst.
  expect(refused.retryAfterMs).toBeGreaterThan(2_200)
  expect(refused.retryAfterMs).toBeLessThanOrEqual(2_260)
})

test('a number that is not an integer changes nothing', () => {
  const { cluster, key } = clusterWithUsedUpKey()
  const request = { key, cost: -3 }
  expect(() => cluster.adjust(n2, 'refund', request)).toThrow('must be a whole number')
  expect(cluster.check(n2, { key, cost: 50 }).allowed).toBe(false)
})

describe('an undo', () => {
  /**
   * Takes 3 and then 2 tokens of a window, and gives back those of the given age through another
   * node. Then the 3 expire.
   */
  function remainingAfterUndo(cost: number, ageMs: number): number {
    const { cluster, key } = clusterWithKey({
      rules: [{ name: 'demo', limits: [limitBy(SLIDING, 10, 60_000)] }],
    })
    cluster.check(n2, { key, cost: 3 })
    cluster.advance(20_000)
    cluster.check(n2, { key, cost: 2 })
    cluster.adjust(n2, 'undo', { key, cost, ageMs })
    cluster.advance(43_000)
    return cluster.check(n3, { key, cost: 0 }).remaining
  }

  test('gives back tokens of the time when they were taken', () => {
    expect(remainingAfterUndo(2, 0)).toBe(10)
    expect(remainingAfterUndo(3, 20_000)).toBe(8)
  })

  test('of expired tokens does not affect those that were taken later', () => {
    expect(remainingAfterUndo(2, 90_000)).toBe(8)
  })
})

describe('an undo in a window that opens with the first hit', () => {
  const options = { rules: [{ name: 'demo', limits: [limitBy(FIRST_HIT, 6, 3_600_000)] }] }

  /** Takes a token, and returns when it was requested. */
  function take(cluster: VirtualCluster, key: string): number {
    const requestedMs = cluster.nowMs
    expect(cluster.check(n2, { key }).allowed).toBe(true)
    return requestedMs
  }

  test('returns the token that has opened the window, whichever node was asked', () => {
    const { cluster, key } = clusterWithKey({
      ...options,
      network: { delay: { minMs: 20, maxMs: 20 } },
    })
    const requestedMs = take(cluster, key)
    cluster.advance(50)
    const ageMs = cluster.nowMs - requestedMs
    expect(cluster.adjust(n2, 'undo', { key, ageMs }).remaining).toBe(6)
  })

  test('returns it after the owner has died', () => {
    const { cluster, key } = clusterWithKey(options)
    const requestedMs = take(cluster, key)
    cluster.advance(1_000)
    cluster.kill(n1)
    cluster.advance(5_000)
    const ageMs = cluster.nowMs - requestedMs
    expect(cluster.adjust(n2, 'undo', { key, ageMs }).remaining).toBe(6)
    expect(cluster.check(n3, { key, cost: 0 }).remaining).toBe(6)
  })

  test('returns nothing for a token of the previous window', () => {
    const short = limitBy(FIRST_HIT, 6, 4_000)
    const { cluster, key } = clusterWithKey({ rules: [{ name: 'demo', limits: [short] }] })
    take(cluster, key)
    cluster.advance(3_950)
    const requestedMs = take(cluster, key)
    cluster.advance(60)
    take(cluster, key)
    const ageMs = cluster.nowMs - requestedMs
    expect(cluster.adjust(n2, 'undo', { key, ageMs }).remaining).toBe(5)
  })
})
