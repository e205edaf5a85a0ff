import { describe, expect, test } from 'vitest'
import { decodeMessage, encodeMessage } from '../../../../cluster/wire/message-codec.ts'
import { NO_COUNTS } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import {
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  sendRepair,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  FIRST_HIT,
  limitBy,
  policyOf,
  ruleOf,
  SLIDING,
} from '../../../support/core/policies.ts'

const SECOND_MS = 1_000
const DAY_MS = 86_400_000

const FAST = ruleOf(policyOf(50, SECOND_MS, 50))

describe('a rule that gets limits with the slices of former ones', () => {
  test('applies the new ones', () => {
    const limiter = limiterOf([ruleOf(policyOf(100, DAY_MS, 100))])
    check(limiter, 10)
    limiter.changeRules([FAST], NOW_MS)
    limiter.changeRules([ruleOf(policyOf(200, DAY_MS, 200))], NOW_MS)
    expect(check(limiter, 1)).toMatchObject({ remaining: 189 })
  })

  test.each([
    ['bucket', policyOf(20, DAY_MS, 20)],
    ['sliding window', limitBy(SLIDING, 20, DAY_MS)],
    ['window from the first hit', limitBy(FIRST_HIT, 20, DAY_MS)],
    ['aligned window', limitBy(ALIGNED, 20, DAY_MS)],
  ])('applies them if another node has used them first: %s', (_, limit) => {
    const [first, second] = [limiterOf([ruleOf(limit)], 'n1'), limiterOf([FAST], 'n2')]
    check(first, 15)
    sendCounts(first, second)
    second.changeRules([ruleOf(limit)], NOW_MS)
    expect(check(second, 6)).toMatchObject({ type: 'refused', remaining: 5 })
  })
})

test('a limit that returns knows a key that was first used without it', () => {
  const day = ruleOf(policyOf(20, DAY_MS, 20))
  const limiter = limiterOf([day])
  limiter.changeRules([FAST], NOW_MS)
  limiter.sweep(64, NOW_MS)
  check(limiter, 15)
  const laterMs = NOW_MS + 60 * SECOND_MS
  limiter.changeRules([day], laterMs)
  expect(check(limiter, 6, laterMs)).toMatchObject({ type: 'refused', remaining: 5 })
})

test('counts that were not sent before a change are sent first afterwards', () => {
  const limiter = limiterOf([ruleOf(policyOf(20, DAY_MS, 20))])
  check(limiter, 5, NOW_MS, 'a')
  limiter.changeRules([FAST], NOW_MS)
  check(limiter, 7, NOW_MS, 'b')
  expect(limiter.dirtyKeys).toBe(2)
  const [first] = limiter.deltas.take(0, NOW_MS, 1)
  expect(first?.blocks.map(({ entries }) => entries.at(-1))).toEqual([5])
  expect(limiter.dirtyKeys).toBe(1)
})

test('former limits are forgotten after their time, however often the rules are read again', () => {
  const limiter = limiterOf([ruleOf(policyOf(20, DAY_MS, 20))])
  let nowMs = NOW_MS
  for (; nowMs <= NOW_MS + DAY_MS; nowMs += DAY_MS / 8) limiter.changeRules([FAST], nowMs)
  limiter.sweep(64, nowMs)
  check(limiter, 1, nowMs)
  limiter.deltas.take(0, nowMs)
  for (let sweeps = 0; sweeps < 9; sweeps++) limiter.sweep(64, nowMs + 60 * SECOND_MS)
  expect(limiter.tables.map(({ store }) => store.table.keyCount)).toEqual([0])
})

test.each([
  ['fewer', 1, 2],
  ['more', 2, 1],
])('a node with %s limits knows what others use before they change', (_, after, before) => {
  const limits = [policyOf(100, DAY_MS, 100), policyOf(200, SECOND_MS, 200)]
  const [changed, other] = twoLimiters(ruleOf(...limits.slice(0, before)))
  changed.changeRules([ruleOf(...limits.slice(0, after))], NOW_MS)
  check(other, 40)
  sendCounts(other, changed)
  expect(check(changed, 0)).toMatchObject({ remaining: 60 })
})

describe('a node that has counts of limits before they apply to it', () => {
  const day = ruleOf(policyOf(20, DAY_MS, 20))

  /** The rule has just got its limits per day, and the counts of other nodes are not moved yet. */
  function changedNode(): Limiter {
    const [first, second] = [limiterOf([day], 'n1'), limiterOf([FAST], 'n2')]
    for (const key of ['a', 'b']) check(first, 15, NOW_MS, key)
    sendCounts(first, second)
    second.changeRules([day], NOW_MS)
    return second
  }

  test.each([
    ['fewer', [policyOf(60, DAY_MS / 2, 60)]],
    ['more', [policyOf(60, DAY_MS / 2, 60), policyOf(90, DAY_MS / 3, 90)]],
  ])('keeps them if the rule changes again to %s limits', (_, limits) => {
    const limiter = changedNode()
    limiter.changeRules([ruleOf(...limits)], NOW_MS)
    check(limiter, 1, NOW_MS, 'a')
    for (let sweeps = 0; sweeps < 3; sweeps++) limiter.sweep(1, NOW_MS)
    expect(check(limiter, 0, NOW_MS, 'a')).toMatchObject({ remaining: 44 })
    expect(check(limiter, 0, NOW_MS, 'b')).toMatchObject({ remaining: 45 })
  })

  test('forgets the other node when the rule is deleted', () => {
    const limiter = changedNode()
    const numberOf = (node: string) =>
      limiter.actors.register({ node: node as NodeId, incarnation: 1 })
    const number = numberOf('n1')
    limiter.changeRules([{ ...day, name: 'another' }], NOW_MS)
    for (let sweeps = 0; sweeps < 9; sweeps++) limiter.sweep(64, NOW_MS)
    expect(numberOf('n3')).toBe(number)
  })
})

test.each([
  ['other', [policyOf(50, SECOND_MS, 50)]],
  ['more', [policyOf(20, DAY_MS, 20), policyOf(50, SECOND_MS, 50)]],
])('a node that starts with %s limits learns what others count by the former ones', (_, limits) => {
  const running = limiterOf([ruleOf(policyOf(20, DAY_MS, 20))], 'n1')
  const started = limiterOf([ruleOf(...limits)], 'n2')
  check(running, 15)
  const digest = started.digest(Number.POSITIVE_INFINITY, NOW_MS)
  const missing = running.differingBuckets(digest, undefined, true)
  expect(missing).toHaveLength(1)
  sendRepair(running, started, missing)
  expect(check(started, 0)).toMatchObject({ remaining: limits.length === 1 ? 35 : 5 })
})

test.each([
  ['gained', 1, 2],
  ['lost', 2, 1],
])('one message has the counts from before and after the rule %s a limit', (_, before, after) => {
  const limits = [policyOf(20, DAY_MS, 20), policyOf(50, SECOND_MS, 50)]
  const limiter = limiterOf([ruleOf(...limits.slice(0, before))])
  check(limiter, 5, NOW_MS, 'a')
  limiter.changeRules([ruleOf(...limits.slice(0, after))], NOW_MS)
  check(limiter, 7, NOW_MS, 'b')
  const [counts = NO_COUNTS, ...others] = limiter.deltas.take(0, NOW_MS)
  expect(others).toEqual([])
  expect(counts.blocks).toHaveLength(2)
  const message = { type: 'repair', round: 1, counts, requestedBuckets: [], isLast: true } as const
  expect(decodeMessage(encodeMessage(message))).toEqual({ type: 'message', message })
})
