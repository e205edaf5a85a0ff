import { describe, expect, test } from 'vitest'
import { FORWARD_ATTEMPTS_MAX, FORWARD_TIMEOUT_MS_MAX } from '../../../cluster/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { DEMO, settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const SLOW: Rule = {
  name: 'slow',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: 100 }],
}
const KEYS = Array.from({ length: 60 }, (_, index) => `customer ${index}`)

/** The broadcasts of its start are forgotten. */
function largeCluster(nodes = 12): VirtualCluster {
  const cluster = settledCluster({ nodes, rules: [DEMO, SLOW] })
  cluster.advance(3_000)
  cluster.authors.length = 0
  return cluster
}

/** The states in which these nodes have seen other members since they had `known` events. */
function seenStates(cluster: VirtualCluster, ids: readonly NodeId[], known: readonly number[]) {
  const events = ids.flatMap((id) => cluster.events(id).slice(known[cluster.ids.indexOf(id)]))
  return new Set(events.flatMap((event) => (event.type === 'member' ? event.state : [])))
}

const eventCounts = (cluster: VirtualCluster) => cluster.ids.map((id) => cluster.events(id).length)

function framesOfBusiestNode(cluster: VirtualCluster, forMs: number): number {
  const sent = () => cluster.ids.map((id) => cluster.network.traffic(id).sent.messages)
  const before = sent()
  cluster.advance(forMs)
  return Math.max(...sent().map((frames, at) => frames - (before[at] as number)))
}

test('an idle node of 30 sends about ten frames per second, and suspects no member', () => {
  const cluster = largeCluster(30)
  // Nodes that start together compare their counts once.
  cluster.advance(4_000)
  const known = eventCounts(cluster)
  expect(framesOfBusiestNode(cluster, 4_000) / 4).toBeLessThan(12)
  expect(seenStates(cluster, cluster.ids, known)).toEqual(new Set())
})

describe('without any broadcast', () => {
  test('all nodes notice a split within four intervals, and find together after it', () => {
    const cluster = largeCluster()
    const [few, many] = [cluster.ids.slice(0, 4), cluster.ids.slice(4)]
    for (const a of few) for (const b of many) cluster.network.cut(a, b)
    cluster.advance(2_020)
    const unreachable = (id: NodeId) =>
      cluster.node(id).replica.membership.unreachable(cluster.nowMs)
    for (const id of few) expect([...unreachable(id).keys()]).toEqual(expect.arrayContaining(many))
    for (const id of many) expect([...unreachable(id).keys()]).toEqual(expect.arrayContaining(few))
    cluster.advance(3_000)
    const ringSize = (id: NodeId) => cluster.node(id).replica.membership.placement.members.length
    expect(cluster.ids.map(ringSize)).toEqual([...few.map(() => 4), ...many.map(() => 8)])
    cluster.network.healAll()
    cluster.until(() => cluster.ids.every((id) => ringSize(id) === 12), 2_000)
    expect(cluster.authors).toEqual([])
  })

  test('two nodes whose link is cut stay alive for each other', () => {
    const cluster = largeCluster()
    const known = eventCounts(cluster)
    cluster.network.cut(n1, n2)
    cluster.advance(8_000)
    expect(seenStates(cluster, cluster.ids, known).has('dead')).toBe(false)
    expect(cluster.authors).toEqual([])
  })

  test('a node that stalls is suspected, but suspects no other one', () => {
    const cluster = largeCluster()
    const known = eventCounts(cluster)
    cluster.stop(n1)
    cluster.advance(3_000)
    cluster.resume(n1).catchUp()
    cluster.advance(2_000)
    expect(seenStates(cluster, [n1], known)).toEqual(new Set())
    expect(seenStates(cluster, cluster.ids, known)).toEqual(new Set(['suspect', 'active']))
    expect(cluster.authors).toEqual([])
  })
})

test('a node that was late asks one peer, and waits as long as for all attempts', () => {
  const cluster = largeCluster()
  const key = cluster.keyOwnedBy(n2)
  cluster.stop(n1)
  cluster.advance(700)
  cluster.resume(n1).catchUp()
  cluster.stop(n2)
  const startMs = cluster.nowMs
  expect(cluster.check(n1, { key }).consistency).toBe('degraded')
  const attempts = cluster.events(n1).filter(({ type }) => type === 'forward_result')
  expect(attempts).toMatchObject([{ peer: n2, result: 'timeout' }])
  expect(cluster.nowMs - startMs).toBeCloseTo(FORWARD_ATTEMPTS_MAX * FORWARD_TIMEOUT_MS_MAX, -2)
})

describe('the counts of nodes that leave', () => {
  function usedCluster(): VirtualCluster {
    const cluster = largeCluster()
    for (const key of KEYS) cluster.check(n1, { rule: 'slow', key, cost: 60 })
    cluster.advance(1_200)
    return cluster
  }
  const remainingAt = (cluster: VirtualCluster, id: NodeId) =>
    KEYS.map((key) => cluster.check(id, { rule: 'slow', key, cost: 0 }).remaining)

  test.each([0, 20])('reach the only one that stays, if one leaves every %i ms', (everyMs) => {
    const cluster = usedCluster()
    const running = new Set(cluster.ids.slice(1))
    for (const id of running) {
      cluster.node(id).leave(cluster.nowMs)
      cluster.advance(everyMs)
    }
    cluster.until(() => {
      for (const id of running) {
        if (!cluster.node(id).replica.handOver.isComplete(cluster.nowMs)) continue
        cluster.kill(id)
        running.delete(id)
      }
      return running.size === 0
    }, 2_000)
    expect(remainingAt(cluster, n1)).toEqual(KEYS.map(() => 40))
  })

  test('get new replicas by a comparison, if a node ends before it has handed them over', () => {
    const cluster = usedCluster()
    cluster.node(n2).leave(cluster.nowMs)
    cluster.advance(5)
    cluster.kill(n2)
    cluster.advance(2_500)
    const { replica, limiter } = cluster.node(n1)
    for (const key of KEYS) {
      const replicas = replica.replicaSets.replicas(limiter.rule('slow')?.hash(key).hi as number)
      for (const id of replicas) expect(cluster.counts(id, [key], 'slow'), key).not.toEqual([])
    }
  })
})
