import type { NodeId } from '../crdt/node-id.ts'
import { AntiEntropy } from './anti-entropy/anti-entropy.ts'
import { EntryReplication } from './entries/entry-replication.ts'
import { GossipSchedule } from './gossip/gossip-schedule.ts'
import { Gossiper } from './gossip/gossiper.ts'
import { Heartbeats } from './gossip/heartbeats.ts'
import { HandOver } from './hand-over/hand-over.ts'
import { HandOverReceiver } from './hand-over/hand-over-receiver.ts'
import { ClockOffsets } from './membership/clock-offsets.ts'
import { createMembership } from './membership/create-membership.ts'
import { EvidenceSources } from './membership/evidence/evidence-sources.ts'
import { JoinBarrier } from './membership/join-barrier.ts'
import { MembershipSync } from './membership/membership-sync.ts'
import { PeerMetadataTable } from './membership/peer-metadata.ts'
import { Refusals } from './membership/refusals.ts'
import { SeedContact } from './membership/seed-contact.ts'
import type { MemberRecord } from './message.ts'
import { Outbox } from './outbox.ts'
import { Reachability } from './partition/reachability.ts'
import type { PeerObserver } from './peer-observer.ts'
import { DisplacedKeys } from './push/displaced-keys.ts'
import { DrainCopies } from './push/drain-copies.ts'
import { Pusher } from './push/pusher.ts'
import { Regions } from './regions/regions.ts'
import type { ReplicaDependencies, ReplicaOptions } from './replica-options.ts'
import { LostCopies } from './replication/lost-copies.ts'
import { ReplicaSets } from './replication/replica-sets.ts'
import { AwaitedKeys } from './routing/awaited-keys.ts'
import { Forwarder } from './routing/forwarder.ts'
import { KeyQueues } from './routing/key-queues.ts'
import { OwnershipTransfer } from './routing/ownership-transfer.ts'
import { RequestRouter } from './routing/request-router.ts'
import { RouteSelector } from './routing/route-selector.ts'
import { Load } from './scheduler/load.ts'
import { TickSchedule } from './scheduler/tick-schedule.ts'
import { WorkBudget } from './scheduler/work-budget.ts'

/** All parts of one `Replica`. Each takes from this object those that it needs. */
export type ReplicaParts = ReturnType<typeof createParts>

type MemberParts = ReturnType<typeof createMemberParts>

/** Creates the parts and connects them. The order of their draws from `random` is part of each recorded run. */
export function createParts(
  self: MemberRecord,
  dependencies: ReplicaDependencies,
  options: ReplicaOptions,
  nowMs: number,
) {
  const members = createMemberParts(self, dependencies, options, nowMs)
  const replication = createReplicationParts(members, options, nowMs)
  const { membership, regions, forwarder } = members
  const routeSelector = new RouteSelector(membership, regions, forwarder)
  const all = { ...members, ...replication, routeSelector, keyQueues: new KeyQueues() }
  return {
    ...all,
    requestRouter: new RequestRouter(all),
    reachability: new Reachability(membership, () => forwarder.unresponsivePeers()),
    tickSchedule: new TickSchedule(all, nowMs),
  }
}

/** In the order of notification: membership comes before the parts that query it. */
export function peerObserversOf(parts: ReplicaParts): readonly PeerObserver[] {
  return [
    parts.clockOffsets,
    parts.membership,
    parts.refusals,
    parts.zones,
    parts.lostCopies,
    parts.handOver,
    parts.joinBarrier,
    parts.heartbeats,
    // Before all parts that send something, because a peer must know first who this is.
    parts.peerMetadata,
    parts.membershipSync,
    parts.entries,
    parts.handOverReceiver,
    parts.antiEntropy,
    parts.ownershipTransfer,
    parts.requestRouter,
    parts.overshoot ?? {},
  ]
}

/** Who the members are, whether they answer, and which keys each of them has. */
function createMemberParts(
  self: MemberRecord,
  dependencies: ReplicaDependencies,
  options: ReplicaOptions,
  nowMs: number,
) {
  const { state, random } = dependencies
  const { gossipIntervalMs, forwardTimeoutMs, description } = options
  const [outbox, load] = [new Outbox(), new Load()]
  const membership = createMembership(self, options, nowMs)
  const peerMetadata = new PeerMetadataTable(description, membership, outbox)
  const regions = new Regions(membership, peerMetadata)
  const { incarnation } = self
  const forwarder = new Forwarder(
    state,
    outbox,
    random,
    forwardTimeoutMs,
    incarnation,
    regions,
    load,
  )
  const replicaSets = new ReplicaSets(membership, gossipIntervalMs)
  const refusals = new Refusals({ membership, outbox }, options, nowMs)
  const membershipSync = new MembershipSync(membership, outbox, gossipIntervalMs, refusals)
  const parts = {
    ...dependencies,
    outbox,
    load,
    membership,
    peerMetadata,
    regions,
    forwarder,
    replicaSets,
    zones: replicaSets.zones,
    refusals,
    membershipSync,
    clockOffsets: new ClockOffsets(),
    seedContact: new SeedContact(membership, options, nowMs),
    evidenceSources: new EvidenceSources(membership, membershipSync),
    lostCopies: new LostCopies(membership, replicaSets),
    heartbeats: new Heartbeats(membership, outbox, random, description?.fanout),
    joinBarrier: new JoinBarrier(nowMs, options, regions.own !== undefined),
  }
  membership.ring.setCapacity(self.id, description?.capacity ?? 1, nowMs)
  replicaSets.zones.set(self.id, description?.zone)
  if (!options.joinsCluster) membership.setOwnState('active', nowMs)
  return parts
}

/** How counts, levels and entries reach the other nodes. */
function createReplicationParts(members: MemberParts, options: ReplicaOptions, nowMs: number) {
  const { membership, state, random, outbox, load, peerMetadata, heartbeats, replicaSets } = members
  const gossipSchedule = new GossipSchedule(state, random, options.gossipIntervalMs, nowMs)
  const ownershipTransfer = new OwnershipTransfer(members)
  const budget = new WorkBudget({
    load,
    rowCount: () => state.rowCount,
    isUrgent: () => ownershipTransfer.isPending && membership.self.state === 'active',
  })
  const pushing = { ...members, budget }
  const hasOtherRules = (peer: NodeId) => peerMetadata.hasOtherRules(peer)
  const isLate = (atMs: number) => membership.mode.isLarge && load.isLate(atMs)
  const antiEntropy = new AntiEntropy(
    membership.self.id,
    { ...pushing, hasOtherRules, isLate },
    nowMs,
  )
  const moving = { ...pushing, antiEntropy }
  const handOver = new HandOver(moving, gossipSchedule)
  const drainCopies = new DrainCopies(membership, peerMetadata)
  return {
    budget,
    gossipSchedule,
    ownershipTransfer,
    antiEntropy,
    handOver,
    gossiper: new Gossiper(
      membership,
      gossipSchedule,
      heartbeats,
      replicaSets,
      outbox,
      members.refusedKeys,
    ),
    handOverReceiver: new HandOverReceiver(moving),
    awaitedKeys: new AwaitedKeys(pushing),
    pusher: new Pusher(pushing, [handOver, drainCopies, new DisplacedKeys(pushing)]),
    entries: new EntryReplication(members, options.entriesWaitMs),
  }
}
