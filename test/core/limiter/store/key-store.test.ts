import { describe, expect, it } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { createLimit, type Limit } from '../../../../src/core/limiter/limit.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import { ACTORS_MAX, ActorTable, SELF } from '../../../../src/core/limiter/store/actor-table.ts'
import { EVICTION_SCAN_ROWS, KeyMemory } from '../../../../src/core/limiter/store/key-memory.ts'
import { KeyStore } from '../../../../src/core/limiter/store/key-store.ts'
import { ACTING, DIRTY, HEAD, NO_ROW } from '../../../../src/core/limiter/store/key-table.ts'
import type { RuleState } from '../../../../src/core/limiter/tables/rule-state.ts'
import {
  limiterOf,
  limitOf,
  liveCounts,
  NOW_MS,
  rowOf,
  stateOf,
  takeAll,
} from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

/** 100 tokens, refilled in 10 s. */
const POLICY = policyOf(10, 1_000, 100)

function limiterWithRows(keysMax: number): { limiter: Limiter; state: RuleState } {
  const limiter = limiterOf([ruleOf(POLICY)], 'n1', { keysMax })
  return { limiter, state: stateOf(limiter) }
}

function take(state: RuleState, key: string, tokens: number, nowMs = NOW_MS): string {
  const decision = state.decide(state.hash(key), tokens, nowMs)
  return decision.type === 'allowed' ? 'allowed' : decision.reason
}

function hasKey(state: RuleState, key: string): boolean {
  const { hi, lo } = state.hash(key)
  return state.store.table.find(hi, lo) !== NO_ROW
}

/** One token of a key, admitted now by another node. */
function countsFrom(limiter: Limiter, node: string, incarnation: number, nowMs: number): Counts {
  const limit = limitOf(limiter)
  const { hi, lo } = stateOf(limiter).hash('key')
  const slicing = { sliceMs: [limit.sliceMs], base: [sliceAt(limit, nowMs)] }
  return {
    actors: [{ node: node as NodeId, incarnation }],
    blocks: [{ rule: 'rule', ...slicing, entries: [hi, lo, 0, 0, 1, 1] }],
  }
}

describe('a full key table', () => {
  it('never evicts a key that is being refused', () => {
    const { state } = limiterWithRows(32)
    const refused = Array.from({ length: 10 }, (_, index) => `refused-${index}`)
    for (const key of refused) take(state, key, 100)
    for (let other = 0; other < 2_000; other++) take(state, `other-${other}`, 1)
    expect(refused.filter((key) => take(state, key, 1) === 'allowed')).toEqual([])
  })

  it('evicts an idle key before one that is in use', () => {
    const { state } = limiterWithRows(8)
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f', 'g']) take(state, key, 60)
    take(state, 'idle', 1)
    // 200 ms refill two tokens, so only one key has none in use.
    take(state, 'new', 1, NOW_MS + 200)
    expect(hasKey(state, 'idle')).toBe(false)
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'new'])
      expect(hasKey(state, key)).toBe(true)
    expect(state.store.evicted).toBe(0)
  })

  it('evicts the least used key if none is idle, and counts it', () => {
    const { state } = limiterWithRows(4)
    for (const [key, used] of Object.entries({ a: 60, b: 20, c: 70, d: 90 })) take(state, key, used)
    expect(take(state, 'new', 1)).toBe('allowed')
    expect(['a', 'b', 'c', 'd'].filter((key) => !hasKey(state, key))).toEqual(['b'])
    expect(state.store.evicted).toBe(1)
  })

  it('reports an overload if every key is being refused, and recovers', () => {
    const { state } = limiterWithRows(16)
    for (let key = 0; key < 16; key++) take(state, `refused-${key}`, 100)
    expect(state.decide(state.hash('new'), 1, NOW_MS)).toMatchObject({
      type: 'refused',
      reason: 'overloaded',
    })
    const retryAtMs = NOW_MS + 1_000
    expect(take(state, 'new', 1, retryAtMs)).toBe('allowed')
  })

  it('finds a key to evict anywhere in the table, within a few tries', () => {
    const rows = 4 * EVICTION_SCAN_ROWS
    const { state } = limiterWithRows(rows)
    for (let key = 0; key < rows - 1; key++) take(state, `refused-${key}`, 100)
    take(state, 'idle', 1)
    let tries = 1
    while (take(state, 'new', 1) !== 'allowed') tries += 1
    expect(tries).toBeLessThanOrEqual(rows / EVICTION_SCAN_ROWS)
  })

  it('stays within its rows under a flood of new keys, and continues to decide', () => {
    const { state } = limiterWithRows(64)
    const { table } = state.store
    for (let flood = 0; flood < 20_000; flood++) {
      expect(take(state, `flood-${flood}`, 1, NOW_MS + flood)).toBe('allowed')
    }
    expect(table.keyCount).toBeLessThanOrEqual(64)
    expect(table.highWaterRow).toBeLessThanOrEqual(64)
  })

  it('decides by its bucket if there is no row left for the counts', () => {
    const { limiter } = limiterWithRows(1)
    limiter.merge(countsFrom(limiter, 'n2', 1, NOW_MS), 'n2' as NodeId, NOW_MS)
    const allowed = takeAll(limiter)
    expect(allowed).toBeGreaterThan(97)
    expect(allowed).toBeLessThanOrEqual(99)
  })
})

describe('the queue of dirty keys', () => {
  it('contains each row once, however many keys have used the row', () => {
    const { limiter, state } = limiterWithRows(100)
    for (let key = 0; key < 10_000; key++) state.decide(state.hash(`key ${key}`), 1, NOW_MS)
    expect(state.store.dirtyKeys.size).toBe(100)
    const blocks = limiter.deltas.take(0, NOW_MS).flatMap(({ blocks }) => blocks)
    expect(blocks.flatMap(({ entries }) => entries).filter((_, at) => at % 6 === 0)).toHaveLength(
      100,
    )
    expect(state.store.dirtyKeys.size).toBe(0)
    state.decide(state.hash('another'), 1, NOW_MS)
    expect(state.store.dirtyKeys.size).toBe(1)
  })

  it('skips a removed key', () => {
    const { limiter, state } = limiterWithRows(100)
    take(state, 'forgotten', 1)
    state.store.removeKey(rowOf(limiter, 'forgotten'), NOW_MS)
    expect(limiter.deltas.take(0, NOW_MS).flatMap(({ blocks }) => blocks)).toEqual([])
  })
})

describe('a sweep', () => {
  const LATER_MS = NOW_MS + 60_000

  it('removes unused keys, and the digests return to zero', () => {
    const { limiter, state } = limiterWithRows(64)
    for (let key = 0; key < 50; key++) take(state, `key-${key}`, 1 + key)
    limiter.merge(countsFrom(limiter, 'n2', 1, NOW_MS), 'n2' as NodeId, NOW_MS)
    limiter.deltas.take(0, NOW_MS)
    limiter.sweep(1_000, NOW_MS)
    expect(state.store.table.keyCount).toBe(51)
    limiter.sweep(1_000, LATER_MS)
    expect(state.store.table.keyCount).toBe(0)
    const digest = state.store.digests[0]?.between(0, Number.MAX_SAFE_INTEGER)
    expect(digest?.every((word) => word === 0)).toBe(true)
  })

  it('checks at most the given number of rows', () => {
    const { limiter, state } = limiterWithRows(64)
    for (let key = 0; key < 50; key++) take(state, `key-${key}`, 1)
    limiter.deltas.take(0, NOW_MS)
    limiter.sweep(10, LATER_MS)
    expect(state.store.table.keyCount).toBeGreaterThanOrEqual(40)
    for (let round = 0; round < 5; round++) limiter.sweep(10, LATER_MS)
    expect(state.store.table.keyCount).toBe(0)
  })

  it('keeps a key with unsent counts, and one whose bucket is not full', () => {
    const { limiter, state } = limiterWithRows(64)
    take(state, 'unsent', 1)
    limiter.sweep(64, LATER_MS)
    expect(hasKey(state, 'unsent')).toBe(true)
    limiter.deltas.take(0, LATER_MS)
    take(state, 'in use', 1, LATER_MS)
    limiter.deltas.take(0, LATER_MS)
    limiter.sweep(64, LATER_MS + 1)
    expect([hasKey(state, 'unsent'), hasKey(state, 'in use')]).toEqual([false, true])
  })

  it('removes the actors of dead incarnations, so that there is always room for new ones', () => {
    const { limiter, state } = limiterWithRows(64)
    let nowMs = NOW_MS
    for (let incarnation = 1; incarnation <= ACTORS_MAX + 100; incarnation++) {
      nowMs += 2_000
      const counts = countsFrom(limiter, 'n2', incarnation, nowMs)
      expect(limiter.merge(counts, 'n2' as NodeId, nowMs)).toMatchObject({ raised: 1, foreign: 0 })
      limiter.sweep(64, nowMs)
    }
    const limit = limitOf(limiter)
    expect(state.store.table.highWaterRow).toBeLessThanOrEqual(limit.slices + 2)
  })
})

describe('a reused row', () => {
  it('contains nothing of the previous key', () => {
    const { limiter, state } = limiterWithRows(1)
    take(state, 'old', 40)
    limiter.sweep(1, NOW_MS)
    const { store } = state
    store.removeKey(rowOf(limiter, 'old'), NOW_MS)
    const { hi: newHi, lo: newLo } = state.hash('new')
    const row = store.ensureKey(newHi, newLo, SELF, NOW_MS)
    expect(store.table.hasFlag(row, ACTING | DIRTY)).toBe(false)
    expect(store.table.hasFlag(row, HEAD)).toBe(true)
    expect(store.level(row, 0, NOW_MS)).toBe(0)
    expect(liveCounts(limiter, ['old', 'new'], NOW_MS)).toEqual([])
    expect(state.decide({ hi: newHi, lo: newLo }, 1, NOW_MS)).toMatchObject({ remaining: 99 })
    const entries = limiter.deltas.take(0, NOW_MS)[0]?.blocks[0]?.entries
    expect(entries?.slice(0, 2)).toEqual([newHi, newLo])
    expect(entries).toHaveLength(6)
  })

  it('releases the numbers of its actors', () => {
    const actors = new ActorTable({ node: 'n1' as NodeId, incarnation: 1 })
    const limits = [createLimit(POLICY, 500)]
    const options = { keysMax: 4, gossipIntervalMs: 500, earlyFlushBurstShare: 1 }
    const store = new KeyStore(new KeyMemory('r', limits, actors, options), limits)
    const other = actors.register({ node: 'n2' as NodeId, incarnation: 7 }) as number
    const key = store.ensureKey(1, 1, SELF, NOW_MS)
    const row = store.ensureActorRow(key, other, NOW_MS)
    const limit = store.limits[0] as Limit
    store.raiseCount(row, 0, sliceAt(limit, NOW_MS), 5)
    expect(store.replicatedLevel(key, 0, NOW_MS)).toBe(5 * limit.tokenUnits)
    store.removeKey(key, NOW_MS)
    expect(() => actors.get(other)).toThrow()
    expect(actors.get(SELF).node).toBe('n1')
    const digest = store.digests[0]?.between(
      oldestLive(limit, sliceAt(limit, NOW_MS)),
      sliceAt(limit, NOW_MS),
    )
    expect(digest?.every((word) => word === 0)).toBe(true)
  })
})
