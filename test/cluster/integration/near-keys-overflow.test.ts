import { expect, test, vi } from 'vitest'
import { Load } from '../../../cluster/scheduler/load.ts'
import { WorkBudget } from '../../../cluster/scheduler/work-budget.ts'
import { NEAR_KEYS_MAX, NearKeys } from '../../../src/core/node/overshoot/near-keys.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { ALIGNED, limitBy } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const QUOTA = limitBy(ALIGNED, 20, 86_400_000)
const OVERSHOOT = 4
const NODES = 3

function start() {
  const rules = [{ name: 'demo', limits: [QUOTA], overshoot: { tokens: OVERSHOOT } }]
  const cluster = settledCluster({ rules, nodes: NODES })
  cluster.advance(4_000)
  const { limiter, replica } = cluster.node(n1)
  const keys = Array.from({ length: 100 }, (_, index) => `key ${index}`).filter(
    (key) => replica.membership.placement.owner(limiter.rule('demo')?.hash(key).hi ?? 0) === n1,
  )
  const [usedUp, unused] = keys as [string, string]
  return { cluster, limiter, keys, usedUp, unused }
}

/** The key `usedUp` has not fitted into the list of n1. The listed keys have no counts. */
function startWithOverflow() {
  const started = start()
  const { cluster, usedUp } = started
  const { lister } = cluster.node(n1).overshoot
  for (let index = 0; index < NEAR_KEYS_MAX / NODES; index++)
    lister.nearKeys.set(
      { key: { hi: index, lo: index << 12 }, rule: 'demo' },
      'near',
      cluster.nowMs,
    )
  expect(lister.extent).toBe('all')
  cluster.check(n1, { key: usedUp, cost: 20 })
  return started
}

test('a key that does not fit into the list gets at most the overshoot', () => {
  const { cluster, usedUp } = startWithOverflow()
  let admitted = 0
  for (let round = 0; round < 20; round++) {
    for (const id of [n2, n3]) if (cluster.check(id, { key: usedUp }).allowed) admitted += 1
    cluster.advance(100)
  }
  expect(admitted).toBeGreaterThan(0)
  expect(admitted).toBeLessThanOrEqual(OVERSHOOT)
})

test('after an overflow, the owner decides all its keys for a minute, and then lists them again', () => {
  const { cluster, usedUp, unused } = startWithOverflow()
  const deciders = [1_200, 58_000, 4_000].map((ms) => {
    cluster.advance(ms)
    return [unused, cluster.keyOwnedBy(n3)].map((key) => cluster.check(n2, { key }).decidedBy)
  })
  expect(deciders).toEqual([
    ['owner', 'at_once'],
    ['owner', 'at_once'],
    ['at_once', 'at_once'],
  ])
  expect(cluster.node(n2).overshoot.forwards.byRule.get('demo')).toEqual(new Map([['overflow', 2]]))
  expect(cluster.check(n2, { key: usedUp }).allowed).toBe(false)
})

test.each([
  [3, true],
  [4, false],
])('a scan finds %i near keys, and has room for 3: complete is %s', (count, isComplete) => {
  const { cluster, limiter, keys } = start()
  for (const key of keys.slice(0, count)) cluster.check(n1, { key, cost: 20 })
  const list = new NearKeys({
    budget: new WorkBudget({ load: new Load(), rowCount: () => limiter.rowCount }),
    limiter,
    isOwned: () => true,
    onChange: vi.fn(),
    listingOf: () => 'near',
    keysMax: () => 3,
  })
  list.scan()
  list.tick(cluster.nowMs)
  expect([[...list.ids()].length, list.overflowMs === undefined]).toEqual([3, isComplete])
})
