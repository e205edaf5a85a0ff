import { expect, test } from 'vitest'
import { GossipSchedule } from '../../../cluster/gossip/gossip-schedule.ts'
import { Gossiper } from '../../../cluster/gossip/gossiper.ts'
import { Heartbeats } from '../../../cluster/gossip/heartbeats.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { seededRandom } from '../../../cluster/random.ts'
import type { ReplicatedState } from '../../../cluster/replicated-state.ts'
import { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import { type Counts, NO_COUNTS } from '../../../crdt/counts.ts'
import { memberRecord, n2, n3, n4 } from '../../support/core/nodes.ts'
import { GOSSIP_MS, NOW_MS, tableOf } from '../membership/member-table.ts'

const COUNTS: Counts = {
  actors: [],
  blocks: [{ rule: 'rule', sliceMs: [1], base: [1], entries: [] }],
}

/** Node n1, linked with n2, which is joining, and n3, which is in the ring. */
function createGossiper() {
  const membership = tableOf(memberRecord(n2, 'joining'), memberRecord(n3))
  for (const id of [n2, n3]) membership.onLinkUp(id, NOW_MS)
  const outbox = new Outbox()
  const random = seededRandom(1)
  const state = {} as ReplicatedState
  const schedule = new GossipSchedule(state, random, GOSSIP_MS, NOW_MS)
  const replicaSets = new ReplicaSets(membership, GOSSIP_MS)
  const heartbeats = new Heartbeats(membership, outbox, seededRandom(1))
  const gossiper = new Gossiper(membership, schedule, heartbeats, replicaSets, outbox)
  /** The recipients of this message. */
  const publish = (counts: Counts) => {
    gossiper.publish(counts, NOW_MS)
    const { messages } = outbox.takeEffects()
    return messages.map((outbound) => (outbound.type === 'send' ? outbound.to : 'all'))
  }
  return { membership, publish }
}

test('counts are broadcast, and also sent to joining members on the stream', () => {
  expect(createGossiper().publish(COUNTS)).toEqual(['all', 'n2'])
})

test('gossip without counts is broadcast, and not sent on streams', () => {
  expect(createGossiper().publish(NO_COUNTS)).toEqual(['all'])
})

test('members that have joined, have left or are not linked get no gossip on the stream', () => {
  const { membership, publish } = createGossiper()
  membership.merge(memberRecord('n2', 'active'), NOW_MS)
  expect(publish(COUNTS)).toEqual(['all'])
  membership.merge(memberRecord('n4', 'joining'), NOW_MS)
  expect(publish(COUNTS)).toEqual(['all'])
  membership.onLinkUp(n4, NOW_MS)
  expect(publish(COUNTS)).toEqual(['all', 'n4'])
  membership.onLinkDown(n4, NOW_MS)
  expect(publish(COUNTS)).toEqual(['all'])
})
