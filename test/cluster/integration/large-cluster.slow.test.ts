import { describe, expect, test, vi } from 'vitest'
import {
  ANTI_ENTROPY_INTERVAL_MS,
  CALM_ANTI_ENTROPY_INTERVAL_MS,
  SETTLED_RING_MS,
} from '../../../cluster/anti-entropy/resource-limits.ts'
import { HAND_OVER_TURNS_MS_MAX } from '../../../cluster/hand-over/turns.ts'
import { FORWARD_TIMEOUT_MS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { turnMsMax } from '../../../cluster/timing.ts'
import type { Transport } from '../../../cluster/transport.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import {
  DEMO,
  settledCluster,
  type VirtualCluster,
  type VirtualClusterOptions,
} from '../../support/core/virtual-cluster.ts'

const SLOW: Rule = {
  name: 'slow',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: 100 }],
}
const KEYS = Array.from({ length: 60 }, (_, index) => `customer ${index}`)
const SETTINGS = { rules: 'equal', gossipIntervalMs: 500, fanout: 3, capacity: 1 }

/** The broadcasts of its start are forgotten. */
function largeCluster(options: VirtualClusterOptions = {}): VirtualCluster {
  const cluster = settledCluster({ nodes: 12, rules: [DEMO, SLOW], ...options })
  cluster.advance(3_000)
  cluster.authors.length = 0
  return cluster
}

/** Each key has used 60 of its 100. */
function usedCluster(options?: VirtualClusterOptions): VirtualCluster {
  const cluster = largeCluster(options)
  for (const key of KEYS)
    cluster.check(replicasOf(cluster, key)[0] as NodeId, { rule: 'slow', key, cost: 60 })
  cluster.advance(1_200)
  return cluster
}

function remainingAt(cluster: VirtualCluster, id: NodeId): number[] {
  return KEYS.map((key) => cluster.check(id, { rule: 'slow', key, cost: 0 }).remaining)
}

function replicasOf(cluster: VirtualCluster, key: string): readonly NodeId[] {
  const { replica, limiter } = cluster.node(n1)
  return replica.replicaSets.replicas(limiter.rule('slow')?.hash(key).hi as number)
}

function expectOnAllReplicas(cluster: VirtualCluster): void {
  for (const key of KEYS) {
    for (const id of replicasOf(cluster, key))
      expect(cluster.counts(id, [key], 'slow'), `${key} at ${id}`).not.toEqual([])
  }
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
  const cluster = largeCluster({ nodes: 30 })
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

  test('two nodes that are cut off from all others together find each other', () => {
    const cluster = largeCluster({ nodes: 24 })
    const pairOf = (id: NodeId) => Math.floor(cluster.ids.indexOf(id) / 2)
    for (const a of cluster.ids)
      for (const b of cluster.ids) if (pairOf(a) < pairOf(b)) cluster.network.cut(a, b)
    cluster.advance(7_000)
    const ringOf = (id: NodeId) => cluster.node(id).replica.membership.placement.members
    expect(cluster.ids.map((id) => ringOf(id).length)).toEqual(cluster.ids.map(() => 2))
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

test('a node that was late waits twice as long for an owner, and then asks a replica', () => {
  const cluster = largeCluster()
  const key = KEYS.find((one) => !replicasOf(cluster, one).includes(n1)) as string
  const [owner, next] = replicasOf(cluster, key) as [NodeId, NodeId]
  cluster.check(owner, { rule: 'slow', key, cost: 100 })
  cluster.stop(n1)
  cluster.advance(700)
  cluster.resume(n1).catchUp()
  cluster.stop(owner)
  const startMs = cluster.nowMs
  expect(cluster.check(n1, { rule: 'slow', key }).allowed).toBe(false)
  const attempts = cluster.events(n1).filter(({ type }) => type === 'forward_result')
  expect(attempts).toMatchObject([{ peer: owner, result: 'timeout' }, { peer: next }])
  expect(cluster.nowMs - startMs).toBeCloseTo(2 * FORWARD_TIMEOUT_MS_MAX, -2)
})

test('a node that was declared dead gets what was used meanwhile, whatever its id', () => {
  const cluster = largeCluster()
  // Only the first long stall in 30 s makes the node itself compare with all peers.
  for (const cost of [0, 30]) {
    cluster.stop(n1)
    cluster.advance(5_000)
    for (const key of KEYS) cluster.check(n2, { rule: 'slow', key, cost })
    cluster.advance(3_000)
    cluster.resume(n1).catchUp()
    cluster.advance(3_000)
  }
  expectOnAllReplicas(cluster)
})

test('all nodes learn without gossipsub that an operator has forgotten a member', () => {
  const cluster = largeCluster()
  const others = cluster.ids.filter((id) => id !== n2)
  vi.spyOn(cluster.network.host(n1) as Transport, 'broadcast').mockReturnValue()
  for (const id of others) cluster.network.cut(id, n2)
  for (const id of others) cluster.hangUp(id, n2)
  cluster.advance(6_000)
  cluster.node(n1).replica.membership.forceLeave(n2, cluster.nowMs)
  cluster.advance(1_000)
  for (const id of others)
    expect(cluster.node(id).replica.membership.record(n2)?.state).toBe('left')
})

test('no count is lost with one of two zones', () => {
  const described = Array.from({ length: 12 }, (_, at) => {
    return [`n${at + 1}`, { ...SETTINGS, zone: at % 2 === 0 ? 'a' : 'b' }] as const
  })
  const cluster = usedCluster({ descriptions: Object.fromEntries(described) })
  for (const [id, { zone }] of described) if (zone === 'b') cluster.kill(id as NodeId)
  cluster.advance(1_000)
  expect(remainingAt(cluster, n1)).toEqual(KEYS.map(() => 40))
  expect(cluster.node(n1).replica.lostCopies.members).toEqual([])
})

test('nodes report that copies may be lost while three members are missing', () => {
  const cluster = largeCluster()
  const lost = () => cluster.node(n1).replica.lostCopies.members.length
  const seen = cluster.ids.slice(1, 4).map((id) => {
    cluster.network.isolate(id)
    cluster.until(() => !cluster.node(n1).replica.membership.placement.has(id), 5_000)
    return lost()
  })
  expect(seen).toEqual([0, 0, 3])
  cluster.network.healAll()
  cluster.until(() => lost() === 0, 3_000)
})

describe('the counts of nodes that leave', () => {
  test('are awaited for as long as the links are congested', () => {
    let isCongested = false
    const cluster = usedCluster({ isCongested: () => isCongested })
    const isComplete = () => cluster.node(n2).replica.handOver.isComplete
    isCongested = true
    cluster.node(n2).leave(cluster.nowMs)
    expect(() => cluster.until(isComplete, 6_000)).toThrow('did not come true')
    isCongested = false
    cluster.until(isComplete, 500)
  })

  test('are not confirmed while the node is cut off, but when its peers return', () => {
    const cluster = usedCluster()
    for (const id of cluster.ids.slice(1)) cluster.network.cut(id, n1)
    cluster.node(n1).leave(cluster.nowMs)
    const { handOver } = cluster.node(n1).replica
    cluster.advance(6_000)
    expect([handOver.isComplete, handOver.isConfirmed]).toEqual([false, false])
    cluster.network.healAll()
    cluster.until(() => handOver.isComplete, 3_000)
    expect(handOver.isConfirmed).toBe(true)
  })

  test.each([0, 20, 100])('reach the only one that stays, if one leaves every %i ms', (everyMs) => {
    const cluster = usedCluster()
    const running = new Map(
      cluster.ids.slice(1).map((id, at) => [id, cluster.nowMs + at * everyMs]),
    )
    cluster.until(() => {
      for (const [id, leavesMs] of running) {
        const { membership, handOver } = cluster.node(id).replica
        if (cluster.nowMs < leavesMs) continue
        if (membership.self.state !== 'left') {
          cluster.node(id).leave(cluster.nowMs)
          continue
        }
        if (!handOver.isComplete) continue
        cluster.kill(id)
        running.delete(id)
      }
      return running.size === 0
    }, HAND_OVER_TURNS_MS_MAX)
    expect(remainingAt(cluster, n1)).toEqual(KEYS.map(() => 40))
  })

  test('are reported as lost if the node that stays has no room for them', () => {
    const cluster = usedCluster({ keysMax: 40 })
    for (const id of cluster.ids.slice(1)) cluster.node(id).leave(cluster.nowMs)
    cluster.advance(HAND_OVER_TURNS_MS_MAX)
    const dropped = cluster
      .events(n1)
      .flatMap((one) => (one.type === 'hand_over_dropped' ? one.peer : []))
    expect(dropped.length).toBeGreaterThanOrEqual(3)
    expect(cluster.node(n1).replica.lostCopies.members).toEqual(dropped)
  })

  test('get new replicas by a comparison, if a node ends before it has handed them over', () => {
    const cluster = usedCluster()
    cluster.node(n2).leave(cluster.nowMs)
    cluster.advance(5)
    cluster.kill(n2)
    cluster.advance(2_500)
    expectOnAllReplicas(cluster)
    expect(cluster.events(n1)).toContainEqual({ type: 'hand_over_aborted', peer: n2 })
  })
})

test('a joiner gets what quiet keys have used under a former limit', () => {
  const rules = [DEMO, SLOW]
  const cluster = usedCluster({ rules })
  rules[1] = { name: 'slow', limits: [{ rate: { count: 100, periodMs: 86_400_000 }, burst: 100 }] }
  for (const id of cluster.ids) cluster.node(id).changeRules(rules, cluster.nowMs)
  cluster.kill(n2)
  cluster.advance(3_000)
  // It knows the ring before it reaches most of its peers.
  for (const id of cluster.ids.slice(2)) cluster.network.cut(id, n2)
  cluster.start(n2)
  cluster.advance(100)
  cluster.network.healAll()
  cluster.settle()
  cluster.advance(1_000)
  expect(remainingAt(cluster, n1)).toEqual(KEYS.map(() => 40))
})

test('an urgent count goes to the replicas of its key at once, and the counts of other keys wait', () => {
  const cluster = largeCluster()
  const { limiter } = cluster.node(n1)
  const keys = Array.from({ length: 600 }, (_, index) => `customer ${index}`)
  const [urgent = '', ...others] = keys.filter((key) => replicasOf(cluster, key)[0] === n1)
  const copiesOf = (key: string) =>
    replicasOf(cluster, key).filter((id) => cluster.counts(id, [key], 'slow').length > 0).length
  // A round has just been sent, so the next one is half a second away.
  cluster.check(n1, { rule: 'slow', key: others.pop() as string })
  cluster.until(() => limiter.dirtyKeys === 0, 1_000)
  for (const key of others) cluster.check(n1, { rule: 'slow', key })
  cluster.check(n1, { rule: 'slow', key: urgent, cost: 60 })
  cluster.advance(100)
  expect(copiesOf(urgent)).toBe(3)
  expect(new Set(others.map(copiesOf))).toEqual(new Set([1]))
  cluster.advance(turnMsMax(500, cluster.ids.length))
  expect(new Set(others.map(copiesOf))).toEqual(new Set([3]))
})

test('a calm node begins a comparison every two minutes', () => {
  const cluster = usedCluster({ nodes: 9 })
  cluster.advance(SETTLED_RING_MS)
  const digests = vi.spyOn(cluster.node(n1).limiter, 'digest')
  cluster.advance(CALM_ANTI_ENTROPY_INTERVAL_MS + ANTI_ENTROPY_INTERVAL_MS)
  // It also computes digests to answer those of a peer, which are the third argument.
  expect(digests.mock.calls.filter(([, , ofPeer]) => ofPeer === undefined)).toHaveLength(1)
})
