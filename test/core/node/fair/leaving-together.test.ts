import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { bucket, FairCluster, PER_NODE } from './fair-cluster.ts'

const KEY = 'key'
/** A token drains in a second. */
const LIMIT = bucket(10, 10_000)

/**
 * The bucket stays nearly full for longer than counts are kept, so they would also fit an empty one.
 * `owners` are all nodes, in the order in which they get the key.
 */
function withFilledBucket(nodes: number, settings: Partial<Rule> = {}) {
  const cluster = new FairCluster(nodes, [LIMIT], settings)
  const { world } = cluster
  const first = world.ownerOf('api', KEY)
  const { placement } = world.host(first).node.replica.membership
  const owners = placement.preferenceList(world.keyHash('api', KEY).hi, nodes)
  const emptyMs = world.nowMs + (8 + 25) * 1_000
  cluster.ask(first, KEY, 8)
  cluster.load(KEY, 1, [first], 24_500)
  cluster.run(24_600)
  const at = (rank: number) => owners[rank] as NodeId
  return {
    cluster,
    at,
    leave: (rank: number) => world.leave(at(rank), 500),
    delay: (from: number, to: number, forMs: number) =>
      cluster.inject({ type: 'clog', from: at(from), to: at(to), forMs }),
    expectTrueLevelAt: (rank: number) => {
      cluster.run(900)
      const remaining = Math.floor(10 - (emptyMs - world.nowMs) / 1_000)
      expect(cluster.ask(at(rank), KEY, 0).remaining).toBe(remaining)
    },
  }
}

describe.for([
  ['an exact rule', {}],
  ['a rule with overshoot', PER_NODE],
] as const)('under %s, the last owner gets the level', ([, settings]) => {
  test('if it reaches a successor that has left', () => {
    const { leave, expectTrueLevelAt } = withFilledBucket(3, settings)
    for (const rank of [0, 1]) leave(rank)
    expectTrueLevelAt(2)
  })

  test('if it comes from the successor before the first owner is known to have left', () => {
    const { cluster, leave, delay, expectTrueLevelAt } = withFilledBucket(3, settings)
    delay(0, 2, 100)
    leave(0)
    cluster.run(20)
    leave(1)
    expectTrueLevelAt(2)
  })

  test('if a node sends it back to one that has left before', () => {
    const { cluster, leave, delay, expectTrueLevelAt } = withFilledBucket(4, settings)
    delay(1, 2, 100)
    for (const rank of [1, 0, 2]) {
      leave(rank)
      cluster.run(20)
    }
    expectTrueLevelAt(3)
  })
})

test('the level passes seven nodes that leave, to one that has no counts of the key', () => {
  const { leave, expectTrueLevelAt } = withFilledBucket(10)
  for (let rank = 0; rank < 7; rank++) leave(rank)
  expectTrueLevelAt(7)
})

test('a level that arrives after a reset does not fill the bucket again', () => {
  const { cluster, at, leave, delay } = withFilledBucket(3)
  delay(0, 1, 150)
  for (const rank of [0, 1]) leave(rank)
  cluster.run(30)
  cluster.ask(at(2), KEY, 0, 'reset')
  cluster.run(900)
  expect(cluster.ask(at(2), KEY, 0).remaining).toBe(10)
})

test('a node that knows of a reset does not pass an earlier level on', () => {
  const { cluster, at } = withFilledBucket(3)
  const { world } = cluster
  const limiterAt = (rank: number) => world.host(at(rank)).node.limiter
  const exported = limiterAt(0).exportKeys(() => at(1), world.nowMs)
  const receivers = () =>
    (exported.get(at(1))?.levels ?? []).flat().flatMap((block) => [
      ...limiterAt(1)
        .levelsToPassOn(block, () => at(2), world.nowMs)
        .keys(),
    ])
  expect(receivers()).toEqual([at(2)])
  cluster.ask(at(0), KEY, 0, 'reset')
  cluster.run(900)
  expect(receivers()).toEqual([])
})
