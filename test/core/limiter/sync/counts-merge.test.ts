import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import { ACTORS_MAX } from '../../../../src/core/limiter/store/actor-table.ts'
import {
  check,
  limiterOf,
  limitOf,
  liveCounts,
  NOW_MS,
  stateOf,
} from '../../../support/core/limiters.ts'
import { n1, n2, n3 } from '../../../support/core/nodes.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'

/** 100 tokens refilled in a second: slices of 125 ms, in which at most 113 are admitted. */
const RULE = ruleOf(policyOf(100, 1_000, 100))
const NONE = { raised: 0, expired: 0, future: 0, foreign: 0, violations: 0 }

interface EntryOptions {
  readonly actor?: NodeId
  readonly incarnation?: number
  readonly rule?: string
  readonly sliceMs?: readonly number[]
  /** Slices relative to the current one. */
  readonly age?: number
  readonly counts?: readonly number[]
  readonly key?: string
}

/** One entry, as a peer could send it. */
function entry(limiter: Limiter, options: EntryOptions = {}): Counts {
  const { actor = n2, incarnation = 1, rule = 'rule', key = 'key', age = 0, counts = [1] } = options
  const { hi, lo } = stateOf(limiter).hash(key)
  const limit = limitOf(limiter)
  const { sliceMs = [limit.sliceMs] } = options
  const base = sliceAt(limit, NOW_MS) - 1_000
  const entries = [hi, lo, 0, 1_000 - age, counts.length, ...counts]
  return {
    actors: [{ node: actor, incarnation }],
    blocks: [{ rule, sliceMs, base: sliceMs.map(() => base), entries }],
  }
}

/** The result of merging an entry. Checks that it changes nothing unless it is expected to. */
function merge(options: EntryOptions, by: 'author' | 'relay' = 'author') {
  const limiter = limiterOf([RULE])
  const before = liveCounts(limiter, ['key'], NOW_MS)
  const result = limiter.merge(entry(limiter, options), by === 'author' ? n2 : undefined, NOW_MS)
  const changed = liveCounts(limiter, ['key'], NOW_MS).join() !== before.join()
  return { ...result, changed, keys: stateOf(limiter).store.table.keyCount }
}

describe('counts from a peer', () => {
  it('are accepted if they are its own, recent and possible', () => {
    expect(merge({ counts: [113] })).toMatchObject({ raised: 1, changed: true })
    expect(merge({ age: 17 })).toMatchObject({ raised: 1, changed: true })
  })

  it('of a peer with other rules may be above the maximum of this node', () => {
    const limiter = limiterOf([RULE])
    const result = limiter.merge(entry(limiter, { age: 1, counts: [500, 7] }), n2, NOW_MS, true)
    expect(result).toEqual({ ...NONE, raised: 1 })
    const tokens = liveCounts(limiter, ['key'], NOW_MS).map((line) => line.split(' ').at(-1))
    expect(tokens).toEqual(['500', '7'])
  })

  it('are a violation if they belong to another node', () => {
    expect(merge({ actor: n3 })).toEqual({ ...NONE, violations: 1, changed: false, keys: 0 })
    expect(merge({ actor: n1 })).toEqual({ ...NONE, violations: 1, changed: false, keys: 0 })
  })

  it('are a violation if no decider could have admitted so much in a slice', () => {
    const untouched = { ...NONE, violations: 1, changed: false, keys: 0 }
    expect(merge({ counts: [114] })).toEqual(untouched)
    expect(merge({ age: 2, counts: [1, 0xffff_ffff, 1] })).toEqual(untouched)
    expect(merge({ counts: [114] }, 'relay')).toEqual(untouched)
  })

  it('are rejected and counted if they are more than five minutes ahead', () => {
    expect(merge({ age: -2_400 })).toMatchObject({ raised: 1 })
    expect(merge({ age: -2_401 })).toMatchObject({ ...NONE, future: 1, changed: false, keys: 0 })
    expect(merge({ age: -2_392, counts: Array.from({ length: 10 }, () => 1) })).toMatchObject({
      future: 1,
    })
    expect(merge({ age: -0xffff_0000 })).toMatchObject({ future: 1, changed: false })
  })

  it('are ignored as far as their slices have expired', () => {
    expect(merge({ age: 18 })).toEqual({ ...NONE, expired: 1, changed: false, keys: 0 })
    expect(merge({ age: 1_000, counts: [1, 1] })).toMatchObject({ expired: 1, keys: 0 })
    const limiter = limiterOf([RULE])
    limiter.merge(entry(limiter, { age: 19, counts: [5, 6, 7] }), n2, NOW_MS)
    const oldest = oldestLive(limitOf(limiter), sliceAt(limitOf(limiter), NOW_MS))
    expect(liveCounts(limiter, ['key'], NOW_MS)).toEqual([`key 0 ${oldest} n2#1 7`])
  })

  it('are ignored if their rule is unknown or cannot have such slices', () => {
    const foreign = { ...NONE, foreign: 1, changed: false, keys: 0 }
    expect(merge({ rule: 'other' })).toEqual(foreign)
    expect(merge({ rule: '__proto__' })).toEqual(foreign)
    expect(merge({ sliceMs: [49] })).toEqual(foreign)
  })

  it('are ignored, entry by entry, if one of several limits cannot have such slices', () => {
    const limiter = limiterOf([RULE])
    const { blocks, actors } = entry(limiter)
    const [block] = blocks
    const entries = [...(block?.entries ?? []), 0, 1, 1]
    const twice = {
      rule: 'rule',
      sliceMs: [125, 49],
      base: [1, 1],
      entries: [...entries, ...entries],
    }
    expect(limiter.merge({ actors, blocks: [twice] }, n2, NOW_MS)).toEqual({ ...NONE, foreign: 2 })
  })

  it('never lower a stored count', () => {
    const limiter = limiterOf([RULE])
    limiter.merge(entry(limiter, { counts: [9] }), n2, NOW_MS)
    const held = liveCounts(limiter, ['key'], NOW_MS)
    expect(limiter.merge(entry(limiter, { counts: [4] }), n2, NOW_MS)).toEqual(NONE)
    expect(liveCounts(limiter, ['key'], NOW_MS)).toEqual(held)
  })

  it('are stored separately for each incarnation', () => {
    const limiter = limiterOf([RULE])
    limiter.merge(entry(limiter, { counts: [9] }), n2, NOW_MS)
    limiter.merge(entry(limiter, { incarnation: 2, counts: [4] }), n2, NOW_MS)
    expect(liveCounts(limiter, ['key'], NOW_MS).map((line) => line.split(' ').slice(3))).toEqual([
      ['n2#1', '9'],
      ['n2#2', '4'],
    ])
  })
})

describe('relayed counts', () => {
  it('may belong to any node, including an earlier incarnation of this one', () => {
    expect(merge({ actor: n3 }, 'relay')).toMatchObject({ raised: 1 })
    const limiter = limiterOf([RULE], 'n1', { incarnation: 2 })
    const earlier = entry(limiter, { actor: n1, incarnation: 1, counts: [7] })
    expect(limiter.merge(earlier, undefined, NOW_MS)).toMatchObject({ raised: 1 })
  })

  it("never change the counts of this node's current incarnation", () => {
    const limiter = limiterOf([RULE])
    check(limiter, 5)
    const before = liveCounts(limiter, ['key'], NOW_MS)
    const forged = entry(limiter, { actor: n1, incarnation: 1, counts: [50] })
    expect(limiter.merge(forged, undefined, NOW_MS)).toEqual(NONE)
    expect(liveCounts(limiter, ['key'], NOW_MS)).toEqual(before)
  })

  it('are ignored if there is no room for their actors, without using memory', () => {
    const limiter = limiterOf([RULE], 'n1', { keysMax: 2 * ACTORS_MAX })
    for (let incarnation = 1; incarnation < ACTORS_MAX; incarnation++) {
      const options = entry(limiter, { incarnation, key: `key ${incarnation}` })
      expect(limiter.merge(options, n2, NOW_MS).raised).toBe(1)
    }
    const beyond = entry(limiter, { incarnation: ACTORS_MAX })
    expect(limiter.merge(beyond, n2, NOW_MS)).toEqual({ ...NONE, foreign: 1, dropped: 1 })
  })

  it('of rejected actors leave no state of them', () => {
    const limiter = limiterOf([RULE])
    for (let incarnation = 1; incarnation <= ACTORS_MAX + 10; incarnation++) {
      limiter.merge(entry(limiter, { incarnation, age: 18 }), n2, NOW_MS)
    }
    expect(limiter.merge(entry(limiter), n2, NOW_MS).raised).toBe(1)
  })
})

describe('counts messages', () => {
  const rules = Array.from({ length: 5 }, (_, index) => ({ ...RULE, name: `rule-${index}` }))

  it('contain at most the maximum of numbers, actors and rules, and lose nothing', async () => {
    const anyBounds = fc.record({
      numbersMax: fc.integer({ min: 24, max: 200 }),
      actorsMax: fc.integer({ min: 1, max: 5 }),
      rulesMax: fc.integer({ min: 1, max: 5 }),
    })
    const entries = fc.array(fc.tuple(fc.nat(4), fc.nat(9), fc.integer({ min: 1, max: 6 })), {
      minLength: 1,
      maxLength: 40,
    })
    const property = fc.property(anyBounds, entries, (max, options) => {
      const [from, to] = [limiterOf(rules, 'n1', max), limiterOf(rules, 'n9', max)]
      for (const [rule, key, actor] of options) {
        const { hi, lo } = stateOf(from, `rule-${rule}`).hash(`key ${key}`)
        const base = sliceAt({ sliceMs: 125, slices: 18 }, NOW_MS)
        const block = {
          rule: `rule-${rule}`,
          sliceMs: [125],
          base: [base],
          entries: [hi, lo, 0, 0, 1, 3],
        }
        const actors = [{ node: `n${actor + 1}` as NodeId, incarnation: 7 }]
        from.merge({ actors, blocks: [block] }, undefined, NOW_MS)
      }
      const wanted = rules.map(({ name }) => ({ rule: name, bits: new Uint8Array(32).fill(255) }))
      let cursor: { rule: number; row: number } | undefined = { rule: 0, row: 0 }
      while (cursor !== undefined) {
        const step = from.nextRepairBatch(wanted, cursor, 7, NOW_MS)
        for (const counts of step.counts) {
          expect(counts.actors.length).toBeLessThanOrEqual(max.actorsMax)
          expect(counts.blocks.length).toBeLessThanOrEqual(max.rulesMax)
          expect(numbersOf(counts)).toBeLessThanOrEqual(max.numbersMax)
          to.merge(counts, undefined, NOW_MS)
        }
        cursor = step.next
      }
      const keys = Array.from({ length: 10 }, (_, key) => `key ${key}`)
      for (const { name } of rules) {
        expect(liveCounts(to, keys, NOW_MS, name)).toEqual(liveCounts(from, keys, NOW_MS, name))
      }
    })
    await fc.assert(property, { numRuns: sampledRuns(150) })
  })

  it('list each rule once, in whatever order the keys come', () => {
    const limiter = limiterOf(rules)
    const keys = Array.from({ length: 20 }, (_, index) => {
      const state = stateOf(limiter, `rule-${index % 5}`)
      const { hi, lo } = state.hash(`key ${index}`)
      state.decide({ hi, lo }, 1, NOW_MS)
      return { rule: state.rule.name, hashHi: hi, hashLo: lo }
    })
    const counts = limiter.countsOf(keys, { type: 'self' }, NOW_MS)
    expect(counts.blocks.map(({ rule }) => rule)).toEqual(rules.map(({ name }) => name))
    expect(numbersOf(counts)).toBe(20 * 6)
  })

  it('contain the newest slices of a row that is too long for one message', () => {
    const limiter = limiterOf([RULE], 'n1', { numbersMax: 3 + 2 + 4 })
    for (let slice = 0; slice < 10; slice++) check(limiter, 1, NOW_MS + slice * 125)
    const [counts] = limiter.deltas.take(0, NOW_MS + 9 * 125)
    expect(counts?.blocks[0]?.entries.slice(3)).toEqual([14, 4, 1, 1, 1, 1])
  })

  it('about a key contain the admissions of all nodes except the receiver', () => {
    const limiter = limiterOf([RULE])
    const { hi, lo } = stateOf(limiter).hash('key')
    check(limiter, 5)
    limiter.merge(entry(limiter, { counts: [6] }), n2, NOW_MS)
    limiter.merge(entry(limiter, { actor: n3, counts: [7] }), n3, NOW_MS)
    const ref = { rule: 'rule', hashHi: hi, hashLo: lo }
    const nodes = (counts: Counts) => counts.actors.map(({ node }) => node).sort()
    expect(nodes(limiter.countsOf([ref], { type: 'all', except: n2 }, NOW_MS))).toEqual([n1, n3])
    expect(nodes(limiter.countsOf([ref], { type: 'self' }, NOW_MS))).toEqual([n1])
    expect(limiter.countsOf([{ ...ref, rule: 'other' }], { type: 'self' }, NOW_MS).blocks).toEqual(
      [],
    )
  })
})

function numbersOf(counts: Counts): number {
  return counts.blocks.reduce((sum, { entries }) => sum + entries.length, 0)
}
