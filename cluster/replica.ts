import type { Counts } from '../crdt/counts.ts'
import type { NodeId } from '../crdt/node-id.ts'
import { pushedCounts } from './anti-entropy/push.ts'
import { handsOverAll } from './hand-over/peers-of-leaver.ts'
import type { MemberRecord, Message } from './message.ts'
import { MessageHandler } from './message-handler.ts'
import type { Effects } from './outbox.ts'
import type { PeerObserver } from './peer-observer.ts'
import type { AllotmentMessage } from './regions/allotment-messages.ts'
import type { ReplicaDependencies, ReplicaOptions } from './replica-options.ts'
import { createParts, peerObserversOf, type ReplicaParts } from './replica-parts.ts'
import { type Deadline, type InFlightCheck, NO_TRIED_NODES } from './routing/in-flight-check.ts'
import type { CheckRoute } from './routing/request-router.ts'
import type { Decider } from './routing/route-selector.ts'
import { DECISION_INPUTS, ROUTINE } from './scheduler/tick-schedule.ts'
import { RESYNC_AFTER_STALL_MS, STALL_MS, SWEEP_ROWS_PER_TICK, SWEEP_TICKS_MIN } from './timing.ts'
import type { LinkChange } from './transport.ts'

/** The messages of a round. Like forwards, they change who decides only through the standing of a member. */
const ROUND: ReadonlySet<string> = new Set<Message['type']>([
  'heartbeat',
  'gossip',
  'overshoot-sync',
])
/** A calm node gets these, too. */
const COMPARING: ReadonlySet<string> = new Set<Message['type']>(['digest', 'repair', 'entry-root'])

/**
 * The cluster side of one node: it passes each input to its `ReplicaParts`. It does no I/O.
 *
 * - `route` and `forward`: checks that another node should decide
 * - `receive`: messages and link changes from peers
 * - `tick`: the passage of time
 * - `takeEffects`: everything to send or to report
 */
export class Replica {
  readonly membership: ReplicaParts['membership']
  readonly reachability: ReplicaParts['reachability']
  readonly seedContact: ReplicaParts['seedContact']
  readonly refusals: ReplicaParts['refusals']
  readonly regions: ReplicaParts['regions']
  readonly clockOffsets: ReplicaParts['clockOffsets']
  readonly heartbeats: ReplicaParts['heartbeats']
  readonly peerMetadata: ReplicaParts['peerMetadata']
  readonly replicaSets: ReplicaParts['replicaSets']
  readonly entries: ReplicaParts['entries']
  readonly handOver: ReplicaParts['handOver']
  readonly keyQueues: ReplicaParts['keyQueues']
  readonly load: ReplicaParts['load']
  readonly budget: ReplicaParts['budget']
  readonly evidenceSources: ReplicaParts['evidenceSources']
  readonly lostCopies: ReplicaParts['lostCopies']
  readonly tickSchedule: ReplicaParts['tickSchedule']
  /** Rises with each input that may change who decides, or by which share. See `steadyUntilMs`. */
  version = 0
  readonly #parts: ReplicaParts
  readonly #messageHandler: MessageHandler
  readonly #peerObservers: readonly PeerObserver[]

  constructor(
    self: MemberRecord,
    dependencies: ReplicaDependencies,
    options: ReplicaOptions,
    nowMs: number,
  ) {
    const parts = createParts(self, dependencies, options, nowMs)
    this.#parts = parts
    this.membership = parts.membership
    this.reachability = parts.reachability
    this.seedContact = parts.seedContact
    this.refusals = parts.refusals
    this.regions = parts.regions
    this.clockOffsets = parts.clockOffsets
    this.heartbeats = parts.heartbeats
    this.peerMetadata = parts.peerMetadata
    this.replicaSets = parts.replicaSets
    this.entries = parts.entries
    this.handOver = parts.handOver
    this.keyQueues = parts.keyQueues
    this.load = parts.load
    this.budget = parts.budget
    this.evidenceSources = parts.evidenceSources
    this.lostCopies = parts.lostCopies
    this.tickSchedule = parts.tickSchedule
    this.membership.onStandingChanged = (atMs) => {
      this.version += 1
      this.tickSchedule.onChange(atMs)
    }
    this.#peerObservers = peerObserversOf(parts)
    const expel = (peer: NodeId, atMs: number) => this.#expel(peer, atMs)
    this.#messageHandler = new MessageHandler(parts, options.allowedPeers, expel)
  }

  /** Number of checks that wait for a peer's decision or for counts. */
  get pending(): number {
    return this.#parts.forwarder.pending + this.keyQueues.routedCount
  }

  /**
   * Whether this node decides the keys it owns, or this one. False while it waits for counts of other
   * nodes. A call counts as use of the node, so many calls end a rest.
   */
  canDecide(nowMs: number, hashHi?: number): boolean {
    const { tickSchedule, requestRouter, ownershipTransfer } = this.#parts
    tickSchedule.onInput(nowMs, DECISION_INPUTS)
    this.#detectStall(nowMs)
    if (hashHi !== undefined && requestRouter.holdsKey(hashHi)) return false
    return !ownershipTransfer.isPending
  }

  /**
   * A node is steady while it reaches all members, and nothing waits for counts. Until this time, it stays so
   * unless `version` rises. Returns `nowMs` if the node is not steady.
   */
  steadyUntilMs(nowMs: number): number {
    const { membership, ownershipTransfer, awaitedKeys, tickSchedule } = this.#parts
    const isWhole =
      membership.self.state === 'active' &&
      membership.unreachable(nowMs).size + this.seedContact.unreached + this.refusals.rivals === 0
    if (!isWhole || ownershipTransfer.isPending || awaitedKeys.mayLackKeys()) return nowMs
    return Math.min(membership.standingsEndMs, tickSchedule.dueMs + STALL_MS)
  }

  /** Whether a decision of this key now would lack counts for which its checks usually wait. */
  lacksCounts(hashHi: number): boolean {
    return this.#parts.ownershipTransfer.lacksCounts || this.#parts.awaitedKeys.lacks(hashHi)
  }

  /** Whether this node has just joined a large cluster, and still handles the transfers of its peers. */
  get isTakingOver(): boolean {
    return this.membership.mode.isLarge && this.#parts.ownershipTransfer.awaitsTransfers
  }

  /**
   * Whether all messages that have arrived must come before the next tick. Held checks may wait for any of
   * them, and a hand-over is wasted on peers that have left, too.
   */
  get needsAllMessages(): boolean {
    return this.membership.self.state !== 'active' || this.#parts.ownershipTransfer.isPending
  }

  /** Whether this node may lack counts of keys that it has got from a node that leaves. */
  get awaitsHandOver(): boolean {
    return this.#parts.handOverReceiver.awaitsCounts
  }

  /** Whether counts may still be on their way to new replicas, after a change of the ring. */
  get movesCounts(): boolean {
    const { membership } = this
    return (
      this.#parts.antiEntropy.isSyncing ||
      membership.ring.history.isHealing ||
      membership.leavingPeers().length > 0
    )
  }

  /** Whether the limit of waiting checks is reached. Further checks are decided here. */
  get isFull(): boolean {
    return this.#parts.forwarder.isFull || this.keyQueues.isFull
  }

  /** See `RequestRouter.route`. */
  route(hashHi: number, tried: readonly NodeId[], nowMs: number): CheckRoute {
    return this.#parts.requestRouter.route(hashHi, tried, nowMs)
  }

  /**
   * Nodes that a check with a deadline skips, because the key's owner would answer it too late.
   */
  latePeers(owner: NodeId, deadlineMs: number, nowMs: number): readonly NodeId[] {
    return this.#parts.forwarder.latePeers(owner, deadlineMs - nowMs, nowMs)
  }

  /** See `Forwarder.defaultDeadline`. */
  defaultDeadline(nowMs: number): Deadline | undefined {
    return this.#parts.forwarder.defaultDeadline(nowMs)
  }

  /** The node that decides the key for this region; see `RouteSelector.selectInRegion`. */
  holder(hashHi: number, nowMs: number): Decider {
    return this.#parts.routeSelector.selectInRegion(hashHi, NO_TRIED_NODES, nowMs)
  }

  /**
   * Sends a client's check to a peer, or holds it. The decision appears in `Effects` with the id of
   * the check, unless `deadline.isAnswered` is set before.
   */
  forward(route: NodeId | 'wait', check: InFlightCheck, nowMs: number): void {
    this.#parts.tickSchedule.onInput(nowMs)
    this.#parts.requestRouter.dispatch(check, route, nowMs)
  }

  send(peer: NodeId, message: AllotmentMessage): void {
    this.#parts.outbox.send(peer, message)
  }

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    if (!this.#isExpected(from, message)) return
    const { type } = message
    const { tickSchedule } = this
    if (type === 'forward' || type === 'reply') tickSchedule.onInput(nowMs)
    else {
      tickSchedule.mayHaveWork = true
      if (!ROUND.has(type)) this.#onRareInput(type, nowMs)
    }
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

  #onRareInput(type: string, nowMs: number): void {
    this.version += 1
    if (!ROUTINE.has(type)) this.tickSchedule.onInput(nowMs)
    if (!COMPARING.has(type)) this.tickSchedule.onChange(nowMs)
  }

  /** Returns whether the tick has done the upkeep: see `TickSchedule`. */
  tick(nowMs: number): boolean {
    const parts = this.#parts
    const { membership, tickSchedule } = parts
    this.#recordActivity(nowMs)
    // A node that drains may be killed before its next upkeep: see `DrainCopies`.
    if (this.steadyUntilMs(nowMs) === nowMs || this.peerMetadata.own?.isDraining)
      tickSchedule.onChange(nowMs)
    const isUpkeep = tickSchedule.takeUpkeep(nowMs)
    parts.budget.startTick(nowMs)
    if (isUpkeep) {
      parts.seedContact.tick()
      parts.refusals.tick(nowMs)
      this.#completeJoin(nowMs)
      parts.forwarder.isInLargeCluster = membership.mode.isLarge
    }
    parts.requestRouter.tick(nowMs)
    for (const id of membership.tick(nowMs)) {
      this.#forget(id)
      parts.outbox.emit({ type: 'member_forgotten', id })
    }
    if (isUpkeep) this.#followChanges(nowMs)
    parts.gossiper.tick(nowMs)
    if (isUpkeep) parts.entries.tick(nowMs)
    const ticks = tickSchedule.endTick(nowMs)
    const reachesAll = membership.unreachable(nowMs).size === 0
    parts.state.sweep(ticks * SWEEP_ROWS_PER_TICK, nowMs, reachesAll, ticks / SWEEP_TICKS_MIN)
    return isUpkeep
  }

  #followChanges(nowMs: number): void {
    const parts = this.#parts
    parts.evidenceSources.tick(nowMs)
    parts.lostCopies.tick(nowMs)
    parts.membershipSync.tick(nowMs)
    parts.membership.updateMode(nowMs)
    parts.antiEntropy.tick(() => this.#linkedRingMembers(), nowMs)
    parts.handOverReceiver.tick()
    parts.pusher.tick(nowMs)
    parts.handOver.requestConfirmations(nowMs)
  }

  /** When `tick` must be called next. Every check and message can change it. */
  nextTickMs(nowMs: number): number {
    return this.#parts.tickSchedule.nextMs(nowMs)
  }

  /** Whether the node has too much work to rest. */
  isBusy(nowMs: number): boolean {
    return this.#parts.tickSchedule.isBusy(nowMs)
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
      for (const counts of countsOf(held)) this.#parts.outbox.send(peer, pushedCounts(counts))
    }
  }

  /**
   * Leaves the cluster. Each linked peer gets the counts that were not sent yet, the levels of the
   * keys that it owns from now on, and last the news that this node has left. All of it uses the
   * same stream as forwarded checks. From now on this node owns no key and forwards the checks that
   * still arrive. It should run until `handOver` is complete.
   */
  leave(nowMs: number): void {
    const { membership, antiEntropy, ownershipTransfer, requestRouter } = this.#parts
    this.handOver.start(nowMs)
    // Finds counts that gossip lost and did not repeat, while this node drains.
    if (!membership.mode.isPartial)
      for (const peer of membership.linkedPeers()) antiEntropy.startSync(peer, nowMs)
    membership.setOwnState('left', nowMs)
    const finalDeltaFor = this.handOver.takeFinalDelta(nowMs)
    ownershipTransfer.send(membership.linkedPeers(), nowMs, { finalDeltaFor })
    requestRouter.releaseHeld(nowMs)
  }

  /** Decides all waiting checks here. Called last, when the node stops. */
  decideAll(nowMs: number): void {
    this.#parts.requestRouter.decideAll(nowMs)
  }

  /** When `takeEffects` must be called, so that checks with a deadline are answered in time. */
  get nextDeadlineMs(): number {
    return Math.min(this.#parts.forwarder.nextHedgeMs, this.keyQueues.nextDeadlineMs)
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
        !this.#parts.state.flushRequested) ||
      (message.type === 'gossip' && message.members.length === 0)
    return isPlain && !this.replicaSets.needsBroadcasts && !this.#parts.outbox.hasMessages
  }

  /** Takes everything to send or to report. Called once per flush. */
  takeEffects(nowMs: number): Effects {
    const { membership, forwarder, requestRouter, gossipSchedule, gossiper } = this.#parts
    const { outbox } = this.#parts
    this.keyQueues.wakeOverdue(nowMs)
    if (nowMs >= forwarder.nextHedgeMs) requestRouter.hedge(nowMs)
    // A tick for the urgent counts would wake the process once more.
    if (membership.mode.isLarge && gossipSchedule.isFlushDue(nowMs)) gossiper.tick(nowMs)
    forwarder.flush(membership.placement.view, nowMs)
    for (const event of membership.takeEvents()) {
      const isEvicted = event.type === 'member_forgotten' && !membership.record(event.id)
      if (isEvicted) this.#forget(event.id)
      outbox.emit(event)
    }
    const effects = outbox.takeEffects()
    for (const event of effects.events) {
      if (event.type === 'forward_result' || event.type === 'counts_merged') continue
      this.lostCopies.onEvent(event, nowMs)
    }
    return effects
  }

  /** Peers relay gossip, so its author needs no link. All other messages come from linked peers. */
  #isExpected(from: NodeId, { type }: Message | LinkChange): boolean {
    const needsLink = type !== 'gossip' && type !== 'link-up' && type !== 'connection-refused'
    return !needsLink || this.membership.isLinked(from)
  }

  /** See `AntiEntropy.onTablesAdded`. */
  onTablesAdded(nowMs: number): void {
    this.tickSchedule.onChange(nowMs)
    this.#parts.antiEntropy.onTablesAdded(nowMs)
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
    this.#parts.outbox.emit({ type: 'link', peer, up: true })
    for (const observer of this.#peerObservers) observer.onLinkUp?.(peer, nowMs)
  }

  #onLinkDown(peer: NodeId, nowMs: number): void {
    this.#parts.outbox.emit({ type: 'link', peer, up: false })
    for (const observer of this.#peerObservers) observer.onLinkDown?.(peer, nowMs)
    if (this.membership.record(peer) === undefined) this.#onStrangerLeft(peer)
    this.#parts.requestRouter.releaseHeld(nowMs)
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
    this.#parts.outbox.emit({ type: 'member_forgotten', id: peer })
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
    const { membership, joinBarrier, antiEntropy, ownershipTransfer, outbox } = this.#parts
    if (membership.self.state !== 'joining') return
    // As a member of its own ring only, it would decide keys that its peers decide, too.
    if (this.refusals.isRefusedOnLinks) {
      joinBarrier.restart(nowMs)
      return
    }
    const ready = joinBarrier.isComplete(
      membership.otherActiveMembers(),
      (peer) => membership.isLinked(peer) && antiEntropy.wasSynced(peer),
      antiEntropy.lastProgressMs,
      nowMs,
    )
    // No owner is about to appear, and a held check would miss the deadline of its client.
    if (joinBarrier.isLookupLate) ownershipTransfer.stopWaiting()
    if (!ready || !this.entries.mayJoin(nowMs) || this.peerMetadata.hasActiveOldPeer) return
    if (membership.linkedPeers().length === 0) {
      if (!this.peerMetadata.mayStartAlone) return
      outbox.emit({ type: 'joined_alone' })
    }
    membership.setOwnState('active', nowMs)
    this.#parts.gossiper.announceState(nowMs)
    const unsynced = membership
      .otherActiveMembers()
      .filter((peer) => membership.isLinked(peer) && !antiEntropy.wasSynced(peer))
    ownershipTransfer.awaitTransfers(unsynced, nowMs)
  }

  /** After a stall a check or a frame may arrive before the next tick, so these detect it, too. */
  #detectStall(nowMs: number): void {
    if (nowMs - this.#parts.tickSchedule.dueMs > STALL_MS) this.#recordActivity(nowMs)
  }

  #recordActivity(nowMs: number): void {
    this.version += 1
    const lateMs = nowMs - this.#parts.tickSchedule.dueMs
    const stallMs = this.#parts.tickSchedule.recordActivity(nowMs)
    if (stallMs > STALL_MS) this.#compensateStall(stallMs, lateMs, nowMs)
    if (stallMs > RESYNC_AFTER_STALL_MS && !handsOverAll(this.membership))
      this.#resync(stallMs, nowMs)
  }

  /** Gets the counts of peers before this node decides again: others may have decided its keys meanwhile. */
  #resync(stallMs: number, nowMs: number): void {
    const peers = this.#parts.antiEntropy.resync(this.membership.linkedPeers(), stallMs, nowMs)
    this.#parts.ownershipTransfer.awaitRepairs(peers, nowMs)
  }

  /** Extends deadlines by the stall: this node was late, not its peers. */
  #compensateStall(stallMs: number, lateMs: number, nowMs: number): void {
    const { membership, forwarder, joinBarrier, ownershipTransfer } = this.#parts
    this.load.onStall(nowMs)
    forwarder.compensateStall(stallMs, nowMs)
    joinBarrier.compensateStall(stallMs)
    ownershipTransfer.compensateStall(stallMs)
    // Many short delays show that the machine is overloaded, and the peers on it may be as late.
    if (membership.mode.isLarge) membership.compensateStall(lateMs, nowMs)
    else if (stallMs >= membership.gossipIntervalMs) membership.compensateStall(stallMs, nowMs)
  }
}
