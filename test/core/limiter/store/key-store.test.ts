import { describe, expect, it } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Refused } from '../../../../src/core/limiter/decision.ts'
import { createLimit, type Limit } from '../../../../src/core/limiter/limit.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import { ACTORS_MAX, ActorTable, SELF } from '../../../../src/core/limiter/store/actor-table.ts'
import { KeyMemory } from '../../../../src/core/limiter/store/key-memory.ts'
import { KeyStore } from '../../../../src/core/limiter/store/key-store.ts'
import { ACTING, DIRTY, HEAD, NO_ROW } from '../../../../src/core/limiter/store/key-table.ts'
import type { RuleState } from '../../../../src/core/limiter/tables/rule-state.ts'
import {
  check,
  limiterOf,
  limitOf,
  liveCounts,
  NOW_MS,
  rowOf,
  sendCounts,
  stateOf,
  takeAll,
} from '../../../support/core/limiters.ts'
import { limitBy, policyOf, ruleOf } from '../../../support/core/policies.ts'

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

  it('finds the only key to evict anywhere in the table', () => {
    const { state } = limiterWithRows(2_000)
    for (let key = 0; key < 1_999; key++) take(state, `refused-${key}`, 100)
    take(state, 'idle', 1)
    expect(take(state, 'new', 1)).toBe('allowed')
  })

  it.each([0.25, 0.99])('admits new keys if a share of %d is used up', (share) => {
    const { state } = limiterWithRows(10_000)
    for (let key = 0; key < 10_000; key++) take(state, `key-${key}`, key < share * 10_000 ? 100 : 1)
    const answers = Array.from({ length: 100 }, (_, key) => take(state, `new-${key}`, 1))
    expect(answers.filter((answer) => answer !== 'allowed')).toEqual([])
  })

  it('keeps the keys in neighbouring rows that have more usage than those of a flood', () => {
    const { state } = limiterWithRows(1_000)
    const customers = Array.from({ length: 900 }, (_, index) => `customer-${index}`)
    for (const key of customers) take(state, key, 2)
    for (let flood = 0; flood < 20_000; flood++) take(state, `flood-${flood}`, 1)
    expect(customers.filter((key) => !hasKey(state, key))).toEqual([])
  })

  describe.each([
    { type: 'token-bucket' },
    { type: 'sliding-window' },
    { type: 'fixed-window', opens: 'aligned' },
    { type: 'fixed-window', opens: 'first-hit' },
  ] as const)('of used-up keys of a $type', (algorithm) => {
    it.each(['owner', 'replica'])('says at their %s when it has room', (role) => {
      const rules = [ruleOf(limitBy(algorithm, 5, 3_600_000))]
      const limiters = ['n1', 'n2'].map((node) => limiterOf(rules, node, { keysMax: 200 }))
      const [owner, replica] = limiters as [Limiter, Limiter]
      for (let key = 0; key < 200; key++) check(owner, 5, NOW_MS + key * 1_000, `used-${key}`)
      const nowMs = NOW_MS + 200_000
      sendCounts(owner, replica, nowMs)
      const checkAt = (atMs: number) => check(role === 'owner' ? owner : replica, 1, atMs, 'new')
      const refusal = checkAt(nowMs) as Refused
      expect(refusal.reason).toBe('overloaded')
      expect(checkAt(nowMs + refusal.retryAfterMs - 1)).toMatchObject({ retryAfterMs: 1 })
      expect(checkAt(nowMs + refusal.retryAfterMs).type).toBe('allowed')
    })
  })

  it('reads few rows for each refusal, however many keys are used up', () => {
    const { state } = limiterWithRows(20_000)
    for (let key = 0; key < 20_000; key++) take(state, `refused-${key}`, 100)
    let levels = 0
    const level = state.store.conservativeLevel.bind(state.store)
    state.store.conservativeLevel = (...read) => {
      levels += 1
      return level(...read)
    }
    for (let key = 0; key < 1_000; key++) expect(take(state, `new-${key}`, 1)).toBe('overloaded')
    expect(levels / 1_000).toBeLessThan(200)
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

describe('counts of a peer for a full key table', () => {
  /** The tokens of several nodes for one key. */
  function repairOf(limiter: Limiter, key: string, tokens: readonly number[]): Counts {
    const limit = limitOf(limiter)
    const { hi, lo } = stateOf(limiter).hash(key)
    const slicing = { sliceMs: [limit.sliceMs], base: [sliceAt(limit, NOW_MS)] }
    const entries = tokens.flatMap((count, actor) => [hi, lo, actor, 0, 1, count])
    return {
      actors: tokens.map((_, actor) => ({ node: `p${actor}` as NodeId, incarnation: 1 })),
      blocks: [{ rule: 'rule', ...slicing, entries }],
    }
  }

  function fullOf(tokens: number): ReturnType<typeof limiterWithRows> {
    const full = limiterWithRows(8)
    for (let key = 0; key < 8; key++) take(full.state, `key-${key}`, tokens)
    return full
  }

  it.each([
    { stored: 1, received: [2], used: 2 },
    { stored: 1, received: [1], used: 0 },
    { stored: 4, received: [1, 1, 1, 1, 1], used: 5 },
    { stored: 5, received: [2, 3], used: 0 },
    { stored: 99, received: [50, 50], used: 100 },
    { stored: 100, received: [100], used: 0 },
  ])('$received tokens beside keys with $stored: $used remain', ({ stored, received, used }) => {
    const { limiter, state } = fullOf(stored)
    const result = limiter.merge(repairOf(limiter, 'new', received), undefined, NOW_MS)
    expect(state.useOf(state.hash('new'), NOW_MS)).toEqual([used])
    // Either these counts or others are lost.
    expect(result.dropped).toBe(received.length)
  })

  it('evict a key with equal usage if they are new, like their check', () => {
    const { limiter, state } = fullOf(1)
    limiter.merge(repairOf(limiter, 'new', [1]), 'p0' as NodeId, NOW_MS)
    expect(hasKey(state, 'new')).toBe(true)
  })

  it('get a further row for a key that has much usage', () => {
    const { limiter, state } = fullOf(10)
    take(state, 'key-0', 50)
    limiter.merge(repairOf(limiter, 'key-0', [1]), undefined, NOW_MS)
    expect(state.useOf(state.hash('key-0'), NOW_MS)).toEqual([61])
  })

  it('evict keys that are used once if they come from a backup', () => {
    const { limiter, state } = fullOf(1)
    limiter.mergeBackup(repairOf(limiter, 'new', [60]), NOW_MS)
    expect(state.useOf(state.hash('new'), NOW_MS)).toEqual([60])
  })
})

describe('a growing key table', () => {
  it('takes memory by its keys, and keeps their usage', () => {
    const { limiter, state } = limiterWithRows(1_000_000)
    const keys = Array.from({ length: 2_000 }, (_, index) => `key-${index}`)
    const costOf = (index: number) => 1 + (index % 100)
    for (const [index, key] of keys.entries()) take(state, key, costOf(index))
    expect(state.store.table.words.byteLength / keys.length).toBeLessThan(4 * 150)
    const replica = limiterOf([ruleOf(POLICY)], 'n2', { keysMax: 1_000_000 })
    sendCounts(limiter, replica)
    for (const one of [state, stateOf(replica)]) {
      const used = keys.map((key) => one.useOf(one.hash(key), NOW_MS)[0])
      expect(used).toEqual(keys.map((_, index) => costOf(index)))
    }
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
