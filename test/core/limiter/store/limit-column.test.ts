import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import { historyOf } from '../../../../src/core/limiter/algorithms/history.ts'
import { createLimit } from '../../../../src/core/limiter/limit.ts'
import type { Algorithm, LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { ActorTable, SELF } from '../../../../src/core/limiter/store/actor-table.ts'
import { KeyMemory } from '../../../../src/core/limiter/store/key-memory.ts'
import { KeyStore } from '../../../../src/core/limiter/store/key-store.ts'
import { unknownLimit } from '../../../../src/core/limiter/tables/shared-table.ts'
import { calendarNamed } from '../../../../src/rules/values/calendar.ts'
import { NOW_MS } from '../../../support/core/limiters.ts'

const GOSSIP_MS = 500
const calendar = calendarNamed('month UTC')
if (calendar === undefined) throw new Error('this machine has no time zones')

/** A shared table for limits with the slices of these, and three keys without known limits. */
function createTable(policies: readonly LimitPolicy[]) {
  const limits = policies.map((policy) => unknownLimit(policy, GOSSIP_MS))
  const actors = new ActorTable({ node: 'n1' as NodeId, incarnation: 1 })
  const options = { keysMax: 3, gossipIntervalMs: GOSSIP_MS, earlyFlushBurstShare: 0.1 }
  const table = new KeyStore(new KeyMemory('rule^', limits, actors, options, true), limits)
  const keys = [1, 2, 3].map((hash) => table.ensureKey(hash, hash, SELF, NOW_MS))
  return { table, keys: keys as [number, number, number] }
}

const limitsOf = (policies: readonly LimitPolicy[]) =>
  policies.map((policy) => createLimit(policy, GOSSIP_MS, true))

const algorithms = fc.constantFrom<Algorithm | undefined>(
  undefined,
  { type: 'leaky-bucket' },
  { type: 'sliding-window' },
  { type: 'concurrency' },
  { type: 'fixed-window', opens: 'aligned' },
  { type: 'fixed-window', opens: 'first-hit' },
  { type: 'calendar-window', calendar },
)
const policies = fc
  .record({
    count: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    periodMs: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    burst: fc.integer({ min: 1, max: COUNT_MAX }),
    algorithm: algorithms,
  })
  .map(({ count, periodMs, burst, algorithm }): LimitPolicy => {
    // The count of a calendar is always its burst.
    const rate = { count: algorithm?.type === 'calendar-window' ? burst : count, periodMs }
    return algorithm === undefined ? { rate, burst } : { rate, burst, algorithm }
  })

test('a row contains the limits of its key exactly', async () => {
  await fc.assert(
    fc.property(fc.array(policies, { minLength: 1, maxLength: 3 }), (set) => {
      const { table, keys } = createTable(set)
      const limits = limitsOf(set)
      table.withLimits(limits).assignKey(keys[1])
      expect(table.ofKey(keys[1]).limits).toEqual(limits)
      expect([table.ofKey(keys[0]), table.ofKey(keys[2])]).toEqual([table, table])
      for (const key of keys) expect(table.level(key, set.length - 1, NOW_MS)).toBe(0)
      table.removeKey(keys[1], NOW_MS)
      expect(table.ofKey(table.ensureKey(4, 4, SELF, NOW_MS))).toBe(table)
    }),
  )
})

test('limits that differ in any number are different', () => {
  const policy = { rate: { count: 100, periodMs: 60_000 }, burst: 100 }
  const others: readonly LimitPolicy[] = [
    { ...policy, burst: 101 },
    { ...policy, rate: { count: 100 + 2 ** 32, periodMs: 60_000 } },
    { ...policy, rate: { count: 100, periodMs: 60_000 + 2 ** 32 } },
    { ...policy, algorithm: { type: 'leaky-bucket' } },
  ]
  const { table, keys } = createTable([policy])
  const [key] = keys
  const store = table.withLimits(limitsOf([policy]))
  expect(store.hasLimitsOf(key)).toBe(false)
  store.assignKey(key)
  expect(store.ofKey(key)).toBe(store)
  expect(table.withLimits(limitsOf([policy])).hasLimitsOf(key)).toBe(true)
  for (const other of others) {
    expect(table.withLimits(limitsOf([other])).hasLimitsOf(key)).toBe(false)
  }
  table.assignKey(key)
  expect(store.hasLimitsOf(key)).toBe(false)
  expect(store.ofKey(key).hasUnknownLimits).toBe(true)
})

test('a history is that of the table, whichever rate has caused it', () => {
  const policy = { rate: { count: 10, periodMs: 1_000 }, burst: 10 }
  const daily = (count: number): LimitPolicy => {
    return {
      rate: { count, periodMs: 86_400_000 },
      burst: count,
      algorithm: { type: 'sliding-window' },
    }
  }
  const { table, keys } = createTable([policy, daily(1)])
  const [key] = keys
  const history = historyOf(unknownLimit(daily(240), GOSSIP_MS))
  table.withLimits([...limitsOf([policy]), history]).assignKey(key)
  expect(table.ofKey(key).hasLimitsOf(key)).toBe(true)
})
