import { describe, expect, test } from 'vitest'
import { Heartbeats } from '../../../cluster/gossip/heartbeats.ts'
import type { HeartbeatMessage } from '../../../cluster/message.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { seededRandom } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { NOW_MS, tableOf } from '../membership/member-table.ts'

const HEARTBEAT: HeartbeatMessage = {
  type: 'heartbeat',
  incarnation: 1,
  sentMs: NOW_MS,
  view: 0,
  needsSignOfLife: false,
  gossipSequence: 0,
}

/** Node n1, which knows n2 and n3 and is linked with n2. */
function createHeartbeats() {
  const membership = tableOf(memberRecord(n2), memberRecord(n3))
  const outbox = new Outbox()
  const heartbeats = new Heartbeats(membership, outbox, seededRandom(1))
  const link = (id: NodeId, nowMs = NOW_MS) => {
    membership.onLinkUp(id, nowMs)
    heartbeats.onLinkUp(id, nowMs)
  }
  link(n2)
  /** The receivers of heartbeats, and whether each is reported as unheard. */
  const sendHeartbeats = (nowMs: number) => {
    heartbeats.checkContacts(true, nowMs)
    heartbeats.send(nowMs)
    return takeSent()
  }
  const takeSent = () =>
    outbox.takeEffects().messages.map((outbound) => {
      if (outbound.type !== 'send' || outbound.message.type !== 'heartbeat')
        throw new Error('no beat')
      return [outbound.to, outbound.message.needsSignOfLife]
    })
  return { membership, heartbeats, link, sendHeartbeats, takeSent }
}

test('every linked peer gets a heartbeat, which says whether the peer was heard recently', () => {
  const { heartbeats, link, sendHeartbeats } = createHeartbeats()
  expect(sendHeartbeats(NOW_MS)).toEqual([[n2, false]])
  link(n3)
  heartbeats.onHeartbeat(n3, HEARTBEAT, NOW_MS + 500)
  expect(sendHeartbeats(NOW_MS + 749)).toEqual([
    [n2, false],
    [n3, false],
  ])
  expect(sendHeartbeats(NOW_MS + 750)).toEqual([
    [n3, false],
    [n2, true],
  ])
})

test('a member without a link may not hear this node; a member that is gone does not matter', () => {
  const { membership, heartbeats } = createHeartbeats()
  heartbeats.checkContacts(true, NOW_MS)
  expect(heartbeats.isUnheard).toBe(true)
  membership.onConnectionRefused(n3, NOW_MS)
  heartbeats.checkContacts(true, NOW_MS)
  expect(heartbeats.isUnheard).toBe(false)
})

test('if a peer becomes silent, both nodes know before the next tick that it may not hear this one', () => {
  const { heartbeats, link, takeSent } = createHeartbeats()
  link(n3)
  expect(heartbeats.checkContacts(true, NOW_MS)).toBe(false)
  heartbeats.onHeartbeat(n2, HEARTBEAT, NOW_MS + 300)
  expect(heartbeats.checkContacts(false, NOW_MS + 749)).toBe(false)
  expect(takeSent()).toEqual([])
  expect(heartbeats.checkContacts(false, NOW_MS + 750)).toBe(true)
  expect(takeSent()).toEqual([[n3, true]])
  expect(heartbeats.checkContacts(true, NOW_MS + 760)).toBe(false)
  expect(takeSent()).toEqual([])
  expect(heartbeats.isUnheard).toBe(true)
  heartbeats.onHeartbeat(n3, HEARTBEAT, NOW_MS + 770)
  heartbeats.checkContacts(true, NOW_MS + 780)
  expect(heartbeats.isUnheard).toBe(false)
})

test('a peer that reports this node as unheard is believed until it says otherwise', () => {
  const { heartbeats, link } = createHeartbeats()
  link(n3)
  heartbeats.checkContacts(true, NOW_MS)
  heartbeats.onHeartbeat(n2, { ...HEARTBEAT, needsSignOfLife: true }, NOW_MS + 10)
  expect(heartbeats.checkContacts(false, NOW_MS + 10)).toBe(true)
  heartbeats.onHeartbeat(n2, HEARTBEAT, NOW_MS + 20)
  heartbeats.checkContacts(true, NOW_MS + 30)
  expect(heartbeats.isUnheard).toBe(false)
})

test('after a lost link, this node immediately counts as possibly unheard', () => {
  const { heartbeats, link } = createHeartbeats()
  link(n3)
  heartbeats.checkContacts(true, NOW_MS)
  heartbeats.onLinkDown(n3)
  expect(heartbeats.checkContacts(false, NOW_MS + 10)).toBe(true)
})

/**
 * Five nodes that have exchanged everything, and which of them send gossip within the given time.
 */
function idleCluster(delayMs = 1, seed = 1) {
  const delay = { minMs: delayMs, maxMs: delayMs }
  const cluster = settledCluster({ nodes: 5, seed, network: { delay } })
  cluster.advance(5_000)
  const gossipingNodes = (durationMs: number) => {
    cluster.authors.length = 0
    cluster.advance(durationMs)
    return [...new Set(cluster.authors)].sort()
  }
  const suspected = () =>
    cluster.ids.flatMap((id) =>
      cluster.events(id).filter((event) => event.type === 'member' && event.state === 'suspect'),
    )
  return { cluster, gossipingNodes, suspected }
}

describe('an idle cluster', () => {
  test('sends no gossip', () => {
    const { gossipingNodes, suspected } = idleCluster()
    expect(gossipingNodes(10_000)).toEqual([])
    expect(suspected()).toEqual([])
  })

  test.each([
    ['either way', 1, 1],
    ['one way', 1, 1],
    ['one way', 100, 3],
  ])(
    'gossips from both ends of a link that is cut %s, and suspects no member %i ms away',
    (direction, delayMs, seed) => {
      const { cluster, gossipingNodes, suspected } = idleCluster(delayMs, seed)
      const [a, b] = cluster.ids as [NodeId, NodeId]
      if (direction === 'one way') cluster.network.cutOneWay(a, b)
      else cluster.network.cut(a, b)
      expect(gossipingNodes(20_000)).toEqual([a, b])
      expect(suspected()).toEqual([])
      cluster.network.healAll()
      cluster.advance(2_000)
      expect(gossipingNodes(10_000)).toEqual([])
    },
  )
})
