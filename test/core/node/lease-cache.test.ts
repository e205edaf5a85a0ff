import { describe, expect, test } from 'vitest'
import { LEASE_MS } from '../../../cluster/wire/resource-limits.ts'
import { LEASE_REQUEST_INTERVAL_MS, LeaseCache } from '../../../src/core/node/leases/lease-cache.ts'

const OWNER = 'n1'
const KEY = ['rule', 1, 2] as const
const ISSUED = { limit: 0, fullAtMs: 5_000, owner: OWNER }

/**
 * A cache whose clients have requested `demand` tokens of the key within `LEASE_MS` before `atMs`.
 */
function cacheWithDemand(demand: number, atMs: number): LeaseCache {
  const leases = new LeaseCache(16)
  for (let check = 0; check < demand; check++) {
    leases.spend(...KEY, 1, OWNER, atMs - LEASE_MS + (check * LEASE_MS) / demand)
  }
  return leases
}

function issue(leases: LeaseCache, tokens: number, askedMs: number, nowMs = askedMs): void {
  leases.add(...KEY, { tokens, forMs: LEASE_MS, ...ISSUED }, askedMs, nowMs)
}

/** A cache that has requested a lease at 1,000 ms, and has got these tokens at once. */
function cacheWithLease(tokens: number): LeaseCache {
  const leases = cacheWithDemand(40, 1_000)
  leases.tokensToRequest(...KEY, 1_000)
  issue(leases, tokens, 1_000)
  return leases
}

describe('LeaseCache', () => {
  test('requests as many tokens as clients have requested during the last lease period', () => {
    expect(cacheWithDemand(40, 1_000).tokensToRequest(...KEY, 1_000)).toBe(40)
    expect(cacheWithDemand(4, 1_000).tokensToRequest(...KEY, 1_000)).toBeUndefined()
  })

  test.for([
    { before: [90], costs: [1, 1, 1, 1, 1], tokens: 5 },
    { before: [], costs: [1, 1, 90, 1, 1], tokens: 5 },
    { before: [90], costs: [1, 1, 1, 1, 90], tokens: 5 },
    { before: [], costs: [10, 10, 10, 10, 10], tokens: 41 },
  ])('requests nothing for the costliest check: $before, then $costs', (one) => {
    const leases = new LeaseCache(16)
    for (const cost of one.before) leases.spend(...KEY, cost, OWNER, 1_000 - LEASE_MS)
    for (const cost of one.costs) leases.spend(...KEY, cost, OWNER, 1_000)
    expect(leases.tokensToRequest(...KEY, 1_000)).toBe(one.tokens)
  })

  test('spends the lease token by token and returns the remaining tokens', () => {
    const leases = cacheWithDemand(40, 1_000)
    expect(leases.tokensToRequest(...KEY, 1_000)).toBe(40)
    issue(leases, 40, 1_000)
    expect(leases.spend(...KEY, 3, OWNER, 1_002)).toEqual({
      limit: 0,
      remaining: 37,
      fullAtMs: 5_000,
    })
    expect(leases.spend(...KEY, 38, OWNER, 1_003)).toBeUndefined()
    expect(leases.spend(...KEY, 37, OWNER, 1_003)).toMatchObject({ remaining: 0 })
    expect(leases.spend(...KEY, 1, OWNER, 1_004)).toBeUndefined()
  })

  test('expires a lease `LEASE_MS` after its request, even if it arrives late', () => {
    const leases = cacheWithDemand(40, 1_000)
    leases.tokensToRequest(...KEY, 1_000)
    issue(leases, 100, 1_000, 1_020)
    expect(leases.spend(...KEY, 1, OWNER, 1_050)).toBeDefined()
    leases.tokensToRequest(...KEY, 1_000 + LEASE_MS - 1)
    expect(leases.spend(...KEY, 1, OWNER, 1_000 + LEASE_MS - 1)).toBeDefined()
    expect(leases.spend(...KEY, 1, OWNER, 1_000 + LEASE_MS)).toBeUndefined()
    const late = cacheWithDemand(40, 1_000)
    issue(late, 40, 1_000, 1_000 + LEASE_MS)
    expect(late.spend(...KEY, 1, OWNER, 1_000 + LEASE_MS)).toBeUndefined()
  })

  test('requests the next lease before the current one is used up, but not with each check', () => {
    const leases = cacheWithLease(40)
    for (let spent = 0; spent < 31; spent++) {
      expect(leases.spend(...KEY, 1, OWNER, 1_020)).toBeDefined()
    }
    expect(leases.spend(...KEY, 1, OWNER, 1_020)).toBeUndefined()
    expect(leases.tokensToRequest(...KEY, 1_020)).toBeGreaterThan(30)
    expect(leases.spend(...KEY, 1, OWNER, 1_020 + LEASE_REQUEST_INTERVAL_MS)).toBeDefined()
  })

  test('does not request another lease while a request is pending', () => {
    const leases = cacheWithDemand(40, 1_000)
    expect(leases.tokensToRequest(...KEY, 1_000)).toBe(40)
    leases.spend(...KEY, 10, OWNER, 1_000 + 2 * LEASE_REQUEST_INTERVAL_MS)
    expect(leases.tokensToRequest(...KEY, 1_000 + 2 * LEASE_REQUEST_INTERVAL_MS)).toBeUndefined()
    leases.spend(...KEY, 1, OWNER, 1_000 + LEASE_MS)
    expect(leases.tokensToRequest(...KEY, 1_000 + LEASE_MS)).toBeDefined()
  })

  test('uses two leases for a check that costs more than one of them has left', () => {
    const leases = cacheWithLease(10)
    issue(leases, 10, 1_000)
    expect(leases.spend(...KEY, 20, OWNER, 1_001)).toMatchObject({ remaining: 0 })
  })

  test('spends the lease that expires first before the next one', () => {
    const leases = cacheWithLease(10)
    issue(leases, 30, 1_040)
    leases.tokensToRequest(...KEY, 1_040)
    expect(leases.spend(...KEY, 10, OWNER, 1_041)).toMatchObject({ remaining: 30 })
    leases.tokensToRequest(...KEY, 1_120)
    expect(leases.spend(...KEY, 1, OWNER, 1_120)).toMatchObject({ remaining: 29 })
    expect(leases.spend(...KEY, 1, OWNER, 1_040 + LEASE_MS)).toBeUndefined()
  })
})

describe('LeaseCache drops a lease before it expires', () => {
  test('if the key has a new owner, the rules change, or the clock goes back', () => {
    const cacheInUse = () => {
      const leases = cacheWithLease(40)
      expect(leases.spend(...KEY, 1, OWNER, 1_001)).toBeDefined()
      return leases
    }
    const moved = cacheInUse()
    expect(moved.spend(...KEY, 1, 'n3', 1_002)).toBeUndefined()
    expect(moved.spend(...KEY, 1, OWNER, 1_003)).toBeUndefined()
    const changed = cacheInUse()
    changed.clear()
    expect(changed.spend(...KEY, 1, OWNER, 1_002)).toBeUndefined()
    const setBack = cacheInUse()
    expect(setBack.spend(...KEY, 1, OWNER, 1_000)).toBeUndefined()
    expect(setBack.spend(...KEY, 1, OWNER, 1_002)).toBeUndefined()
  })

  test('for another key in the same slot only if the leased key is no longer hot', () => {
    const leases = cacheWithLease(40)
    expect(leases.spend('rule', 9, 2 + 16, 1, OWNER, 1_001)).toBeUndefined()
    expect(leases.spend(...KEY, 1, OWNER, 1_001)).toBeDefined()
    expect(leases.spend('rule', 9, 2 + 16, 1, OWNER, 2_000)).toBeUndefined()
    expect(leases.spend(...KEY, 1, OWNER, 2_001)).toBeUndefined()
  })
})
