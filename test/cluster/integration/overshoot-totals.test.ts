import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { partOf } from '../../../src/core/node/overshoot/caps.ts'
import { n1, n2, n3, n4, n5 } from '../../support/core/nodes.ts'
import { ALIGNED, limitBy } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const QUOTA = limitBy(ALIGNED, 100, 86_400_000)
const TOTAL = 12

/** n1 owns the key. */
function start(nodes = 4) {
  const rules = [{ name: 'demo', limits: [QUOTA], overshoot: { tokens: TOTAL } }]
  const cluster = settledCluster({ nodes, rules })
  cluster.advance(4_000)
  const key = cluster.keyOwnedBy(n1)
  /** What the node would still admit at once. */
  const room = (id: NodeId) => {
    const fits = (cost: number) =>
      cluster.node(id).estimate({ rule: 'demo', key, cost }, cluster.nowMs)?.decider === 'prepaid'
    let tokens = 0
    while (fits(tokens + 1)) tokens += 1
    return tokens
  }
  const leave = (id: NodeId) => cluster.node(id).leave(cluster.nowMs)
  return { cluster, key, room, leave }
}

function startWithoutN4() {
  const started = start()
  started.leave(n4)
  started.cluster.advance(1_000)
  started.cluster.kill(n4)
  started.cluster.advance(3_000)
  return started
}

test('the parts add up to the total, and none grows when a node joins', () => {
  for (let total = 0; total < 30; total++) {
    const part = (others: number, seniors: number) =>
      partOf({ perNode: Number.POSITIVE_INFINITY, total }, { others, seniors }, false)
    for (let others = 1; others < 40; others++) {
      const parts = Array.from({ length: others }, (_, seniors) => part(others, seniors))
      expect(parts.reduce((sum, tokens) => sum + tokens, 0)).toBe(total)
      expect(parts.filter((tokens, seniors) => part(others + 1, seniors) > tokens)).toEqual([])
    }
  }
})

test('a part grows only when a node has ended, and the owner has answered since', () => {
  const { cluster, room, leave } = start()
  leave(n4)
  cluster.advance(3_000)
  expect([room(n2), room(n3)]).toEqual([4, 4])
  cluster.network.clog(n1, n2, 400)
  cluster.kill(n4)
  cluster.advance(300)
  expect(room(n2)).toBe(4)
  cluster.advance(2_000)
  expect([room(n2), room(n3)]).toEqual([6, 6])
})

test('a new node admits nothing at once until the others hold no more than their smaller parts', () => {
  const { cluster, key, room } = startWithoutN4()
  cluster.network.clog(n2, n1, 450)
  expect(cluster.check(n2, { key, cost: 6 }).decidedBy).toBe('at_once')
  cluster.check(n1, { key, cost: 60 })
  cluster.start(n4)
  const roomOfNewNode = Array.from({ length: 300 }, () => {
    cluster.advance(10)
    return room(n4)
  })
  // The report of n2 brings the key near its limit. No earlier list may serve the new node.
  expect(Math.max(...roomOfNewNode)).toBe(0)
  expect(cluster.check(n4, { key: cluster.keyOwnedBy(n2), cost: 4 }).decidedBy).toBe('at_once')
})

test('a node that is leaving keeps a new one waiting only while it holds tokens', () => {
  const { cluster, key, room, leave } = startWithoutN4()
  expect(cluster.check(n3, { key, cost: 6 }).decidedBy).toBe('at_once')
  // The acknowledgement is late.
  cluster.network.clog(n1, n3, 700)
  leave(n3)
  cluster.start(n4)
  cluster.advance(690)
  expect(cluster.node(n4).overshoot.sync.peer(n2)?.roomEpoch).toBe(0)
  cluster.advance(2_000)
  expect(cluster.node(n2).replica.membership.leavingPeers()).toEqual([n3])
  expect(room(n4)).toBeGreaterThan(0)
  expect(room(n2) + room(n4)).toBeLessThanOrEqual(TOTAL)
})

test('a new node gets its seat although the members never have the same ring at once', () => {
  const { cluster, key, room, leave } = start(5)
  for (const id of [n4, n5]) leave(id)
  cluster.advance(1_000)
  for (const id of [n4, n5]) cluster.kill(id)
  cluster.advance(3_000)
  // n2 makes room late. By then another node has joined, and n3 has not said anything about that.
  cluster.network.clog(n1, n2, 700)
  expect(cluster.check(n2, { key, cost: 6 }).decidedBy).toBe('at_once')
  cluster.start(n4)
  cluster.advance(500)
  expect(room(n4)).toBe(0)
  cluster.network.clog(n3, n4, 700)
  cluster.start(n5)
  cluster.advance(690)
  expect(room(n4)).toBe(3)
})
