import { describe, expect, test } from 'vitest'
import { decodeMessage, encodeMessage } from '../../../../cluster/wire/message-codec.ts'
import { MESSAGE_RULES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { Counts } from '../../../../crdt/counts.ts'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { limiterOf, sendCounts } from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  BUCKET,
  CONCURRENCY,
  FIRST_HIT,
  limitBy,
  ruleOf,
  SLIDING,
} from '../../../support/core/policies.ts'
import { stateFor, take } from '../own-limits.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const START_MS = 20_000 * DAY_MS

const WINDOW = limitBy(SLIDING, 100, HOUR_MS)
const PERMITS = limitBy(CONCURRENCY, 100, HOUR_MS)

type Limits = readonly LimitPolicy[]
type Holder = 'rule' | 'key'

/** A limiter in which either the rule or the key has the limits. */
class TestNode {
  readonly limiter: Limiter
  readonly #holder: Holder
  #limits: Limits

  constructor(name: string, holder: Holder, limits: Limits) {
    this.#holder = holder
    this.#limits = limits
    const ofRule = holder === 'rule' ? limits : [limitBy(BUCKET, 1, 1_000)]
    this.limiter = limiterOf([ruleOf(...ofRule)], name)
  }

  change(limits: Limits, atMs = START_MS): this {
    this.#limits = limits
    if (this.#holder === 'rule') this.limiter.changeRules([ruleOf(...limits)], atMs)
    return this
  }

  take(cost: number, atMs = START_MS, key = 'key'): this {
    take(this.limiter, this.#limits, cost, atMs, key)
    return this
  }

  adjust(action: 'refund' | 'penalise', cost: number, atMs = START_MS, key = 'key'): this {
    const state = stateFor(this.limiter, this.#limits)
    state.adjust(action, state.hash(key), cost, atMs)
    return this
  }

  /** The tokens in use by each of `limits`, wherever it is in the present order. */
  useOf(limits: Limits, atMs = START_MS, key = 'key') {
    const state = stateFor(this.limiter, this.#limits)
    const used = state.useOf(state.hash(key), atMs)
    return limits.map((limit) => used[this.#limits.indexOf(limit)])
  }

  /** All counts, as a snapshot or a repair contains them. */
  counts(atMs = START_MS): readonly Counts[] {
    const { limiter } = this
    const all = limiter.tables.map(({ rule }) => ({ rule: rule.name, bits: ALL_BUCKETS }))
    return limiter.nextRepairBatch(all, limiter.startRepair(all), 1_000, atMs).counts.map(viaFrame)
  }

  merge(messages: readonly Counts[], atMs = START_MS): this {
    for (const counts of messages) {
      expect(this.limiter.merge(counts, undefined, atMs)).toMatchObject({
        violations: 0,
        foreign: 0,
      })
    }
    return this
  }
}

function viaFrame(counts: Counts): Counts {
  const repair = { type: 'repair', round: 0, counts, requestedBuckets: [], isLast: true } as const
  const decoded = decodeMessage(encodeMessage(repair))
  if (decoded.type !== 'message' || decoded.message.type !== 'repair') throw new Error('malformed')
  return decoded.message.counts
}

/** The counts as releases up to 0.4.0 write and read them. */
function withoutRoles({ actors, blocks }: Counts): Counts {
  return {
    actors,
    blocks: blocks.map(({ rule, sliceMs, base, entries }) => ({ rule, sliceMs, base, entries })),
  }
}

const runJobs = (node: TestNode) => node.take(90).adjust('refund', 80)
const takeTen = (node: TestNode) => node.take(10)

/** A name, the limits, what the key does, the pause until the change, and the use of each limit then. */
const CASES: readonly [string, Limits, (node: TestNode) => TestNode, number, number[]][] = [
  ['a window and permits', [WINDOW, PERMITS], runJobs, 0, [90, 10]],
  [
    'a first-hit window and permits',
    [limitBy(FIRST_HIT, 200, HOUR_MS), PERMITS],
    runJobs,
    0,
    [90, 10],
  ],
  ['a bucket and permits', [limitBy(BUCKET, 100, HOUR_MS), PERMITS], runJobs, 0, [90, 10]],
  [
    'a bucket with the slices of permits',
    [limitBy(BUCKET, 100, HOUR_MS / 4), PERMITS],
    runJobs,
    0,
    [90, 10],
  ],
  [
    'two windows and permits',
    [WINDOW, limitBy(FIRST_HIT, 200, HOUR_MS), PERMITS],
    runJobs,
    0,
    [90, 90, 10],
  ],
  [
    'a bucket with the slices of a window',
    [limitBy(BUCKET, 10, HOUR_MS / 4), WINDOW],
    takeTen,
    50 * MINUTE_MS,
    [0, 10],
  ],
  [
    'an hour and a day',
    [limitBy(ALIGNED, 10, HOUR_MS), limitBy(ALIGNED, 20, DAY_MS)],
    takeTen,
    5 * HOUR_MS,
    [0, 10],
  ],
]

describe.each(['rule', 'key'] as const)('the limits of a %s', (holder) => {
  describe.each(CASES)(
    'are %s, and each keeps its use in another order',
    (_, limits, act, pauseMs, used) => {
      const atMs = START_MS + pauseMs
      const rotated = [...limits.slice(1), ...limits.slice(0, 1)]
      const start = (order: Limits, from: TestNode) => {
        return new TestNode('n2', holder, order).merge(from.counts(atMs), atMs)
      }

      test.each<[string, (owner: TestNode, before: Limits, after: Limits) => TestNode]>([
        ['at the owner', (owner, _, after) => owner.change(after, atMs)],
        ['at a replica', (owner, before, after) => start(before, owner).change(after, atMs)],
        ['at a node that starts with it', (owner, _, after) => start(after, owner)],
      ])('%s', (_, change) => {
        for (const [before, after] of [
          [limits, rotated],
          [rotated, limits],
        ] as const) {
          const node = change(act(new TestNode('n1', holder, before)), before, after)
          expect(node.useOf(limits, atMs)).toEqual(used)
          const more = used.map((tokens) => tokens + 1)
          expect(node.take(1, atMs).useOf(limits, atMs)).toEqual(more)
          const next = new TestNode('n3', holder, before).merge(node.counts(atMs), atMs)
          expect(next.take(0, atMs).useOf(limits, atMs)).toEqual(more)
        }
      })
    },
  )

  describe.each([
    ['the window', [WINDOW, PERMITS]],
    ['the permits', [PERMITS, WINDOW]],
  ])('begin with %s', (_, limits) => {
    test('nodes with both orders add up their counts, and then need no repair', () => {
      const one = runJobs(new TestNode('n1', holder, limits))
      const other = new TestNode('n2', holder, limits.toReversed()).take(5).adjust('refund', 3)
      const differences = () => {
        return one.limiter.differingBuckets(
          other.limiter.digest(Number.POSITIVE_INFINITY, START_MS),
        )
      }
      sendCounts(one.limiter, other.limiter, START_MS)
      expect(differences()).toHaveLength(1)
      sendCounts(other.limiter, one.limiter, START_MS)
      for (const node of [one, other]) expect(node.useOf([WINDOW, PERMITS])).toEqual([95, 12])
      expect(differences()).toEqual([])
      one.change(limits.toReversed()).take(0)
      expect(differences()).toEqual([])
    })

    test('counts without roles are read in the order of the limits', () => {
      const counts = runJobs(new TestNode('n1', holder, limits))
        .counts()
        .map(withoutRoles)
      const node = new TestNode('n2', holder, limits).merge(counts).take(1)
      expect(node.useOf([WINDOW, PERMITS])).toEqual([91, 11])
    })

    test('a replica passes counts on in the new order of the owner', () => {
      const owner = runJobs(new TestNode('n1', holder, limits))
      const reversed = limits.toReversed()
      const replica = new TestNode('n2', holder, limits).merge(owner.counts()).change(reversed)
      sendCounts(owner.change(reversed).take(1).limiter, replica.limiter, START_MS)
      const reader = new TestNode('n3', holder, reversed).merge(replica.counts().map(withoutRoles))
      expect(reader.useOf([WINDOW, PERMITS])).toEqual([91, 11])
    })
  })

  test('two buckets with equal slices keep their own debts', () => {
    const limits = [limitBy(BUCKET, 10, HOUR_MS), limitBy(BUCKET, 100, HOUR_MS)]
    const owner = new TestNode('n1', holder, limits).adjust('penalise', 25)
    const node = new TestNode('n2', holder, limits.toReversed()).merge(owner.counts())
    expect(node.take(0).useOf(limits)).toEqual([25, 25])
  })

  test('a first-hit window still ends at its time', () => {
    const limits = [limitBy(FIRST_HIT, 100, HOUR_MS), PERMITS]
    const laterMs = START_MS + HOUR_MS / 2
    const node = new TestNode('n1', holder, limits).take(5).take(1, laterMs)
    node.change(limits.toReversed(), laterMs).take(0, laterMs)
    expect([-1, 0].map((ms) => node.useOf(limits, START_MS + HOUR_MS + ms)[0])).toEqual([6, 0])
  })
})

test('a former owner that remembers other limits of the key follows a later swap', () => {
  const former = new TestNode('n1', 'key', [WINDOW, limitBy(SLIDING, 200, HOUR_MS)]).take(1)
  former.change([limitBy(BUCKET, 5, 1_000)]).take(0)
  const owner = runJobs(new TestNode('n2', 'key', [WINDOW, PERMITS]))
  sendCounts(owner.limiter, former.limiter, START_MS)
  sendCounts(owner.change([PERMITS, WINDOW]).take(1).limiter, former.limiter, START_MS)
  expect(former.change([PERMITS, WINDOW]).useOf([WINDOW, PERMITS])).toEqual([92, 12])
})

test('counts with roles of more rules than a frame may list are split', () => {
  const rules = Array.from({ length: MESSAGE_RULES_MAX }, (_, at) => ({
    name: `rule-${at}`,
    limits: [WINDOW, PERMITS],
  }))
  const limiter = limiterOf(rules, 'n1', { rulesMax: MESSAGE_RULES_MAX })
  for (const state of limiter.rules) state.decide(state.hash('key'), 1, START_MS)
  const messages = limiter.deltas.take(0, START_MS).map(viaFrame)
  expect(messages.flatMap(({ blocks }) => blocks)).toHaveLength(rules.length)
})

test('keys with both orders share a table, also at a replica that knows neither', () => {
  const owner = runJobs(new TestNode('n1', 'key', [WINDOW, PERMITS]))
  owner.change([PERMITS, WINDOW]).take(7, START_MS, 'other').adjust('refund', 4, START_MS, 'other')
  const replica = new TestNode('n2', 'key', []).merge(owner.counts())
  const node = new TestNode('n3', 'key', [WINDOW, PERMITS]).merge(replica.counts())
  expect(node.useOf([WINDOW, PERMITS])).toEqual([90, 10])
  expect(node.useOf([WINDOW, PERMITS], START_MS, 'other')).toEqual([7, 3])
})

test.each(['rule', 'key'] as const)(
  'a node that never had the former limits of a %s tells its permits from its tokens',
  (holder) => {
    const owner = runJobs(new TestNode('n1', holder, [PERMITS, WINDOW]))
    const limits = [limitBy(SLIDING, 100, HOUR_MS / 2), PERMITS]
    const node = new TestNode('n2', 'rule', limits).merge(owner.counts())
    expect(node.adjust('refund', 4).useOf(limits)).toEqual([90, 6])
  },
)
