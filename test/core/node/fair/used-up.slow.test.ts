import { expect, test } from 'vitest'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { bucket, DAY_MS, FairCluster, fixedWindow } from './fair-cluster.ts'

const MONTH = fixedWindow(100, 30 * DAY_MS)

/** `few` have no copy of the key, which has used these tokens. `node` is one of them. */
function afterUsing(tokens: number, limits: readonly LimitPolicy[]) {
  const cluster = new FairCluster(12, limits)
  const owner = cluster.world.ownerOf('api', 'key')
  cluster.ask(owner, 'key', tokens)
  // Replies carry only the counts of the present owner.
  cluster.inject({ type: 'leave', node: owner, drainMs: 100 })
  cluster.run(5_000)
  const few = cluster.withoutCopy('key').slice(0, 4)
  const isAllowedInSplit = (afterMs = 3_000) => {
    cluster.cutOff(few)
    cluster.run(afterMs)
    return cluster.ask(few[0], 'key').allowed
  }
  return { cluster, few, node: few[0], isAllowedInSplit }
}

test('a used-up month stays used up at a node that has seen the refusal of several tokens', () => {
  const { cluster, node, isAllowedInSplit } = afterUsing(100, [bucket(100), MONTH])
  expect(cluster.ask(node, 'key', 5).allowed).toBe(false)
  expect(isAllowedInSplit()).toBe(false)
})

test.for([
  { name: 'a month has fewer left', used: 90, limits: [MONTH] },
  { name: 'a bucket has refilled fewer', used: 100, limits: [bucket(100, 1_000_000)] },
  {
    name: 'the empty window has ended, and the month has fewer left',
    used: 90,
    limits: [fixedWindow(90, 20_000, 'first-hit'), MONTH],
  },
])('after a refusal of 50 tokens, one passes if $name', ({ used, limits }) => {
  const { cluster, node, isAllowedInSplit } = afterUsing(used, limits)
  expect(cluster.ask(node, 'key', 50).allowed).toBe(false)
  expect(isAllowedInSplit(20_000)).toBe(true)
})

test('a month is not taken for used up because a share of it has no token left', () => {
  const { cluster, few, node, isAllowedInSplit } = afterUsing(99, [MONTH])
  cluster.cutOff([...few, cluster.world.ownerOf('api', 'key')])
  cluster.run(5_000)
  cluster.ask(node, 'key', 6)
  expect(cluster.ask(node, 'key', 5)).toMatchObject({ reason: 'over_limit', remaining: 0 })
  expect(isAllowedInSplit(10_000)).toBe(true)
})

test.for([
  { action: 'penalise', isAllowed: false },
  { action: 'drain', isAllowed: false },
  { action: 'refund', isAllowed: true },
  { action: 'reset', isAllowed: true },
] as const)('after $action, a used-up month has tokens: $isAllowed', ({ action, isAllowed }) => {
  const { cluster, node, isAllowedInSplit } = afterUsing(100, [MONTH])
  expect(cluster.ask(node, 'key').allowed).toBe(false)
  cluster.ask(node, 'key', 1, action)
  expect(isAllowedInSplit()).toBe(isAllowed)
})
