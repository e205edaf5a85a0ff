import { type Counts, type MergeResult, NO_COUNTS } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import { EARLY_FLUSH_MS } from '../gossip/gossip-schedule.ts'
import type { Membership } from '../membership/membership.ts'
import type { LocalSyncMessage, SyncState } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { ReplicatedState } from '../replicated-state.ts'
import { DELTA_KEYS_PER_TICK } from '../timing.ts'

/**
 * How long an acknowledgement is valid after the acknowledged counts were sent. Longer: slow links
 * and stalls do less harm, but in a partition a node waits longer until it continues alone.
 */
export const LOCAL_SYNC_VALID_MS = 1_000
/** Maximum time between two sync messages of a node with local mode rules. */
export const LOCAL_SYNC_INTERVAL_MS = 250
/** How long a node may be out of sync before it leaves the bounded state. */
const LOCAL_SYNC_GRACE_MS = 250
/** Maximum time that a node decides alone before it tries to become bounded again. */
const LOCAL_SYNC_BACKOFF_MS_MAX = 60_000
/**
 * Number of sync messages whose send times and counts are remembered: one per tick, for as long as
 * an acknowledgement is valid.
 */
export const LOCAL_SYNC_HISTORY = 128

/** How this node may decide checks of local mode rules. */
export type LocalModePeers =
  /** It knows the admissions of every other member except for a quota, and they know its own. */
  | { readonly type: 'synced'; readonly members: number }
  /** No member relies on it: it may use its own share of the limit, and no more. */
  | { readonly type: 'isolated'; readonly members: number }
  /** Neither of the two for now. */
  | { readonly type: 'pending'; readonly members: number }

interface SyncPeer {
  /** Number of the last sync message from the peer on this link; 0 if there was none. */
  receivedSequence: number
  /** Whether this node also has all counts that the peer sent before that. */
  isSynced: boolean
  /**
   * Set when counts of the peer were rejected or may have been lost: from this time on, everything
   * must be compared.
   */
  resyncAtMs: number | undefined
  /** The last of this node's sync messages that the peer has acknowledged, and when it was sent. */
  acknowledgedSequence: number
  acknowledgedSentMs: number
  syncState: SyncState
  /** The peer is waiting for an acknowledgement of its sync messages. */
  needsAcknowledgement: boolean
}

export interface LocalModeSyncDependencies {
  readonly membership: Membership
  readonly state: ReplicatedState
  readonly antiEntropy: AntiEntropy
  readonly outbox: Outbox
}

/**
 * Local mode: every node decides by its own counts, and no node is far ahead of what the others
 * know.
 *
 * A node sends its counts to every peer in numbered sync messages on the streams. Each peer
 * acknowledges the last number up to which it has everything. A peer's own counts arrive before the
 * acknowledgement in the same frame, so a node with an acknowledgement knows what that peer had
 * admitted by then. A node is in one of two states:
 *
 * - **bounded**: it admits at most its quota q of a key before all members have the counts. It says
 *   so with each acknowledgement, which is valid for `LOCAL_SYNC_VALID_MS` after the acknowledged
 *   message was sent. With a valid acknowledgement from every member it is *synced* and decides.
 *   Without one it waits, and soon leaves the bounded state.
 * - **isolated**: its acknowledgements are not valid for other members. When its last valid one
 *   must have expired, it continues with its own share, 1/N of each limit.
 *
 * So while one node decides alone, no node is synced, because the last valid acknowledgement of
 * that node has expired everywhere. Members are counted as in any partition: all that may be alive.
 * All nodes become bounded again when all hear each other.
 */
export class LocalModeSync {
  readonly #dependencies: LocalModeSyncDependencies
  /** Only linked peers. */
  readonly #peers = new Map<NodeId, SyncPeer>()
  #sequence = 0
  /** When each of the last sync messages was sent, by its number. */
  readonly #sentTimesMs = new Map<number, number>()
  #lastSyncMs = 0
  #nextSyncMs = 0
  /** All members have the counts up to this sync message, or it is too old to tell. */
  #acknowledgedByAll = 0
  #isBounded = true
  /** If the node is not synced by then, it leaves the bounded state. */
  #graceEndMs: number
  /** When this node last told a peer that it is bounded. */
  #lastBoundedMs = Number.NEGATIVE_INFINITY
  #syncedUntilMs = Number.NEGATIVE_INFINITY
  #isReady = false
  /**
   * In a partition, only nodes that were synced before it have a share. The others do not take this
   * node into account.
   */
  #wasSynced = false
  /**
   * The node does not become bounded again before this time. Set when it was bounded without
   * becoming synced; it then decides alone for the backoff time.
   */
  #retryAtMs = Number.NEGATIVE_INFINITY
  #backoffMs = 0
  #lastMemberCount = 0
  #wasPartial = false
  #hadRules = true

  constructor(dependencies: LocalModeSyncDependencies, nowMs: number) {
    this.#dependencies = dependencies
    this.#graceEndMs = nowMs + LOCAL_SYNC_VALID_MS
  }

  /**
   * Undefined if this node does not decide locally: it is not in the ring, or replication is
   * partial.
   */
  status(nowMs: number): LocalModePeers | undefined {
    const { membership } = this.#dependencies
    if (membership.self.state !== 'active' || membership.mode.isPartial) return undefined
    const members = membership.possiblyAlive().size
    if (members === 1) return { type: 'synced', members }
    if (this.#isBounded) {
      return { type: nowMs < this.#syncedUntilMs ? 'synced' : 'pending', members }
    }
    // Copying all keys to all nodes can take long, so owners go on deciding meanwhile.
    if (!this.#wasSynced && !this.#isReady && membership.mode.wasPartialSince(0)) return undefined
    if (!this.#wasSynced) return { type: 'pending', members }
    return {
      type: nowMs >= this.#lastBoundedMs + LOCAL_SYNC_VALID_MS ? 'isolated' : 'pending',
      members,
    }
  }

  /** Number of members that decide the same keys. */
  get deciderCount(): number {
    const { membership } = this.#dependencies
    return membership.mode.isPartial ? 1 : membership.possiblyAlive().size
  }

  onLinkUp(peer: NodeId): void {
    this.#nextSyncMs = Number.NEGATIVE_INFINITY
    this.#peers.set(peer, {
      receivedSequence: 0,
      isSynced: false,
      resyncAtMs: undefined,
      acknowledgedSequence: 0,
      acknowledgedSentMs: Number.NEGATIVE_INFINITY,
      syncState: 'isolated',
      needsAcknowledgement: false,
    })
  }

  onLinkDown(peer: NodeId): void {
    this.#peers.delete(peer)
    this.#updateAcknowledgements()
  }

  /** Called after the counts in the message, if any, have been merged. */
  onSync(
    from: NodeId,
    message: LocalSyncMessage,
    result: MergeResult | undefined,
    nowMs: number,
  ): void {
    const peer = this.#peers.get(from)
    if (peer === undefined) return
    const isNext = peer.receivedSequence === 0 || message.sequence <= peer.receivedSequence + 1
    if (!isNext) scheduleResync(peer, nowMs)
    this.onCountsMerged(from, result, nowMs)
    peer.receivedSequence = message.sequence
    peer.syncState = message.syncState
    peer.needsAcknowledgement ||= message.counts.blocks.length > 0
    const sentMs = this.#sentTimesMs.get(message.acknowledgedSequence)
    if (sentMs !== undefined && message.acknowledgedSequence >= peer.acknowledgedSequence) {
      peer.acknowledgedSequence = message.acknowledgedSequence
      peer.acknowledgedSentMs = sentMs
    }
    this.#updateAcknowledgements()
  }

  /**
   * Called after counts from the peer have been merged. Rejected counts are missing until they have
   * been sent again and accepted.
   */
  onCountsMerged(from: NodeId, result: MergeResult | undefined, nowMs: number): void {
    const peer = this.#peers.get(from)
    if (peer === undefined) return
    if (result !== undefined && result.future + result.violations > 0) {
      scheduleResync(peer, Math.max(nowMs + LOCAL_SYNC_VALID_MS, result.futureMs ?? 0))
    }
    this.#updateSynced(from, peer)
  }

  /**
   * This node has new rules that others may already use. Their earlier counts for these rules were
   * not kept.
   */
  onRulesChanged(nowMs: number): void {
    for (const peer of this.#peers.values()) scheduleResync(peer, nowMs)
    this.#updateAcknowledgements()
  }

  #updateSynced(id: NodeId, peer: SyncPeer): void {
    if (peer.isSynced || peer.resyncAtMs !== undefined) return
    peer.isSynced = this.#dependencies.antiEntropy.isSynced(id)
    peer.needsAcknowledgement ||= peer.isSynced
  }

  /**
   * Only a comparison that starts after the loss can find the missing counts, so earlier ones must
   * finish first.
   */
  #resyncPeers(nowMs: number): void {
    const { antiEntropy } = this.#dependencies
    for (const [id, peer] of this.#peers) {
      const { resyncAtMs } = peer
      if (resyncAtMs !== undefined && nowMs >= resyncAtMs && antiEntropy.isSynced(id)) {
        peer.resyncAtMs = undefined
        antiEntropy.startSync(id, nowMs)
      }
      this.#updateSynced(id, peer)
    }
  }

  tick(nowMs: number): void {
    const { membership, state } = this.#dependencies
    // Without local mode rules, a node sends no sync messages. So with its first such rule, it has as
    // long to become synced as after a start.
    if (!this.#hadRules) this.#graceEndMs = nowMs + LOCAL_SYNC_VALID_MS
    this.#hadRules = state.localMode.hasRules
    if (
      !state.localMode.hasRules ||
      this.#checkPartialReplication(membership.mode.isPartial, nowMs)
    )
      return
    this.#resyncPeers(nowMs)
    this.#updateAcknowledgements()
    this.#isReady =
      this.#isBounded || (nowMs >= this.#retryAtMs && this.#isAcknowledgedByAll(nowMs))
    this.#updateState(nowMs)
    const { dirtyKeys, flushRequested } = state.localMode
    const isFlushDue =
      dirtyKeys > 0 && (flushRequested || nowMs - this.#lastSyncMs >= EARLY_FLUSH_MS)
    if (isFlushDue || nowMs >= this.#nextSyncMs || nowMs < this.#lastSyncMs) this.#syncCounts(nowMs)
    for (const [id, peer] of this.#peers)
      if (peer.needsAcknowledgement) this.#send(id, peer, [], nowMs)
  }

  /** Sends all unsent counts to the peers, because one of them is about to decide. */
  flush(nowMs: number): void {
    const { membership, state } = this.#dependencies
    if (state.localMode.hasRules && !membership.mode.isPartial) this.#syncCounts(nowMs)
  }

  /**
   * Counts that were sent during partial replication are on all nodes only after everything has
   * been compared.
   */
  #checkPartialReplication(isPartial: boolean, nowMs: number): boolean {
    const hasEnded = this.#wasPartial && !isPartial
    this.#wasPartial = isPartial
    if (hasEnded) {
      for (const peer of this.#peers.values()) scheduleResync(peer, nowMs)
    }
    return isPartial
  }

  /**
   * Updates which counts all members have acknowledged, and until when their acknowledgements are
   * valid.
   */
  #updateAcknowledgements(): void {
    const { state } = this.#dependencies
    let untilMs = Number.POSITIVE_INFINITY
    let acknowledgedByAll = this.#sequence
    for (const peer of this.#otherPeers()) {
      const isValid = peer?.syncState === 'bounded' && peer.isSynced
      untilMs = Math.min(
        untilMs,
        isValid ? peer.acknowledgedSentMs + LOCAL_SYNC_VALID_MS : Number.NEGATIVE_INFINITY,
      )
      acknowledgedByAll = Math.min(acknowledgedByAll, peer?.acknowledgedSequence ?? 0)
    }
    this.#syncedUntilMs = untilMs
    if (acknowledgedByAll <= this.#acknowledgedByAll) return
    this.#acknowledgedByAll = acknowledgedByAll
    state.localMode.acknowledge(acknowledgedByAll)
  }

  #updateState(nowMs: number): void {
    const { membership } = this.#dependencies
    const members = membership.possiblyAlive().size
    if (members !== this.#lastMemberCount) this.#nextSyncMs = nowMs
    this.#lastMemberCount = members
    if (this.#isBounded) {
      const isSynced = nowMs < this.#syncedUntilMs
      const isActive = membership.self.state === 'active'
      if (isSynced) this.#backoffMs = 0
      if (isSynced && isActive) this.#wasSynced = true
      if (isSynced || !isActive) this.#graceEndMs = nowMs + LOCAL_SYNC_GRACE_MS
      else if (nowMs >= this.#graceEndMs) this.#setBounded(false, nowMs)
    } else if (this.#isReady) {
      const allReady = this.#otherPeers().every(
        (peer) => peer !== undefined && peer.syncState !== 'isolated',
      )
      if (allReady) this.#setBounded(true, nowMs)
    }
  }

  #setBounded(isBounded: boolean, nowMs: number): void {
    this.#isBounded = isBounded
    this.#isReady = isBounded
    if (isBounded) {
      this.#backoffMs = Math.min(
        Math.max(LOCAL_SYNC_VALID_MS, 2 * this.#backoffMs),
        LOCAL_SYNC_BACKOFF_MS_MAX,
      )
    } else if (this.#backoffMs > 0) this.#retryAtMs = nowMs + LOCAL_SYNC_VALID_MS + this.#backoffMs
    this.#graceEndMs = nowMs + LOCAL_SYNC_VALID_MS
    this.#nextSyncMs = nowMs
  }

  /**
   * Whether all members have this node's admissions except for a quota, and this node has theirs.
   */
  #isAcknowledgedByAll(nowMs: number): boolean {
    const others = this.#otherPeers()
    return (
      others.every((peer) => {
        if (peer === undefined || !peer.isSynced) return false
        return (
          peer.acknowledgedSequence >= this.#acknowledgedByAll &&
          nowMs < peer.acknowledgedSentMs + LOCAL_SYNC_VALID_MS
        )
      }) && this.#dependencies.state.localMode.isWithinQuota(others.length + 1)
    )
  }

  /** The state of each other member; undefined for members without a link. */
  #otherPeers(): (SyncPeer | undefined)[] {
    const { membership } = this.#dependencies
    const others: (SyncPeer | undefined)[] = []
    for (const id of membership.possiblyAlive()) {
      if (id !== membership.self.id) others.push(this.#peers.get(id))
    }
    return others
  }

  #syncCounts(nowMs: number): void {
    const { localMode } = this.#dependencies.state
    this.#sequence += 1
    this.#lastSyncMs = nowMs
    this.#nextSyncMs = nowMs + LOCAL_SYNC_INTERVAL_MS
    this.#sentTimesMs.set(this.#sequence, nowMs)
    const counts = localMode.takeSyncCounts(this.#sequence, nowMs, DELTA_KEYS_PER_TICK)
    const expired = this.#sequence - LOCAL_SYNC_HISTORY
    this.#sentTimesMs.delete(expired)
    if (expired > this.#acknowledgedByAll) {
      this.#acknowledgedByAll = expired
      localMode.acknowledge(expired)
    }
    for (const [id, peer] of this.#peers) this.#send(id, peer, counts, nowMs)
  }

  /** If the counts need several frames, only the last one completes the sync message. */
  #send(to: NodeId, peer: SyncPeer, counts: readonly Counts[], nowMs: number): void {
    const { membership, outbox } = this.#dependencies
    const isMember =
      membership.possiblyAlive().has(to) && peer.acknowledgedSequence >= this.#acknowledgedByAll
    const isBounded = this.#isBounded && isMember
    const syncState = isBounded ? 'bounded' : this.#isReady ? 'ready' : 'isolated'
    if (isBounded) this.#lastBoundedMs = nowMs
    peer.needsAcknowledgement = false
    const acknowledgedSequence = peer.isSynced ? peer.receivedSequence : 0
    const last = Math.max(1, counts.length) - 1
    for (let part = 0; part <= last; part++) {
      const sequence = part < last ? this.#sequence - 1 : this.#sequence
      const message = {
        type: 'local-sync',
        sequence,
        acknowledgedSequence,
        syncState,
        counts: counts[part] ?? NO_COUNTS,
      } as const
      outbox.send(to, message)
    }
  }
}

/** Schedules a comparison of everything at `atMs`, because some counts of the peer are missing. */
function scheduleResync(peer: SyncPeer, atMs: number): void {
  peer.isSynced = false
  peer.resyncAtMs = Math.max(atMs, peer.resyncAtMs ?? atMs)
}
