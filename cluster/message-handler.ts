import type { Counts, MergeResult } from '../crdt/counts.ts'
import { type NodeId, startOfIncarnation } from '../crdt/node-id.ts'
import { kindOfRepair } from './anti-entropy/push.ts'
import { handsOverAll } from './hand-over/peers-of-leaver.ts'
import { CLOCK_AHEAD_MS_MAX } from './membership/clock-offsets.ts'
import { isAccusation, isRingState } from './membership/member-record.ts'
import type { Membership } from './membership/membership.ts'
import type {
  ForwardMessage,
  GossipMessage,
  Heartbeat,
  HeartbeatMessage,
  MemberRecord,
  MembershipSyncMessage,
  Message,
  OwnershipTransferMessage,
  RareMessage,
  RepairMessage,
  ReplyMessage,
  SettingsMessage,
} from './message.ts'
import type { ReplicaParts } from './replica-parts.ts'
import { EMPTY_RING_VIEW } from './ring/placement.ts'
import { FORWARD_STALE_MS } from './routing/resource-limits.ts'

/**
 * Passes each message from a peer to the components that it concerns. Members and counts of a
 * message are merged before its checks, so that a check is decided with at least the counts that
 * came with it.
 */
export class MessageHandler {
  readonly #parts: ReplicaParts
  readonly #membership: Membership
  /** If given, only these peers may be members. */
  readonly #allowedPeers: ReadonlySet<NodeId> | undefined
  /** Removes a peer that places keys differently. */
  readonly #expel: (peer: NodeId, nowMs: number) => void

  constructor(
    parts: ReplicaParts,
    allowedPeers: ReadonlySet<NodeId> | undefined,
    expel: (peer: NodeId, nowMs: number) => void,
  ) {
    this.#parts = parts
    this.#membership = parts.membership
    this.#allowedPeers = allowedPeers
    this.#expel = expel
  }

  handle(from: NodeId, message: Message, nowMs: number): void {
    const parts = this.#parts
    if (message.type !== 'settings' && parts.peerMetadata.placesKeysDifferently(from)) {
      const record = 'members' in message && message.members.find(({ id }) => id === from)
      if (!record) return
      parts.peerMetadata.setState(from, record.state)
      parts.refusals.onIncompatiblePeer(record)
      return
    }
    if (message.type === 'overshoot-sync') {
      parts.overshoot?.receive(from, message, nowMs)
      return
    }
    if (message.type === 'forward') this.#onForward(from, message, nowMs)
    else if (message.type === 'reply') this.#onReply(from, message, nowMs)
    else if (message.type === 'heartbeat') this.#onHeartbeat(from, message, nowMs)
    else if (message.type === 'gossip') this.#onGossip(from, message, nowMs)
    else this.#handleRare(from, message, nowMs)
    parts.overshoot?.onOtherMessage(from, message, nowMs)
  }

  #handleRare(from: NodeId, message: RareMessage, nowMs: number): void {
    const parts = this.#parts
    switch (message.type) {
      case 'membership-sync':
        this.#onMembershipSync(from, message, nowMs)
        break
      case 'digest':
        parts.antiEntropy.onDigest(from, message, nowMs)
        break
      case 'repair':
        this.#onRepair(from, message, nowMs)
        break
      case 'hand-over-sent':
        parts.handOverReceiver.onSent(from, message)
        break
      case 'hand-over-confirmed':
        parts.handOver.onConfirmed(from, message.id, nowMs)
        break
      case 'key-request':
        parts.awaitedKeys.onRequest(from, message.key, nowMs)
        break
      case 'key-sent':
        parts.requestRouter.onKeyFetched(from, message.key, nowMs)
        break
      case 'ownership-transfer':
        this.#onOwnershipTransfer(from, message, nowMs)
        break
      case 'settings':
        this.#onSettings(from, message, nowMs)
        break
      case 'allotment-request':
        this.#mergeCounts(message.counts, from, from, nowMs)
        parts.allotments.receive(from, message, nowMs)
        break
      case 'allotment-grant':
      case 'allotment-transfer':
        parts.allotments.receive(from, message, nowMs)
        break
      case 'question':
      case 'report':
        break
      default:
        parts.entries.handle(from, message, nowMs)
    }
  }

  #onGossip(from: NodeId, gossip: GossipMessage, nowMs: number): void {
    const known = this.#membership.record(from)
    if (gossip.refusedKeys) this.#parts.refusedKeys?.receive(gossip.refusedKeys, nowMs)
    if (gossip.members.length > 0) {
      this.#mergeMembers(from, gossip.members, nowMs)
      this.#membership.dropKnownRumours(gossip.members)
    }
    this.#mergeCounts(gossip.counts, from, from, nowMs)
    this.#parts.heartbeats.onGossip(from, gossip.sequence)
    this.#recordHeartbeat(from, known, gossip, nowMs)
  }

  #onHeartbeat(from: NodeId, heartbeat: HeartbeatMessage, nowMs: number): void {
    const { heartbeats, membershipSync, antiEntropy, clockOffsets } = this.#parts
    heartbeats.onHeartbeat(from, heartbeat, nowMs)
    const known = this.#membership.record(from)
    // The peer may have restarted since this heartbeat. Only a process that still runs answers.
    if (known !== undefined && heartbeat.incarnation < known.incarnation)
      membershipSync.onOutdatedPeer(from, nowMs)
    this.#recordHeartbeat(from, known, heartbeat, nowMs)
    const { incarnation, sentMs, wallMs = sentMs } = heartbeat
    if (known?.incarnation === incarnation && isRingState(known.state))
      clockOffsets.recordVote(from, wallMs - sentMs, nowMs)
    // A running sync may have started before the loss. Start another one when it is complete.
    if (!antiEntropy.isSynced(from)) return
    if (heartbeats.hasLostGossip(from, heartbeat, nowMs)) antiEntropy.startSync(from, nowMs)
  }

  /** `known`: the member's record before this message. */
  #recordHeartbeat(
    from: NodeId,
    known: MemberRecord | undefined,
    heartbeat: Heartbeat & Pick<HeartbeatMessage, 'contacts'>,
    nowMs: number,
  ): void {
    const { clockOffsets, membershipSync, peerMetadata } = this.#parts
    const { incarnation, sentMs, view, contacts } = heartbeat
    if (known !== undefined && incarnation < known.incarnation) return
    this.#membership.recordContact(from, nowMs)
    if (known !== undefined) {
      const lateMs = clockOffsets.recordFrame(from, sentMs, nowMs)
      this.#membership.failureDetector.recordHeartbeat(from, sentMs)
      const returned = contacts && this.#membership.mergeContacts(contacts, nowMs - lateMs, nowMs)
      for (const id of returned ?? []) membershipSync.onReturn(id, nowMs)
      peerMetadata.setView(from, view, nowMs)
    }
    if (this.#membership.record(from)?.state === 'dead') membershipSync.onReturn(from, nowMs)
    if (view !== this.#membership.placement.view) membershipSync.onViewMismatch(from, nowMs)
  }

  #onMembershipSync(from: NodeId, sync: MembershipSyncMessage, nowMs: number): void {
    const { refusals, membershipSync } = this.#parts
    this.#mergeMembers(from, sync.members, nowMs)
    this.#mergeAbsences(from, sync, nowMs)
    this.#followRefusal(from, sync, nowMs)
    this.#tellTime(from, sync, nowMs)
    // The message is no sign of life of the later process.
    if (refusals.peers.get(from)?.own?.reason === 'identity') return
    this.#membership.recordContact(from, nowMs)
    if (this.#membership.mode.isLarge && this.#membership.record(from)?.state === 'dead')
      membershipSync.onReturn(from, nowMs)
    if (sync.view === this.#membership.placement.view) return
    if (sync.view === EMPTY_RING_VIEW) membershipSync.onNewPeer(from, nowMs)
    else membershipSync.onViewMismatch(from, nowMs)
  }

  /** A joiner whose time may be wrong cannot wait for the next heartbeat, and a refused one gets none. */
  #tellTime(from: NodeId, { members }: MembershipSyncMessage, nowMs: number): void {
    const { heartbeats, refusals } = this.#parts
    const sender = members.find(({ id }) => id === from)
    if (sender?.state !== 'joining' || !isRingState(this.#membership.self.state)) return
    const differs = Math.abs(startOfIncarnation(sender.incarnation) - nowMs) > CLOCK_AHEAD_MS_MAX
    if (differs || refusals.peers.has(from)) heartbeats.sendTime(from, nowMs)
  }

  #followRefusal(from: NodeId, sync: MembershipSyncMessage, nowMs: number): void {
    const { refusals, membershipSync, antiEntropy } = this.#parts
    const before = refusals.peers.get(from)
    refusals.onSync(from, sync, nowMs)
    const after = refusals.peers.get(from)
    const hasEnded = before !== undefined && after === undefined
    if (hasEnded || before?.own?.reason !== after?.own?.reason)
      membershipSync.onRefusalChanged(from, nowMs)
    else if (sync.objection !== undefined) membershipSync.onObjection(from, nowMs)
    // The counts that came with the link may have been in the future then.
    if (hasEnded) antiEntropy.startSync(from, nowMs)
  }

  #mergeAbsences(from: NodeId, { members, absences }: MembershipSyncMessage, nowMs: number): void {
    if (absences === undefined) return
    for (const absence of absences) {
      const record = members.find(({ id }) => id === absence.id)
      if (record && this.#mayBeMember(record.id))
        this.#membership.mergeAbsence(record, absence, nowMs)
    }
    this.#parts.membershipSync.onAbsences(from, absences, nowMs)
  }

  #onForward(from: NodeId, forward: ForwardMessage, nowMs: number): void {
    const { clockOffsets, outbox, requestRouter, membershipSync } = this.#parts
    this.#membership.recordContact(from, nowMs)
    this.#mergeCounts(forward.counts, undefined, from, nowMs)
    const lateMs = clockOffsets.recordFrame(from, forward.sentMs, nowMs)
    if (lateMs > FORWARD_STALE_MS) {
      outbox.emit({ type: 'forward_stale', peer: from, checks: forward.checks.length })
      requestRouter.onStaleForward(from, forward, lateMs, nowMs)
      return
    }
    if (forward.view !== this.#membership.placement.view) membershipSync.onViewMismatch(from, nowMs)
    requestRouter.onForward(from, forward, lateMs, nowMs)
  }

  #onReply(from: NodeId, reply: ReplyMessage, nowMs: number): void {
    this.#membership.recordContact(from, nowMs)
    this.#mergeCounts(reply.counts, from, from, nowMs)
    if (reply.view !== this.#membership.placement.view)
      this.#parts.membershipSync.onViewMismatch(from, nowMs)
    this.#parts.requestRouter.onReply(from, reply, nowMs)
  }

  #onRepair(from: NodeId, repair: RepairMessage, nowMs: number): void {
    const { awaitedKeys, peerMetadata, antiEntropy } = this.#parts
    const sender = this.#membership.record(from)?.state
    const kind = kindOfRepair(repair, sender, awaitedKeys.isFetching)
    if (kind === 'hand-over' && handsOverAll(this.#membership)) return
    const mayExceedLimits = peerMetadata.hasOtherRules(from)
    const result = antiEntropy.onRepair(from, repair, nowMs, mayExceedLimits)
    if (result.dropped !== undefined) this.#parts.handOverReceiver.onCountsDropped(from)
    if (!antiEntropy.isSynced(from)) return
    this.#parts.ownershipTransfer.onRepaired(from)
    this.#parts.requestRouter.releaseHeld(nowMs)
  }

  #onOwnershipTransfer(from: NodeId, transfer: OwnershipTransferMessage, nowMs: number): void {
    const membership = this.#membership
    if (!handsOverAll(membership)) this.#mergeCounts(transfer.counts, from, from, nowMs)
    this.#parts.ownershipTransfer.onTransfer(from, transfer, nowMs)
    for (const record of transfer.members)
      if (record.id === from) membership.mergeRecord(record, nowMs)
    this.#membership.recordContact(from, nowMs)
    this.#parts.requestRouter.releaseHeld(nowMs)
  }

  #onSettings(from: NodeId, { type: _, ...description }: SettingsMessage, nowMs: number): void {
    const { peerMetadata, zones, onSettings } = this.#parts
    onSettings?.(nowMs)
    peerMetadata.setDescription(from, description)
    this.#membership.failureDetector.setInterval(from, description.gossipIntervalMs)
    this.#membership.ring.setCapacity(from, description.capacity ?? 1, nowMs)
    zones.set(from, description.zone)
    if (peerMetadata.placesKeysDifferently(from)) this.#expel(from, nowMs)
  }

  /**
   * Merges rumours about members, and then sends each new ring member the counts of the keys that
   * it owns. The ring contains all new members of the message by then, so each gets only its own
   * keys.
   */
  #mergeMembers(from: NodeId, records: readonly MemberRecord[], nowMs: number): void {
    const membership = this.#membership
    const newcomers: NodeId[] = []
    let haveReturned = true
    for (const record of records) {
      const { id, incarnation } = record
      if (id !== membership.self.id && !this.#mayBeMember(id)) continue
      const known = membership.record(id)
      const hasJoined = known?.incarnation === incarnation && membership.hasJoined(id)
      const isNew = membership.merge(record, nowMs)
      if (id === membership.self.id && isAccusation(record, known))
        this.#parts.membershipSync.onAccused(from, nowMs)
      // Most rumours are known already, and a large cluster has many of them.
      if (!isNew) continue
      if (known?.state === 'dead') this.#onMemberReturned(id, nowMs)
      const wasInRing = known?.incarnation === incarnation && isRingState(known.state)
      if (wasInRing || !membership.placement.has(id)) continue
      newcomers.push(id)
      haveReturned &&= hasJoined
    }
    if (newcomers.length > 0) this.#parts.ownershipTransfer.send(newcomers, nowMs, { haveReturned })
  }

  /** No node can link a member that is not allowed, so it must not own keys. */
  #mayBeMember(id: NodeId): boolean {
    return (
      this.#allowedPeers?.has(id) !== false && !this.#parts.peerMetadata.placesKeysDifferently(id)
    )
  }

  /** Syncs counts with a member that was marked dead although its link was open. */
  #onMemberReturned(id: NodeId, nowMs: number): void {
    const membership = this.#membership
    const isAlive = membership.record(id)?.state !== 'dead'
    if (isAlive && membership.isLinked(id)) this.#parts.antiEntropy.onMemberReturned(id, nowMs)
  }

  #mergeCounts(
    counts: Counts,
    author: NodeId | undefined,
    from: NodeId,
    nowMs: number,
  ): MergeResult | undefined {
    const { peerMetadata, state, outbox } = this.#parts
    if (counts.blocks.length === 0) return undefined
    const mayExceedLimits = peerMetadata.hasOtherRules(from)
    const result = state.merge(counts, author, nowMs, mayExceedLimits)
    outbox.emit({ type: 'counts_merged', from, result })
    return result
  }
}
