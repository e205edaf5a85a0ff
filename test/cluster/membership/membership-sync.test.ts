import { describe, expect, it } from 'vitest'
import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../cluster/membership/cluster-mode.ts'
import { Membership } from '../../../cluster/membership/membership.ts'
import {
  MEMBERSHIP_SYNCS_PER_INTERVAL,
  MembershipSync,
} from '../../../cluster/membership/membership-sync.ts'
import type { Message } from '../../../cluster/message.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { FRAME_MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'

const GOSSIP_MS = 500
const START_MS = 1_000_000
/** A time when the ring has been stable for long. */
const LATER_MS = START_MS + 60_000
const PEER = 'n1' as NodeId
const SMALL_PEERS = SMALL_CLUSTER_MEMBERS_MAX - 1

/** Node n0, linked with this many active peers. */
function createSync(peers: number) {
  const membership = new Membership(memberRecord('n0'), GOSSIP_MS, START_MS)
  for (let index = 1; index <= peers; index++) {
    membership.merge(memberRecord(`n${index}`), START_MS)
    membership.onLinkUp(`n${index}` as NodeId, START_MS)
  }
  const outbox = new Outbox()
  const sync = new MembershipSync(membership, outbox, GOSSIP_MS, {
    peers: new Map(),
    objectionToJoiners: undefined,
  })
  /**
   * Number of members that the sync messages of this turn send to `PEER`, counting this node once.
   */
  const sentMembers = () => {
    const ids = new Set<NodeId>()
    for (const outbound of outbox.takeEffects().messages) {
      expect(outbound).toMatchObject({
        type: 'send',
        to: PEER,
        message: { type: 'membership-sync' },
      })
      const message: Message = outbound.message
      if (message.type !== 'membership-sync') continue
      expect(message.members.length).toBeLessThanOrEqual(FRAME_MEMBERS_MAX)
      for (const { id } of message.members) ids.add(id)
    }
    return ids.size
  }
  return { membership, sync, outbox, sentMembers }
}

describe('a new link', () => {
  it('gets all members in a cluster that is small', () => {
    const { sync, sentMembers } = createSync(SMALL_PEERS)
    sync.onLinkUp(PEER, LATER_MS)
    expect(sentMembers()).toBe(SMALL_PEERS + 1)
  })

  it('gets only the record of the node itself in a larger cluster', () => {
    const { sync, sentMembers } = createSync(SMALL_PEERS + 1)
    sync.onLinkUp(PEER, LATER_MS)
    expect(sentMembers()).toBe(1)
  })

  it('also gets the nodes that are joining a larger cluster', () => {
    const { membership, sync, sentMembers } = createSync(SMALL_PEERS + 1)
    membership.onLinkUp('new' as NodeId, LATER_MS)
    membership.merge(memberRecord('new', 'joining'), LATER_MS)
    sync.onLinkUp(PEER, LATER_MS)
    expect(sentMembers()).toBe(2)
  })
})

describe('a peer with another view', () => {
  it('gets all members, once per gossip interval', () => {
    const { sync, sentMembers } = createSync(SMALL_PEERS)
    sync.onViewMismatch(PEER, LATER_MS)
    expect(sentMembers()).toBe(SMALL_PEERS + 1)
    sync.onViewMismatch(PEER, LATER_MS + GOSSIP_MS - 1)
    expect(sentMembers()).toBe(0)
    sync.onViewMismatch(PEER, LATER_MS + GOSSIP_MS)
    expect(sentMembers()).toBe(SMALL_PEERS + 1)
  })

  it('gets nothing from a node in a large cluster that has answered enough others in this interval', () => {
    const { sync, outbox, sentMembers } = createSync(200)
    for (let index = 2; index <= 200; index++) sync.onViewMismatch(`n${index}` as NodeId, LATER_MS)
    const answered = outbox.takeEffects().messages.map((one) => one.type === 'send' && one.to)
    expect(new Set(answered).size).toBe(MEMBERSHIP_SYNCS_PER_INTERVAL)
    sync.onViewMismatch(PEER, LATER_MS + GOSSIP_MS - 1)
    expect(sentMembers()).toBe(0)
    sync.onViewMismatch(PEER, LATER_MS + GOSSIP_MS)
    expect(sentMembers()).toBe(201)
  })

  it('gets nothing from a node in a large cluster whose own ring has just changed', () => {
    const { sync, sentMembers } = createSync(200)
    sync.onViewMismatch(PEER, START_MS + GOSSIP_MS - 1)
    expect(sentMembers()).toBe(0)
  })

  it('gets nothing from a node that has left a large cluster', () => {
    const { membership, sync, sentMembers } = createSync(200)
    membership.setOwnState('left', START_MS)
    sync.onViewMismatch(PEER, LATER_MS)
    expect(sentMembers()).toBe(0)
  })

  it('always gets all members if its ring is empty', () => {
    const { sync, sentMembers } = createSync(200)
    sync.onNewPeer(PEER, START_MS)
    expect(sentMembers()).toBe(201)
  })
})

it('tells a peer that asks about a dead member when the majority has outvoted it', () => {
  const { membership, sync, sentMembers } = createSync(SMALL_PEERS)
  const { id } = memberRecord('lost')
  membership.merge(memberRecord(id), START_MS)
  membership.merge(memberRecord(id, 'dead'), LATER_MS)
  const ask = (isOutvoted: boolean) => {
    const vote = { part: 0.1, isOutvoted }
    sync.onAbsences(PEER, [{ id, forMs: 9_000, deadForMs: 0, evidence: [], vote }], LATER_MS)
    return sentMembers()
  }
  expect(ask(false)).toBe(0)

  membership.merge(memberRecord('new', 'joining'), LATER_MS)
  membership.merge(memberRecord('new'), LATER_MS)

  expect(membership.votes.outvotedCount).toBe(1)
  expect([ask(false), ask(true)]).toEqual([2, 0])
})
