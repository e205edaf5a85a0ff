import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import { ACTING, NO_ROW } from '../../../../src/core/limiter/store/key-table.ts'
import { limiterOf, NOW_MS } from '../../../support/core/limiters.ts'
import { BUCKET, BUCKET_AND_WINDOWS, limitBy, ruleOf } from '../../../support/core/policies.ts'
import { stateFor, take } from '../own-limits.ts'

// The numbered statements above `changeLimitsOfKey`.

const HOUR_MS = 3_600_000
const RUNS = { seed: 1, numRuns: 50 }

const anyLimit = fc
  .tuple(
    fc.constantFrom(...BUCKET_AND_WINDOWS),
    fc.integer({ min: 10, max: 100 }),
    fc.constantFrom(HOUR_MS, 24 * HOUR_MS),
  )
  .map((values) => limitBy(...values))

function replicatedCounts(limiter: Limiter) {
  const all = limiter.tables.map(({ rule }) => ({ rule: rule.name, bits: ALL_BUCKETS }))
  return limiter.nextRepairBatch(all, limiter.startRepair(all), 1_000, NOW_MS).counts
}

test('one table decides the key, the counts stay, and each limit contains the use', async () => {
  const changes = fc.property(anyLimit, fc.array(anyLimit, { maxLength: 4 }), (first, later) => {
    const limiter = limiterOf([ruleOf(first)])
    take(limiter, undefined, first.burst)
    const counts = replicatedCounts(limiter)
    for (const limit of later) {
      const state = stateFor(limiter, [limit])
      const key = state.hash('key')
      const { table } = state.claim(key, NOW_MS)
      const deciding = limiter.tables.filter(({ store }) => {
        const row = store.table.find(key.hi, key.lo)
        return row !== NO_ROW && store.table.hasFlag(row, ACTING)
      })
      expect(deciding.map(({ store }) => store.table === table)).toEqual([true])
      expect(replicatedCounts(limiter)).toEqual(counts)
      const used = limit.algorithm === BUCKET ? Math.min(first.burst, limit.burst) : first.burst
      expect(state.useOf(key, NOW_MS)).toEqual([used])
    }
  })
  await fc.assert(changes, RUNS)
})

test('a debt goes beyond the new burst', () => {
  const limiter = limiterOf([ruleOf(limitBy(BUCKET, 10, HOUR_MS))])
  const key = stateFor(limiter).hash('key')
  stateFor(limiter).adjust('penalise', key, 22, NOW_MS)
  const state = stateFor(limiter, [limitBy(BUCKET, 5, HOUR_MS)])
  state.claim(key, NOW_MS)
  expect(state.useOf(key, NOW_MS)).toEqual([17])
})

test('a debt drains at the former rate until the first check under slower limits', () => {
  const limiter = limiterOf([ruleOf(limitBy(BUCKET, 10, HOUR_MS))])
  const key = stateFor(limiter).hash('key')
  stateFor(limiter).adjust('penalise', key, 18, NOW_MS)
  const slower = stateFor(limiter, [limitBy(BUCKET, 6, 24 * HOUR_MS)])
  const waitOf = (hours: number) => ({ retryAfterMs: hours * HOUR_MS })
  // Half an hour pays 5 of the 8 tokens. Each of the other 3 takes 4 hours.
  expect(slower.decide(key, 0, NOW_MS + HOUR_MS / 2)).toMatchObject(waitOf(12))
  expect(slower.decide(key, 0, NOW_MS + HOUR_MS)).toMatchObject(waitOf(11.5))
})

test('a limit that the key had before keeps its exact level', async () => {
  const changes = fc.property(anyLimit, anyLimit, fc.nat(HOUR_MS / 2), (kept, added, pauseMs) => {
    const limiter = limiterOf([ruleOf(kept)])
    const [before, after] = [stateFor(limiter), stateFor(limiter, [added, kept])]
    const [key, nowMs] = [before.hash('key'), NOW_MS + pauseMs]
    take(limiter, undefined, 7)
    take(limiter, undefined, 3, nowMs)
    const [level] = before.exactUseOf(key, nowMs)
    after.claim(key, nowMs)
    expect(after.exactUseOf(key, nowMs)[1]).toBe(level)
  })
  await fc.assert(changes, RUNS)
})

test('use under a third of the limit counts three times under the new limits', async () => {
  const changes = fc.property(anyLimit, anyLimit, (first, next) => {
    const limiter = limiterOf([ruleOf(first)])
    const [before, after] = [stateFor(limiter), stateFor(limiter, [next])]
    const key = before.hash('key')
    before.decide(key, 2, NOW_MS, { type: 'share', share: { reached: 1, members: 3 } })
    after.claim(key, NOW_MS)
    expect(after.useOf(key, NOW_MS)).toEqual([6])
  })
  await fc.assert(changes, RUNS)
})
