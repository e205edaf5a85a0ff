import { describe, expect, it } from 'vitest'
import { SEED_JOIN_TIMEOUT_MS } from '../../../cluster/membership/join-barrier.ts'
import { REFUSAL_MS } from '../../../cluster/membership/refusals.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n1, n2, n3 } from '../../support/core/nodes.ts'
import { VirtualCluster, type VirtualClusterOptions } from '../../support/core/virtual-cluster.ts'

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000]
const YEAR_MS = 365 * 24 * HOUR_MS
const RULES = [{ name: 'demo', limits: [{ rate: { count: 5, periodMs: HOUR_MS }, burst: 5 }] }]

/** All nodes but the last one run. That one has never started. */
function clusterWithoutLast(options: VirtualClusterOptions = {}): VirtualCluster {
  const cluster = new VirtualCluster({ rules: RULES, ...options })
  cluster.kill(cluster.ids.at(-1) as NodeId)
  cluster.advance(4_000)
  return cluster
}

function startWithClock(cluster: VirtualCluster, id: NodeId, offsetMs: number): void {
  cluster.clockOffsetsMs.set(id, offsetMs)
  cluster.start(id)
  cluster.advance(4_000)
}

const refusalsOf = (cluster: VirtualCluster, id: NodeId) => cluster.node(id).replica.refusals
const stateOf = (cluster: VirtualCluster, id: NodeId) =>
  cluster.node(id).replica.membership.self.state
const refusedNodes = (cluster: VirtualCluster) =>
  cluster.ids.filter((id) => refusalsOf(cluster, id).isRefused)

function reasonsOf(cluster: VirtualCluster, id: NodeId): string[] {
  const peers = [...refusalsOf(cluster, id).peers]
  return peers.map(([peer, { own, theirs }]) => `${peer} ${(own ?? theirs)?.reason}`).sort()
}

function isEverExact(cluster: VirtualCluster, id: NodeId): boolean {
  const keys = ['a', 'b', 'c', 'd', 'e', 'f']
  return keys.some((key) => cluster.check(id, { key }).consistency === 'exact')
}

describe('a joiner with a wrong clock', () => {
  it.each([2 * MINUTE_MS, YEAR_MS, -HOUR_MS])('stays out if it is wrong by %i ms', (offsetMs) => {
    const cluster = clusterWithoutLast()
    startWithClock(cluster, n3, offsetMs)
    expect(stateOf(cluster, n3)).toBe('joining')
    expect(refusedNodes(cluster)).toEqual([n3])
    expect([isEverExact(cluster, n1), isEverExact(cluster, n3)]).toEqual([true, false])
    expect(cluster.check(n3, { key: 'g' }).consistency).toBe('partitioned')
    expect(reasonsOf(cluster, n1)).toEqual(['n3 clock'])
    expect(reasonsOf(cluster, n3)).toEqual(['n1 clock', 'n2 clock'])
    expect(cluster.events(n1).filter(({ type }) => type === 'peer_refused')).toHaveLength(1)
  })

  it('stays out of a large cluster', () => {
    const cluster = clusterWithoutLast({ nodes: 10 })
    const last = 'n10' as NodeId
    startWithClock(cluster, last, HOUR_MS)
    expect([stateOf(cluster, last), refusedNodes(cluster)]).toEqual(['joining', [last]])
  })

  it('joins with all counts when its time has jumped forward', () => {
    const cluster = clusterWithoutLast()
    const keys = ['a', 'b', 'c', 'd', 'e', 'f']
    for (const key of keys) cluster.check(n1, { key, cost: 5 })
    startWithClock(cluster, n3, -HOUR_MS)
    cluster.clockOffsetsMs.delete(n3)
    cluster.settle()
    cluster.advance(1_000)
    expect(cluster.ids.flatMap((id) => reasonsOf(cluster, id))).toEqual([])
    expect(keys.filter((key) => cluster.check(n3, { key }).allowed)).toEqual([])
    expect(isEverExact(cluster, n3)).toBe(true)
  })

  it('joins when the time of its start has come', () => {
    const cluster = clusterWithoutLast()
    startWithClock(cluster, n3, 10_000)
    expect(refusedNodes(cluster)).toEqual([n3])
    cluster.settle()
    expect(refusedNodes(cluster)).toEqual([])
  })

  it('stays out if it can take only the older members', () => {
    const cluster = clusterWithoutLast()
    cluster.advance(10_000)
    cluster.kill(n2)
    startWithClock(cluster, n2, 0)
    startWithClock(cluster, n3, -16_000)
    expect(cluster.node(n3).replica.membership.record(n1)).toBeDefined()
    expect([stateOf(cluster, n3), refusedNodes(cluster)]).toEqual(['joining', [n3]])
  })

  it('does not disturb a single node, which keeps nothing of it', () => {
    const cluster = clusterWithoutLast({
      nodes: 2,
      overrides: (id) => ({ joinsCluster: id !== n1 }),
    })
    startWithClock(cluster, n2, -HOUR_MS)
    expect([refusedNodes(cluster), isEverExact(cluster, n1)]).toEqual([[n2], true])
    cluster.kill(n2)
    cluster.advance(100)
    expect(reasonsOf(cluster, n1)).toEqual([])
  })

  it('does not keep out a joiner with the right clock', () => {
    const cluster = clusterWithoutLast()
    cluster.kill(n2)
    startWithClock(cluster, n3, HOUR_MS)
    startWithClock(cluster, n2, 0)
    expect([stateOf(cluster, n2), refusedNodes(cluster)]).toEqual(['active', [n3]])
  })
})

it.each([3_000, -3_000])(
  'no node objects to a joiner if one clock is wrong by %i ms',
  (offsetMs) => {
    const cluster = clusterWithoutLast({ nodes: 4 })
    cluster.kill(n2)
    startWithClock(cluster, n2, offsetMs)
    startWithClock(cluster, 'n4' as NodeId, 0)
    const events = cluster.ids.flatMap((id) => cluster.events(id))
    expect(events.filter(({ type }) => type === 'peer_refused')).toEqual([])
  },
)

describe('a node without seeds that the others dial', () => {
  const overrides = (id: NodeId) => ({ joinsCluster: id !== n2 })

  it.each([HOUR_MS, -HOUR_MS])('is refused with a clock that is wrong by %i ms', (offsetMs) => {
    const cluster = clusterWithoutLast({ nodes: 2, overrides })
    startWithClock(cluster, n2, offsetMs)
    cluster.advance(SEED_JOIN_TIMEOUT_MS)
    expect([refusedNodes(cluster), isEverExact(cluster, n2)]).toEqual([[n2], false])
  })

  it('is refused if it places keys differently', () => {
    const description = { rules: 'abc', gossipIntervalMs: 500, fanout: 3 }
    const descriptions = {
      n1: { ...description, keyPlacement: 'aaaa' },
      n2: { ...description, keyPlacement: 'bbbb' },
    }
    const cluster = clusterWithoutLast({ nodes: 2, overrides, descriptions })
    startWithClock(cluster, n2, 0)
    expect([refusedNodes(cluster), isEverExact(cluster, n2)]).toEqual([[n2], false])
  })
})

it('a joiner stays out while its peers know a later process with its identity', () => {
  const cluster = clusterWithoutLast()
  cluster.advance(5_000)
  startWithClock(cluster, n3, 0)
  cluster.kill(n3)
  startWithClock(cluster, n3, -6_000)
  expect([stateOf(cluster, n3), refusedNodes(cluster)]).toEqual(['joining', [n3]])
  expect(reasonsOf(cluster, n1)).toEqual(['n3 identity'])
  cluster.advance(3_000)
  expect(cluster.node(n1).replica.membership.record(n3)?.state).toBe('dead')
})

it('a member is refused when a later process has taken its identity', () => {
  const cluster = new VirtualCluster()
  cluster.advance(2_000)
  outdate(cluster, n3)
  cluster.advance(REFUSAL_MS + 2_000)
  expect([refusedNodes(cluster), isEverExact(cluster, n3)]).toEqual([[n3], false])
})

function outdate(cluster: VirtualCluster, id: NodeId): void {
  const { self } = cluster.node(id).replica.membership
  const later = { ...self, incarnation: self.incarnation + 1 }
  for (const other of cluster.ids.filter((other) => other !== id))
    cluster.node(other).replica.membership.merge(later, cluster.nowMs)
}

it('a member is refused, too, if the later process keeps ending its links', () => {
  const cluster = new VirtualCluster()
  cluster.advance(2_000)
  outdate(cluster, n3)
  const node = cluster.node(n3)
  for (let round = 0; round < 4; round++) {
    cluster.advance(2_000)
    for (const peer of [n1, n2]) {
      node.receive(peer, { type: 'link-down', isClosedByPeer: true }, cluster.nowMs)
      node.tick(cluster.nowMs)
      node.receive(peer, { type: 'link-up', protocolVersion: PROTOCOL_VERSION }, cluster.nowMs)
    }
  }
  expect(refusedNodes(cluster)).toEqual([n3])
  for (const id of [n1, n2]) cluster.kill(id)
  cluster.advance(3 * REFUSAL_MS)
  expect(reasonsOf(cluster, n3)).toEqual([])
})

it('a late heartbeat of a process that has restarted since then is no refusal', () => {
  const cluster = new VirtualCluster()
  cluster.advance(2_000)
  const { incarnation } = cluster.node(n3).replica.membership.self
  outdate(cluster, n3)
  const node = cluster.node(n1)
  const { view } = node.replica.membership.placement
  const heartbeat = { incarnation, view, sentMs: cluster.nowMs, gossipSequence: 0 }
  node.receive(n3, { type: 'heartbeat', needsSignOfLife: false, ...heartbeat }, cluster.nowMs)
  node.tick(cluster.nowMs)
  expect([refusalsOf(cluster, n1).rivals, reasonsOf(cluster, n1)]).toEqual([0, []])
})

it('a joiner stays out of a full cluster', () => {
  const cluster = clusterWithoutLast({ nodes: 2 })
  const { membership } = cluster.node(n1).replica
  for (let count = 1; count < MEMBERS_MAX; count++)
    membership.merge(memberRecord(`other-${count}`, 'joining'), cluster.nowMs)
  cluster.start(n2)
  cluster.advance(50)
  expect([refusedNodes(cluster), reasonsOf(cluster, n2)]).toEqual([[n2], ['n1 full']])
})

describe('nodes that answer, but open no link', () => {
  function nodeWith(addresses: string[], options: VirtualClusterOptions = {}) {
    const overrides = (id: NodeId) => ({
      listRefusedLinks: () => (id === n1 ? addresses : []),
      ...options.overrides?.(id),
    })
    return clusterWithoutLast({ nodes: 2, ...options, overrides })
  }

  it('refuse a joiner for as long as they answer', () => {
    const addresses = ['a']
    const cluster = nodeWith(addresses)
    cluster.advance(REFUSAL_MS)
    expect(refusedNodes(cluster)).toEqual([n1])
    expect(refusalsOf(cluster, n1).isReported).toBe(true)
    addresses.pop()
    cluster.advance(100)
    const reports = cluster.events(n1).filter((event) => event.type === 'node_refused')
    expect(refusedNodes(cluster)).toEqual([])
    expect(reports.map(({ isRefused }) => isRefused)).toEqual([true, false])
    addresses.push('a')
    cluster.advance(100)
    expect(refusedNodes(cluster)).toEqual([n1])
    expect(refusalsOf(cluster, n1).isReported).toBe(false)
  })

  it('do not refuse a joiner that has as many peers', () => {
    expect(refusedNodes(nodeWith(['a'], { nodes: 3 }))).toEqual([])
  })

  describe('keep out a joiner whose only peer they refuse', () => {
    it('until they are gone', () => {
      const addresses = ['a', 'b']
      const cluster = nodeWith(addresses)
      startWithClock(cluster, n2, 0)
      expect([stateOf(cluster, n2), refusedNodes(cluster)]).toEqual(['joining', [n1, n2]])
      expect([isEverExact(cluster, n2), reasonsOf(cluster, n2)]).toEqual([false, ['n1 refused']])
      addresses.length = 0
      cluster.settle()
      expect([refusedNodes(cluster), isEverExact(cluster, n2)]).toEqual([[], true])
    })

    it('unless the two are as many', () => {
      const cluster = nodeWith(['a'])
      startWithClock(cluster, n2, 0)
      expect([stateOf(cluster, n2), refusedNodes(cluster)]).toEqual(['active', []])
      expect(reasonsOf(cluster, n2)).toEqual([])
    })
  })

  it('refuse a joiner whose only peers are workers of its host', () => {
    const overrides = () => ({ isSibling: () => true })
    expect(refusedNodes(nodeWith(['a'], { nodes: 3, overrides }))).toEqual([n1])
  })

  it('refuse a node in service only if they are two, and after a while', () => {
    const addresses: string[] = []
    const cluster = nodeWith(addresses, { overrides: () => ({ countUnreachedSeeds: () => 0 }) })
    addresses.push('a')
    cluster.advance(REFUSAL_MS + 100)
    addresses.push('b')
    cluster.advance(REFUSAL_MS - 100)
    expect([refusedNodes(cluster), isEverExact(cluster, n1)]).toEqual([[], true])
    cluster.advance(200)
    expect([refusedNodes(cluster), isEverExact(cluster, n1)]).toEqual([[n1], false])
  })

  it('do not refuse a node in service while they are only slow', () => {
    const slow: string[] = []
    const overrides = () => ({ listRefusedLinks: (isNew: boolean) => (isNew ? slow : []) })
    const cluster = nodeWith([], { overrides })
    slow.push('a', 'b')
    cluster.advance(REFUSAL_MS + 100)
    expect(refusedNodes(cluster)).toEqual([])
  })

  it('never refuse a node in service that has a peer', () => {
    const addresses: string[] = []
    const cluster = nodeWith(addresses, { nodes: 3 })
    addresses.push('a', 'b', 'c')
    cluster.advance(REFUSAL_MS + 100)
    expect(refusedNodes(cluster)).toEqual([])
  })
})
