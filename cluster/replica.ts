import type { Counts } from '../crdt/counts.ts'
import type { NodeId } from '../crdt/node-id.ts'
import { AntiEntropy } from './anti-entropy/anti-entropy.ts'
import { pushedCounts } from './anti-entropy/push.ts'
import { EntryReplication } from './entries/entry-replication.ts'
import { GossipSchedule } from './gossip/gossip-schedule.ts'
import { Gossiper } from './gossip/gossiper.ts'
import { Heartbeats } from './gossip/heartbeats.ts'
import { HandOver } from './hand-over/hand-over.ts'
import { HandOverReceiver } from './hand-over/hand-over-receiver.ts'
import { handsOverAll } from './hand-over/peers-of-leaver.ts'
import { LocalModeSync } from './local-mode/local-mode-sync.ts'
import { ClockOffsets } from './membership/clock-offsets.ts'
import { createMembership } from './membership/create-membership.ts'
import { EvidenceSources } from './membership/evidence/evidence-sources.ts'
import { JoinBarrier } from './membership/join-barrier.ts'
import type { Membership } from './membership/membership.ts'
import { MembershipSync } from './membership/membership-sync.ts'
import { PeerMetadataTable } from './membership/peer-metadata.ts'
import { Refusals } from './membership/refusals.ts'
import { SeedContact } from './membership/seed-contact.ts'
import type { MemberRecord, Message } from './message.ts'
import { MessageHandler } from './message-handler.ts'
import { type Effects, Outbox } from './outbox.ts'
import { Reachability } from './partition/reachability.ts'
import { PartitionWeightTables } from './partition/weight-tables.ts'
import type { PeerObserver } from './peer-observer.ts'
import { DisplacedKeys } from './push/displaced-keys.ts'
import { DrainCopies } from './push/drain-copies.ts'
import { Pusher } from './push/pusher.ts'
import type { AllotmentHandler, AllotmentMessage } from './regions/allotment-messages.ts'
import { Regions } from './regions/regions.ts'
import type { ReplicaDependencies, ReplicaOptions } from './replica-options.ts'
import type { ReplicatedState } from './replicated-state.ts'
import { LostCopies } from './replication/lost-copies.ts'
import { ReplicaSets } from './replication/replica-sets.ts'
import { AwaitedKeys } from './routing/awaited-keys.ts'
import { Forwarder } from './routing/forwarder.ts'
import { type Deadline, type InFlightCheck, NO_TRIED_NODES } from './routing/in-flight-check.ts'
import { KeyQueues } from './routing/key-queues.ts'
import { OwnershipTransfer } from './routing/ownership-transfer.ts'
import { type CheckRoute, RequestRouter } from './routing/request-router.ts'
import { type Decider, RouteSelector } from './routing/route-selector.ts'
import { Load } from './scheduler/load.ts'
import { DECISION_INPUTS, ROUTINE, TickSchedule } from './scheduler/tick-schedule.ts'
import { WorkBudget } from './scheduler/work-budget.ts'
import { RESYNC_AFTER_STALL_MS, STALL_MS, SWEEP_ROWS_PER_TICK, SWEEP_TICKS_MIN } from './timing.ts'
import type { LinkChange } from './transport.ts'

/**
 * The cluster side of one node: it creates the components and connects them. It does no I/O.
 *
 * - `route` and `forward`: checks that another node should decide
 * - `receive`: messages and link changes from peers
 * - `tick`: the passage of time
 * - `takeEffects`: everything to send or to report
 */
export class Replica {
  readonly membership: Membership
  readonly reachability: Reachability
  readonly seedContact: SeedContact
  readonly refusals: Refusals
  readonly regions: Regions
  readonly clockOffsets = new ClockOffsets()
  readonly peerMetadata: PeerMetadataTable
  readonly weightTables: PartitionWeightTables
  readonly replicaSets: ReplicaSets
  readonly localModeSync: LocalModeSync
  readonly entries: EntryReplication
  readonly handOver: HandOver
  readonly #handOverReceiver: HandOverReceiver
  readonly #awaitedKeys: AwaitedKeys
  readonly keyQueues = new KeyQueues()
  readonly load = new Load()
  readonly budget = new WorkBudget({
    load: this.load,
    rowCount: () => this.#state.rowCount,
    isUrgent: () => this.#ownershipTransfer.isPending && this.membership.self.state === 'active',
  })
  readonly evidenceSources: EvidenceSources
  readonly lostCopies: LostCopies
  readonly #pusher: Pusher
  readonly #state: ReplicatedState
  readonly #gossipIntervalMs: number
  readonly #outbox = new Outbox()
  readonly #membershipSync: MembershipSync
  readonly #heartbeats: Heartbeats
  readonly #gossipSchedule: GossipSchedule
  readonly #antiEntropy: AntiEntropy
  readonly #forwarder: Forwarder
  readonly #joinBarrier: JoinBarrier
  readonly #gossiper: Gossiper
  readonly #ownershipTransfer: OwnershipTransfer
  readonly #routeSelector: RouteSelector
  readonly #requestRouter: RequestRouter
  readonly #messageHandler: MessageHandler
  readonly #peerObservers: readonly PeerObserver[]
  readonly #tickSchedule: TickSchedule

  constructor(
    self: MemberRecord,
    dependencies: ReplicaDependencies,
    options: ReplicaOptions,
    nowMs: number,
  ) {
    const { state, decide, allotments, random, isCongested } = dependencies
    const { gossipIntervalMs, forwardTimeoutMs, description } = options
    const outbox = this.#outbox
    this.#state = state
    this.#gossipIntervalMs = gossipIntervalMs

    // Who the members are, and which keys each of them has.
    const membership = createMembership(self, dependencies, options, nowMs)
    this.membership = membership
    this.seedContact = new SeedContact(membership, options, nowMs)
    const suspectsSplit = (atMs: number) => this.#forwarder.suspectsSplit(atMs)
    this.replicaSets = new ReplicaSets(membership, gossipIntervalMs, suspectsSplit)
    this.peerMetadata = new PeerMetadataTable(description, membership, outbox)
    const { peerMetadata } = this
    this.refusals = new Refusals({ membership, peerMetadata, outbox }, options, nowMs)
    this.regions = new Regions(membership, this.peerMetadata)
    this.weightTables = new PartitionWeightTables(membership, outbox)
    this.#membershipSync = new MembershipSync(membership, outbox, gossipIntervalMs, this.refusals)
    this.evidenceSources = new EvidenceSources(membership, this.#membershipSync)
    this.lostCopies = new LostCopies(membership, this.replicaSets)
    this.#heartbeats = new Heartbeats(
      membership,
      this.weightTables,
      outbox,
      random,
      description?.fanout,
    )
    this.#joinBarrier = new JoinBarrier(nowMs, options, this.regions.own !== undefined)
    membership.ring.setCapacity(self.id, description?.capacity ?? 1, nowMs)
    this.replicaSets.zones.set(self.id, description?.zone)
    if (!options.joinsCluster) membership.setOwnState('active', nowMs)

    // How counts and entries reach the other nodes.
    const { replicaSets, regions, budget } = this
    this.#gossipSchedule = new GossipSchedule(state, random, gossipIntervalMs, nowMs)
    this.#gossiper = new Gossiper(
      membership,
      this.#gossipSchedule,
      this.#heartbeats,
      replicaSets,
      outbox,
    )
    const hasOtherRules = (peer: NodeId) => this.peerMetadata.hasOtherRules(peer)
    const isLate = (atMs: number) => membership.mode.isLarge && this.load.isLate(atMs)
    const pushing = { membership, replicaSets, state, outbox, budget, isCongested }
    const comparing = { ...pushing, random, hasOtherRules, isLate }
    const antiEntropy = new AntiEntropy(self.id, comparing, nowMs)
    this.#antiEntropy = antiEntropy
    const moving = { ...pushing, antiEntropy }
    this.handOver = new HandOver(moving, this.#gossipSchedule)
    this.#handOverReceiver = new HandOverReceiver(moving)
    this.#awaitedKeys = new AwaitedKeys(pushing)
    const drainCopies = new DrainCopies(membership, peerMetadata)
    this.#pusher = new Pusher(pushing, [this.handOver, drainCopies, new DisplacedKeys(pushing)])
    this.localModeSync = new LocalModeSync({ membership, state, antiEntropy, outbox }, nowMs)
    this.entries = new EntryReplication({ membership, outbox, isCongested }, options.entriesWaitMs)

    // How a check reaches the node that decides it.
    const forwarder = new Forwarder(
      state,
      outbox,
      random,
      forwardTimeoutMs,
      self.incarnation,
      regions,
      this.load,
    )
    this.#forwarder = forwarder
    this.#ownershipTransfer = new OwnershipTransfer({
      membership,
      regions,
      state,
      allotments,
      outbox,
    })
    this.#routeSelector = new RouteSelector(membership, regions, forwarder)
    this.#requestRouter = new RequestRouter({
      membership,
      routeSelector: this.#routeSelector,
      awaitedKeys: this.#awaitedKeys,
      keyQueues: this.keyQueues,
      forwarder,
      ownershipTransfer: this.#ownershipTransfer,
      outbox,
      decide,
    })
    this.reachability = new Reachability(
      membership,
      this.weightTables,
      () => forwarder.unresponsivePeers(),
      replicaSets.zones,
    )

    // What calls these components: messages, changes of links, and time.
    this.#messageHandler = this.#createMessageHandler(allotments, options.allowedPeers)
    this.#peerObservers = this.#listPeerObservers()
    this.#tickSchedule = this.#createTickSchedule(nowMs)
  }

  #createMessageHandler(
    allotments: AllotmentHandler | undefined,
    allowedPeers: ReadonlySet<NodeId> | undefined,
  ): MessageHandler {
    return new MessageHandler({
      membership: this.membership,
      membershipSync: this.#membershipSync,
      refusals: this.refusals,
      heartbeats: this.#heartbeats,
      clockOffsets: this.clockOffsets,
      peerMetadata: this.peerMetadata,
      zones: this.replicaSets.zones,
      weightTables: this.weightTables,
      state: this.#state,
      antiEntropy: this.#antiEntropy,
      handOver: this.handOver,
      handOverReceiver: this.#handOverReceiver,
      awaitedKeys: this.#awaitedKeys,
      localModeSync: this.localModeSync,
      entries: this.entries,
      ownershipTransfer: this.#ownershipTransfer,
      requestRouter: this.#requestRouter,
      outbox: this.#outbox,
      allotments,
      allowedPeers,
      expel: (peer, nowMs) => this.#expel(peer, nowMs),
    })
  }

  /** In the order of notification: membership comes before the components that query it. */
  #listPeerObservers(): readonly PeerObserver[] {
    return [
      this.clockOffsets,
      this.membership,
      this.refusals,
      this.replicaSets.zones,
      this.lostCopies,
      this.handOver,
      this.#joinBarrier,
      this.#heartbeats,
      // Before all components that send something, because a peer must know first who this is.
      this.peerMetadata,
      this.#membershipSync,
      this.weightTables,
      this.entries,
      this.#handOverReceiver,
      this.#antiEntropy,
      this.localModeSync,
      this.#ownershipTransfer,
      this.#requestRouter,
    ]
  }

  #createTickSchedule(nowMs: number): TickSchedule {
    return new TickSchedule(
      {
        membership: this.membership,
        heartbeats: this.#heartbeats,
        state: this.#state,
        gossipSchedule: this.#gossipSchedule,
        antiEntropy: this.#antiEntropy,
        pusher: this.#pusher,
        handOver: this.handOver,
        handOverReceiver: this.#handOverReceiver,
        budget: this.budget,
        keyQueues: this.keyQueues,
        entries: this.entries,
        forwarder: this.#forwarder,
        ownershipTransfer: this.#ownershipTransfer,
      },
      nowMs,
    )
  }

  /** Number of checks that wait for a peer's decision or for counts. */
  get pending(): number {
    return this.#forwarder.pending + this.keyQueues.routedCount
  }

  /**
   * Whether this node decides the keys it owns, or this one. False while it waits for counts of other
   * nodes. A call counts as use of the node, so many calls end a rest.
   */
  canDecide(nowMs: number, hashHi?: number): boolean {
    this.#tickSchedule.onInput(nowMs, DECISION_INPUTS)
    this.#detectStall(nowMs)
    if (hashHi !== undefined && this.#requestRouter.holdsKey(hashHi)) return false
    return !this.#ownershipTransfer.isPending
  }

  /** Whether this node has just joined a large cluster, and still handles the transfers of its peers. */
  get isTakingOver(): boolean {
    return this.membership.mode.isLarge && this.#ownershipTransfer.awaitsTransfers
  }

  /**
   * Whether all messages that have arrived must come before the next tick. Held checks may wait for any of
   * them, and a hand-over is wasted on peers that have left, too.
   */
  get needsAllMessages(): boolean {
    return this.membership.self.state !== 'active' || this.#ownershipTransfer.isPending
  }

  /** Whether this node may lack counts of keys that it has got from a node that leaves. */
  get awaitsHandOver(): boolean {
    return this.#handOverReceiver.awaitsCounts
  }

  /** Whether counts may still be on their way to new replicas, after a change of the ring. */
  get movesCounts(): boolean {
    const { membership } = this
    return (
      this.#antiEntropy.isSyncing ||
      membership.ring.history.isHealing ||
      membership.leavingPeers().length > 0
    )
  }

  /** Whether the limit of waiting checks is reached. Further checks are decided here. */
  get isFull(): boolean {
    return this.#forwarder.isFull || this.keyQueues.isFull
  }

  /** See `RequestRouter.route`. */
  route(hashHi: number, tried: readonly NodeId[], nowMs: number): CheckRoute {
    return this.#requestRouter.route(hashHi, tried, nowMs)
  }

  /**
   * Nodes that a check with a deadline skips, because the key's owner would answer it too late.
   */
  latePeers(owner: NodeId, deadlineMs: number, nowMs: number): readonly NodeId[] {
    return this.#forwarder.latePeers(owner, deadlineMs - nowMs, nowMs)
  }

  /** See `Forwarder.defaultDeadline`. */
  defaultDeadline(nowMs: number): Deadline | undefined {
    return this.#forwarder.defaultDeadline(nowMs)
  }

  /** The node that decides the key for this region; see `RouteSelector.selectInRegion`. */
  holder(hashHi: number, nowMs: number): Decider {
    return this.#routeSelector.selectInRegion(hashHi, NO_TRIED_NODES, nowMs)
  }

  /**
   * Sends a client's check to a peer, or holds it. The decision appears in `Effects` with the id of
   * the check, unless `deadline.isAnswered` is set before.
   */
  forward(route: NodeId | 'wait', check: InFlightCheck, nowMs: number): void {
    this.#tickSchedule.onInput(nowMs)
    this.#requestRouter.dispatch(check, route, nowMs)
  }

  send(peer: NodeId, message: AllotmentMessage): void {
    this.#outbox.send(peer, message)
  }

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    if (!this.#isExpected(from, message)) return
    if (!ROUTINE.has(message.type)) this.#tickSchedule.onInput(nowMs)
    this.#detectStall(nowMs)
    switch (message.type) {
      case 'link-up':
      case 'link-down':
      case 'connection-refused':
        this.#onLinkChange(from, message, nowMs)
        break
      default:
        this.#messageHandler.handle(from, message, nowMs)
    }
  }

  tick(nowMs: number): void {
    this.#recordActivity(nowMs)
    this.budget.startTick(nowMs)
    this.seedContact.tick()
    this.refusals.tick(nowMs)
    this.#completeJoin(nowMs)
    this.#forwarder.isInLargeCluster = this.membership.mode.isLarge
    this.#requestRouter.tick(nowMs)
    for (const id of this.membership.tick(nowMs)) {
      this.#forget(id)
      this.#outbox.emit({ type: 'member_forgotten', id })
    }
    this.evidenceSources.tick(nowMs)
    this.lostCopies.tick(nowMs)
    this.#membershipSync.tick(nowMs)
    this.membership.updateMode(nowMs)
    this.#antiEntropy.tick(() => this.#linkedRingMembers(), nowMs)
    this.#handOverReceiver.tick()
    this.#pusher.tick(nowMs)
    this.handOver.requestConfirmations(nowMs)
    this.#gossiper.tick(nowMs)
    this.localModeSync.tick(nowMs)
    this.entries.tick(nowMs)
    const ticks = this.#tickSchedule.endTick(nowMs)
    const reachesAll = this.membership.unreachable(nowMs).size === 0
    this.#state.sweep(ticks * SWEEP_ROWS_PER_TICK, nowMs, reachesAll, ticks / SWEEP_TICKS_MIN)
  }

  /** When `tick` must be called next. Every check and message can change it. */
  nextTickMs(nowMs: number): number {
    return this.#tickSchedule.nextMs(nowMs)
  }

  /** Whether the node has too much work to rest. */
  isBusy(nowMs: number): boolean {
    return this.#tickSchedule.isBusy(nowMs)
  }

  /** Sends counts that gossip does not send to the replicas of keys. `countsOf` gets the keys of one peer. */
  pushCounts<Key extends { readonly hashHi: number }>(
    keys: readonly Key[],
    countsOf: (keys: readonly Key[]) => readonly Counts[],
  ): void {
    const { membership, replicaSets } = this
    for (const peer of this.membership.linkedPeers()) {
      const held = keys.filter(
        ({ hashHi }) => !membership.mode.isPartial || replicaSets.replicas(hashHi).includes(peer),
      )
      for (const counts of countsOf(held)) this.#outbox.send(peer, pushedCounts(counts))
    }
  }

  /**
   * Leaves the cluster. Each linked peer gets the counts that were not sent yet, the levels of the
   * keys that it owns from now on, and last the news that this node has left. All of it uses the
   * same stream as forwarded checks. From now on this node owns no key and forwards the checks that
   * still arrive. It should run until `handOver` is complete.
   */
  leave(nowMs: number): void {
    this.handOver.start(nowMs)
    // Finds counts that gossip lost and did not repeat, while this node drains.
    if (!this.membership.mode.isPartial)
      for (const peer of this.membership.linkedPeers()) this.#antiEntropy.startSync(peer, nowMs)
    this.localModeSync.flush(nowMs)
    this.membership.setOwnState('left', nowMs)
    const finalDeltaFor = this.handOver.takeFinalDelta(nowMs)
    this.#ownershipTransfer.send(this.membership.linkedPeers(), nowMs, { finalDeltaFor })
    this.#requestRouter.releaseHeld(nowMs)
  }

  /** Decides all waiting checks here. Called last, when the node stops. */
  decideAll(nowMs: number): void {
    this.#requestRouter.decideAll(nowMs)
  }

  /** When `takeEffects` must be called, so that checks with a deadline are answered in time. */
  get nextDeadlineMs(): number {
    return Math.min(this.#forwarder.nextHedgeMs, this.keyQueues.nextDeadlineMs)
  }

  /**
   * Whether the effects of this message can wait for the next tick, after it was received. That holds
   * for most messages of a large cluster, and saves a third of their work.
   */
  canWait(message: Message): boolean {
    const isPlain =
      message.type === 'heartbeat' ||
      (message.type === 'overshoot-sync' &&
        message.stage !== 'left' &&
        !this.#state.flushRequested) ||
      (message.type === 'gossip' && message.members.length === 0)
    return isPlain && !this.replicaSets.needsBroadcasts && !this.#outbox.hasMessages
  }

  /** Takes everything to send or to report. Called once per flush. */
  takeEffects(nowMs: number): Effects {
    this.keyQueues.wakeOverdue(nowMs)
    if (nowMs >= this.#forwarder.nextHedgeMs) this.#requestRouter.hedge(nowMs)
    // A tick for the urgent counts would wake the process once more.
    if (this.membership.mode.isLarge && this.#gossipSchedule.isFlushDue(nowMs))
      this.#gossiper.tick(nowMs)
    this.#forwarder.flush(this.membership.placement.view, nowMs)
    for (const event of this.membership.takeEvents()) {
      const isEvicted = event.type === 'member_forgotten' && !this.membership.record(event.id)
      if (isEvicted) this.#forget(event.id)
      this.#outbox.emit(event)
    }
    const effects = this.#outbox.takeEffects()
    for (const event of effects.events) this.lostCopies.onEvent(event, nowMs)
    return effects
  }

  /** Peers relay gossip, so its author needs no link. All other messages come from linked peers. */
  #isExpected(from: NodeId, { type }: Message | LinkChange): boolean {
    const needsLink = type !== 'gossip' && type !== 'link-up' && type !== 'connection-refused'
    return !needsLink || this.membership.isLinked(from)
  }

  #linkedRingMembers(): NodeId[] {
    return this.membership.linkedPeers().filter((peer) => this.membership.placement.has(peer))
  }

  #onLinkChange(peer: NodeId, change: LinkChange, nowMs: number): void {
    this.evidenceSources.onLinkChange(peer, change, nowMs)
    if (change.type === 'link-up') this.#onLinkUp(peer, change.protocolVersion, nowMs)
    else if (change.type === 'link-down') this.#onLinkDown(peer, nowMs)
  }

  #onLinkUp(peer: NodeId, protocolVersion: number, nowMs: number): void {
    this.peerMetadata.setProtocolVersion(peer, protocolVersion)
    this.#outbox.emit({ type: 'link', peer, up: true })
    for (const observer of this.#peerObservers) observer.onLinkUp?.(peer, nowMs)
  }

  #onLinkDown(peer: NodeId, nowMs: number): void {
    this.#outbox.emit({ type: 'link', peer, up: false })
    for (const observer of this.#peerObservers) observer.onLinkDown?.(peer, nowMs)
    if (this.membership.record(peer) === undefined) this.#onStrangerLeft(peer)
    this.#requestRouter.releaseHeld(nowMs)
  }

  /**
   * The link to a node that is no member has closed. While this node is joining, it remembers who
   * has refused it.
   */
  #onStrangerLeft(peer: NodeId): void {
    if (!this.peerMetadata.placesKeysDifferently(peer)) {
      this.#forget(peer)
      return
    }
    this.#outbox.emit({ type: 'member_forgotten', id: peer })
    if (this.membership.self.state !== 'joining') this.#forget(peer)
  }

  /** The peer places keys differently, so it is no member, and gets no counts. */
  #expel(peer: NodeId, nowMs: number): void {
    this.membership.expel(peer, nowMs)
    for (const observer of this.#peerObservers) {
      if (observer !== this.peerMetadata) observer.forget?.(peer)
    }
  }

  #forget(peer: NodeId): void {
    this.membership.ring.forget(peer)
    for (const observer of this.#peerObservers) observer.forget?.(peer)
  }

  #completeJoin(nowMs: number): void {
    if (this.membership.self.state !== 'joining') return
    // As a member of its own ring only, it would decide keys that its peers decide, too.
    if (this.refusals.isRefusedOnLinks) {
      this.#joinBarrier.restart(nowMs)
      return
    }
    const ready = this.#joinBarrier.isComplete(
      this.membership.otherActiveMembers(),
      (peer) => this.membership.isLinked(peer) && this.#antiEntropy.wasSynced(peer),
      this.#antiEntropy.lastProgressMs,
      nowMs,
    )
    // No owner is about to appear, and a held check would miss the deadline of its client.
    if (this.#joinBarrier.isLookupLate) this.#ownershipTransfer.stopWaiting()
    if (!ready || !this.entries.mayJoin(nowMs) || this.peerMetadata.hasActiveOldPeer) return
    if (this.refusals.isUncertain(nowMs)) return
    if (this.membership.linkedPeers().length === 0) {
      if (!this.peerMetadata.mayStartAlone) return
      this.#outbox.emit({ type: 'joined_alone' })
    }
    this.membership.setOwnState('active', nowMs)
    this.#gossiper.announceState(nowMs)
    this.#ownershipTransfer.awaitTransfers(nowMs)
  }

  /** After a stall a check or a frame may arrive before the next tick, so these detect it, too. */
  #detectStall(nowMs: number): void {
    if (nowMs - this.#tickSchedule.dueMs > STALL_MS) this.#recordActivity(nowMs)
  }

  #recordActivity(nowMs: number): void {
    const lateMs = nowMs - this.#tickSchedule.dueMs
    const stallMs = this.#tickSchedule.recordActivity(nowMs)
    if (stallMs > STALL_MS) this.#compensateStall(stallMs, lateMs, nowMs)
    if (stallMs > RESYNC_AFTER_STALL_MS && !handsOverAll(this.membership))
      this.#resync(stallMs, nowMs)
  }

  /** Gets the counts of peers before this node decides again: others may have decided its keys meanwhile. */
  #resync(stallMs: number, nowMs: number): void {
    const peers = this.#antiEntropy.resync(this.membership.linkedPeers(), stallMs, nowMs)
    this.#ownershipTransfer.awaitRepairs(peers, nowMs)
  }

  /** Extends deadlines by the stall: this node was late, not its peers. */
  #compensateStall(stallMs: number, lateMs: number, nowMs: number): void {
    this.load.onStall(nowMs)
    this.#forwarder.compensateStall(stallMs, nowMs)
    this.#joinBarrier.compensateStall(stallMs)
    this.#ownershipTransfer.compensateStall(stallMs)
    // Many short delays show that the machine is overloaded, and the peers on it may be as late.
    if (this.membership.mode.isLarge) this.membership.compensateStall(lateMs, nowMs)
    else if (stallMs >= this.#gossipIntervalMs) this.membership.compensateStall(stallMs, nowMs)
  }
}
