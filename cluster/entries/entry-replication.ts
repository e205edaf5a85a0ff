import {
  compareTimestamps,
  HybridLogicalClock,
  type HybridTimestamp,
} from '../../crdt/hybrid-logical-clock.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Stamp } from '../../crdt/stamp.ts'
import { ANTI_ENTROPY_INTERVAL_MS } from '../anti-entropy/resource-limits.ts'
import type { Membership } from '../membership/membership.ts'
import type { Outbox } from '../outbox.ts'
import type { PeerObserver } from '../peer-observer.ts'
import type { ChangeDescription, EntryChange, EntryWrite } from './entry.ts'
import { splitIntoFrames, takeFrame } from './entry-frames.ts'
import type { EntryMessage } from './entry-message.ts'
import { EntrySync } from './entry-sync.ts'
import { EntryVersions } from './entry-versions.ts'
import {
  ENTRIES_WAIT_MS,
  ENTRY_AHEAD_MS_MAX,
  ENTRY_ROOT_DELAY_MS,
  ENTRY_ROOT_PEERS,
  ENTRY_ROWS_MAX,
  ENTRY_TOMBSTONE_MS,
} from './resource-limits.ts'
import { UnacknowledgedWrites } from './unacknowledged-writes.ts'

export interface EntryReplicationDependencies {
  readonly membership: Pick<Membership, 'self' | 'linkedPeers' | 'isLinked'>
  readonly outbox: Outbox
  /** Whether messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
}

export interface Publication {
  /** The writes that are the current ones of their entries now. */
  readonly applied: readonly EntryWrite[]
  /**
   * The numbers of the sent frames. `peersWith` returns who has acknowledged them, until `release`
   * is called.
   */
  readonly sequences: readonly number[]
}

/**
 * Replicates the entries that operators set at run time to all nodes.
 *
 * - A new write goes to all linked peers at once, and they acknowledge it.
 * - Every `ANTI_ENTROPY_INTERVAL_MS` and on each new link, a node sends the digest of its entries.
 *   A peer with another digest gets what it lacks (`EntrySync`).
 * - A node that has received writes sends its digest soon to a few peers. So the writes also reach
 *   nodes that have no link to their author.
 *
 * A clock can be wrong by any time. What its node has written is accepted like all other writes, and
 * the next write of the same entry gets a later time. But no node follows a time that is far ahead of
 * its own, so all other entries keep the right time.
 *
 * Without entries, nothing is sent.
 */
export class EntryReplication implements PeerObserver {
  readonly versions = new EntryVersions()
  readonly #membership: EntryReplicationDependencies['membership']
  readonly #outbox: Outbox
  readonly #isCongested: (peer: NodeId) => boolean
  readonly #waitMs: number
  readonly #sync: EntrySync
  readonly #unacknowledged = new UnacknowledgedWrites()
  #clock = new HybridLogicalClock(ENTRY_AHEAD_MS_MAX)
  /** When the digest is sent next, and to how many peers. */
  #nextRootMs = 0
  #rootPeers = 1
  #lastRootPeer = 0
  /** Since when this node has waited for entries before it becomes active. */
  #behindSinceMs: number | undefined
  #hasStoppedWaiting = false

  constructor(dependencies: EntryReplicationDependencies, waitMs = ENTRIES_WAIT_MS) {
    this.#membership = dependencies.membership
    this.#outbox = dependencies.outbox
    this.#isCongested = dependencies.isCongested ?? (() => false)
    this.#waitMs = waitMs
    const peers = () => this.receivers
    this.#sync = new EntrySync(this.versions, this.#outbox, this.#membership, peers)
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return this.#sync.isActive
  }

  /** Whether this node became active before it had all entries of its peers, and still lacks some. */
  get isIncomplete(): boolean {
    return this.#hasStoppedWaiting && this.#sync.isBehind
  }

  /**
   * Gives each change a stamp. Nothing has changed until `publish`. Call both in turns, so that
   * each write knows the one that it replaces.
   */
  prepare(changes: readonly (EntryChange & ChangeDescription)[], nowMs: number): EntryWrite[] {
    const node = this.#membership.self.id
    const stamps = new Map<string, Stamp>()
    return changes.map(({ id, value, author, reason, batch }) => {
      const replaces = stamps.get(id) ?? this.versions.table.get(id)?.stamp
      const stamp = { timestamp: this.#nextTimestamp(replaces, nowMs), node }
      stamps.set(id, stamp)
      return { id, value, stamp, replaces, author, reason, batch }
    })
  }

  /** Applies prepared writes and sends them. */
  publish(writes: readonly EntryWrite[], nowMs: number): Publication {
    const { applied } = this.#merge(writes, nowMs)
    const peers = this.receivers
    const sequences = splitIntoFrames(writes).map((frame) => {
      const message = this.#unacknowledged.add(frame, nowMs)
      for (const peer of peers) this.#outbox.send(peer, message)
      return message.sequence
    })
    return { applied, sequences }
  }

  /** The peers that have acknowledged a frame of `publish`. */
  peersWith(sequence: number): ReadonlySet<NodeId> {
    return this.#unacknowledged.peersWith(sequence)
  }

  release(sequences: readonly number[]): void {
    for (const sequence of sequences) this.#unacknowledged.delete(sequence)
  }

  /** Merges the writes of this node's last run. Later stamps of the same entries are greater. */
  restore(writes: Iterable<EntryWrite>, nowMs: number): void {
    for (const write of writes) {
      this.versions.merge(write, nowMs)
      this.#follow(write.stamp.timestamp, nowMs)
    }
  }

  /**
   * Whether a joining node may become active: it has all entries of its peers, or has waited for
   * them long enough.
   */
  mayJoin(nowMs: number): boolean {
    if (!this.#sync.isBehind) return true
    this.#behindSinceMs ??= nowMs
    if (nowMs - this.#behindSinceMs < this.#waitMs) return false
    if (!this.#hasStoppedWaiting)
      this.#outbox.emit({ type: 'entries_incomplete', waitedMs: this.#waitMs })
    this.#hasStoppedWaiting = true
    return true
  }

  /**
   * Also sends the losers of conflicts, for the history of the peer: it may get only the winners
   * otherwise. A removal that has replaced a loser is younger, so the peer still has its tombstone.
   */
  onLinkUp(peer: NodeId, nowMs: number): void {
    if (this.versions.table.rows === 0) return
    this.#sendRoot(peer)
    const { writes } = takeFrame(this.versions.losersSince(nowMs - ENTRY_TOMBSTONE_MS).values())
    if (writes.length > 0) this.#outbox.send(peer, { type: 'entry-writes', sequence: 0, writes })
  }

  onLinkDown(peer: NodeId, nowMs: number): void {
    this.#sync.onLinkDown(peer, nowMs)
  }

  handle(from: NodeId, message: EntryMessage, nowMs: number): void {
    switch (message.type) {
      case 'entry-writes': {
        this.#mergeReceived(message.writes, nowMs)
        const { sequence } = message
        if (sequence > 0) this.#outbox.send(from, { type: 'entry-ack', sequence })
        break
      }
      case 'entry-ack':
        if (this.#unacknowledged.acknowledge(message.sequence, from))
          this.#outbox.emit({ type: 'entries_acknowledged', peer: from })
        break
      case 'entry-root':
        this.#sync.onRoot(from, message.digest, nowMs)
        break
      case 'entry-request':
        this.#sync.onRequest(from, message)
        break
      case 'entry-digests':
        this.#sync.onDigests(from, message, nowMs)
        break
      case 'entry-range':
        this.#mergeReceived(message.writes, nowMs)
        this.#sync.onRange(from, message, nowMs)
        break
      default:
        message satisfies never
    }
  }

  tick(nowMs: number): void {
    this.#sync.tick(nowMs)
    if (this.versions.table.rows === 0) return
    this.versions.removeExpired(nowMs - ENTRY_TOMBSTONE_MS)
    for (const { message, peers } of this.#unacknowledged.takeOverdue(
      () => this.receivers,
      nowMs,
    )) {
      for (const peer of peers) this.#outbox.send(peer, message)
    }
    if (nowMs < this.#nextRootMs) return
    this.#sendRoots()
    this.#nextRootMs = nowMs + ANTI_ENTROPY_INTERVAL_MS
  }

  #mergeReceived(writes: readonly EntryWrite[], nowMs: number): void {
    for (const { stamp } of writes) this.#clock.receive(stamp.timestamp, nowMs)
    const { applied, replaced } = this.#merge(writes, nowMs)
    if (applied.length + replaced.length > 0)
      this.#outbox.emit({ type: 'entries_merged', applied, replaced })
    if (applied.length > 0) {
      this.#rootPeers = ENTRY_ROOT_PEERS
      this.#nextRootMs = nowMs + ENTRY_ROOT_DELAY_MS
    }
  }

  /** Returns the writes that are new here. */
  #merge(
    writes: readonly EntryWrite[],
    nowMs: number,
  ): { readonly applied: readonly EntryWrite[]; readonly replaced: readonly EntryWrite[] } {
    const applied: EntryWrite[] = []
    const replaced: EntryWrite[] = []
    const losers: EntryWrite[] = []
    for (const write of writes) {
      if (!this.#hasRoomFor(write, nowMs)) continue
      const merged = this.versions.merge(write, nowMs)
      if (merged.type === 'replaced') replaced.push(write)
      if (merged.type !== 'applied') continue
      applied.push(write)
      if (merged.loser !== undefined && this.#spreads(merged.loser)) losers.push(merged.loser)
    }
    for (const frame of splitIntoFrames(losers)) this.#spread(frame)
    return { applied, replaced }
  }

  /** Expired tombstones are not accepted again from a node that still has them. */
  #hasRoomFor({ id, value, stamp }: EntryWrite, nowMs: number): boolean {
    const { table } = this.versions
    const isExpired = value === null && stamp.timestamp.wallMs < nowMs - ENTRY_TOMBSTONE_MS
    return (!isExpired && table.rows < ENTRY_ROWS_MAX) || table.get(id) !== undefined
  }

  /**
   * Whether this node tells the others about a write that has lost a conflict. They may have
   * received only the winner. Usually the author does it.
   */
  #spreads({ stamp: { node } }: EntryWrite): boolean {
    return node === this.#membership.self.id || !this.#membership.isLinked(node)
  }

  #spread(losers: readonly EntryWrite[]): void {
    const message = { type: 'entry-writes', sequence: 0, writes: losers } as const
    for (const peer of this.receivers) this.#outbox.send(peer, message)
  }

  /** The linked peers. A congested one gets what it lacks with a later comparison. */
  get receivers(): NodeId[] {
    return this.#membership.linkedPeers().filter((peer) => !this.#isCongested(peer))
  }

  /** Sends the digest to the next peers in turn. */
  #sendRoots(): void {
    const peers = this.receivers
    for (let count = 0; count < Math.min(this.#rootPeers, peers.length); count++) {
      this.#lastRootPeer = (this.#lastRootPeer + 1) % peers.length
      this.#sendRoot(peers[this.#lastRootPeer] as NodeId)
    }
    this.#rootPeers = 1
  }

  #sendRoot(peer: NodeId): void {
    this.#outbox.send(peer, { type: 'entry-root', digest: this.versions.table.digest })
  }

  /** A time for a write that is later than that of the write which it replaces. */
  #nextTimestamp(replaces: Stamp | undefined, nowMs: number): HybridTimestamp {
    const next = this.#clock.tick(nowMs)
    if (replaces === undefined || compareTimestamps(next, replaces.timestamp) > 0) return next
    return new HybridLogicalClock(ENTRY_AHEAD_MS_MAX, replaces.timestamp).tick(nowMs)
  }

  #follow(timestamp: HybridTimestamp, nowMs: number): void {
    const isAhead = timestamp.wallMs > nowMs + ENTRY_AHEAD_MS_MAX
    if (!isAhead && compareTimestamps(timestamp, this.#clock.last) > 0)
      this.#clock = new HybridLogicalClock(ENTRY_AHEAD_MS_MAX, timestamp)
  }
}
