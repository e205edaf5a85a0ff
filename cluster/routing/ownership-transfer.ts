import { type Counts, NO_COUNTS } from '../../crdt/counts.ts'
import type { LevelsBlock } from '../../crdt/levels.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { handsOverAll } from '../hand-over/peers-of-leaver.ts'
import type { Membership } from '../membership/membership.ts'
import { isGone, type OwnershipTransferMessage } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { AllotmentHandler } from '../regions/allotment-messages.ts'
import type { Regions } from '../regions/regions.ts'
import type { ReplicatedState } from '../replicated-state.ts'
import { LEVEL_NUMBERS_MAX, MESSAGE_RULES_MAX } from '../wire/resource-limits.ts'
import type { InFlightCheck } from './in-flight-check.ts'
import { FORWARD_TIMEOUT_MS_MAX } from './resource-limits.ts'

/** Counts that are overdue for this long will not come, as after a crash. */
const OVERDUE_MS_MAX = 15_000

/** The message that completes the counts of a peer. */
type Awaited = 'ownership-transfer' | 'repair'

export interface OwnershipTransferDependencies {
  readonly membership: Membership
  readonly regions: Regions
  readonly state: ReplicatedState
  readonly allotments?: AllotmentHandler | undefined
  readonly outbox: Outbox
}

interface TransferOptions {
  /** The counts that gossip has not sent yet. */
  readonly finalDeltaFor?: (peer: NodeId) => readonly Counts[]
  /** The peers come back from a split. They have kept deciding their keys, so they take no levels. */
  readonly haveReturned?: boolean
}

/**
 * Moves keys to a new owner without admitting tokens twice: the old owner stops deciding before the
 * new owner starts.
 *
 * Node J joins. Peer P owned some of its keys:
 *
 *     1. J         becomes active, and holds checks of its keys
 *     2. J → all   gossip: J is active
 *     3. P         stops deciding J's keys
 *     4. P → J     ownership transfer: counts and levels of J's keys
 *     5. J         starts deciding when all linked peers have sent their transfer
 *
 * Node L leaves. Peer P owns some of its keys next:
 *
 *     1. L         stops deciding
 *     2. L → P     ownership transfer: counts and levels of P's new keys, then: L has left
 *     3. P         starts deciding them
 *
 * If P has left, too, it passes on the levels that the counts cannot replace.
 *
 * Why no key has two deciders while nodes only join and leave:
 *
 * - Streams keep their order, so J has P's counts before it gets a check that P forwards.
 * - Two nodes that know each other as ring members never both own a key, even if they disagree
 *   about other members: the one that comes first on the ring owns it. J waits until all linked
 *   peers know it.
 *
 * A node also holds checks in these cases:
 *
 * - Its process was stalled. Others may have decided its keys, so it first syncs counts with them.
 * - It is joining and knows no other node yet. It has no owner to forward to, and does not know how
 *   many other joiners share the limit.
 *
 * It does not wait for a peer that disconnects, and never longer than `Regions.transferMsMax`.
 * Then it decides with the counts it has. Its answers are `degraded` until the others have arrived.
 */
export class OwnershipTransfer {
  readonly #membership: Membership
  readonly #regions: Regions
  readonly #state: ReplicatedState
  readonly #allotments: AllotmentHandler | undefined
  readonly #outbox: Outbox
  /** Peers whose counts are still missing, and the message that will complete them. */
  readonly #pendingPeers = new Map<NodeId, Awaited>()
  /** Peers whose counts are missing, although checks no longer wait for them. */
  readonly #overduePeers = { 'ownership-transfer': new Set<NodeId>(), repair: new Set<NodeId>() }
  #overdueUntilMs = 0
  /** Infinite for a joiner until its first check: `onHeld` sets it then. */
  #deadlineMs = Number.POSITIVE_INFINITY
  /** While true, this node decides neither the keys it owns nor keys without a known owner. */
  isPending: boolean

  constructor({ membership, regions, state, allotments, outbox }: OwnershipTransferDependencies) {
    this.#regions = regions
    this.#allotments = allotments
    this.#membership = membership
    this.#state = state
    this.#outbox = outbox
    this.isPending = membership.self.state === 'joining'
  }

  /** Whether this node has waited as long as it may. */
  isOverdue(nowMs: number): boolean {
    return this.isPending && nowMs >= this.#deadlineMs
  }

  get awaitsTransfers(): boolean {
    return this.isPending && [...this.#pendingPeers.values()].includes('ownership-transfer')
  }

  /** Whether a peer may have counts of this node's keys that it has not sent yet. */
  get lacksCounts(): boolean {
    const overdue = this.#overduePeers
    return this.isPending || overdue['ownership-transfer'].size + overdue.repair.size > 0
  }

  /**
   * This node has just joined the ring. Waits for a transfer from each linked peer. `unsynced`: the peers
   * without whose counts it has joined.
   */
  awaitTransfers(unsynced: readonly NodeId[], nowMs: number): void {
    for (const peer of unsynced) this.#markOverdue(peer, 'repair', nowMs)
    for (const peer of this.#membership.linkedPeers()) {
      const state = this.#membership.record(peer)?.state
      if (state !== undefined && !isGone(state)) this.#pendingPeers.set(peer, 'ownership-transfer')
    }
    this.#startWaiting(nowMs)
  }

  /** This node was stalled. Waits until its counts are synced with these peers. */
  awaitRepairs(peers: readonly NodeId[], nowMs: number): void {
    for (const peer of peers)
      if (!this.#pendingPeers.has(peer)) this.#pendingPeers.set(peer, 'repair')
    this.#startWaiting(nowMs)
  }

  /** The counts are synced with this peer. */
  onRepaired(peer: NodeId): void {
    this.#overduePeers.repair.delete(peer)
    if (this.#pendingPeers.get(peer) === 'repair') this.#pendingPeers.delete(peer)
  }

  /**
   * Sends each peer the counts and levels of the keys that it owns now. Called when the peers have joined
   * the ring, or this node has left it.
   */
  send(
    peers: readonly NodeId[],
    nowMs: number,
    { finalDeltaFor = () => [], haveReturned = false }: TransferOptions = {},
  ): void {
    const { self, placement } = this.#membership
    const linked = new Set(peers.filter((peer) => this.#membership.isLinked(peer)))
    if (linked.size === 0) return
    const receiverOf = (hashHi: number) => {
      const owner = placement.owner(hashHi)
      return owner !== undefined && linked.has(owner) ? owner : undefined
    }
    const exported = this.#state.exportKeys(receiverOf, nowMs, !haveReturned)
    for (const peer of linked) {
      const { counts = [], levels = [] } = exported.get(peer) ?? {}
      const parts = partsOf([...finalDeltaFor(peer), ...counts], levels)
      const isOwnedByPeer = (hashHi: number) => placement.owner(hashHi) === peer
      const allotments = this.#allotments?.transfer(isOwnedByPeer, nowMs) ?? []
      // Allotments come after the counts and levels, and before the end.
      const last = allotments.length === 0 ? parts.pop() : undefined
      for (const message of [...parts, ...allotments]) this.#outbox.send(peer, message)
      this.#outbox.send(peer, { ...EMPTY_TRANSFER, ...last, members: [self] })
    }
  }

  /**
   * Imports the levels of a peer. Accepts only keys that change their owner: those that this node
   * has got by joining, or those that the leaving peer owns until its last message. Only that
   * message has `members`.
   *
   * If several nodes leave, their messages arrive in any order, and the ring may not show yet who gets a
   * key. So levels that are lower bounds count for all other keys, too. The exception is a key that this node
   * owns while the sender is on the ring: the sender only has an outdated level of it.
   */
  onTransfer(from: NodeId, { levels, members }: OwnershipTransferMessage, nowMs: number): void {
    const { self, placement } = this.#membership
    const owner = this.#pendingPeers.get(from) === 'ownership-transfer' ? self.id : from
    const isTransferred = (hashHi: number) => placement.owner(hashHi) === owner
    const mayBecomeOurs = (hashHi: number) =>
      !placement.has(from) || placement.owner(hashHi) !== self.id
    if (!handsOverAll(this.#membership))
      this.#state.importLevels(levels, isTransferred, nowMs, mayBecomeOurs)
    if (self.state === 'left') this.#passOn(from, levels, nowMs)
    if (members.length === 0) return
    this.#pendingPeers.delete(from)
    this.#overduePeers['ownership-transfer'].delete(from)
  }

  /**
   * Sends on the levels that have missed this node's own transfer. The sender is skipped, because its leave
   * follows its levels. A level only moves on while it is sent to nodes that have left, so it comes to rest when
   * their leaves are known.
   */
  #passOn(from: NodeId, levels: readonly LevelsBlock[], nowMs: number): void {
    const membership = this.#membership
    const nextOwner = (hashHi: number) =>
      membership.placement.preferenceList(hashHi, 2).find((id) => id !== from)
    const byOwner = new Map<NodeId, LevelsBlock[]>()
    for (const block of levels) {
      for (const [owner, part] of this.#state.levelsToPassOn(block, nextOwner, nowMs))
        byOwner.set(owner, [...(byOwner.get(owner) ?? []), part])
    }
    for (const [owner, parts] of byOwner)
      if (membership.isLinked(owner)) this.#outbox.send(owner, { ...EMPTY_TRANSFER, levels: parts })
  }

  /** Extends the deadline: this node could not receive a transfer during its stall. */
  compensateStall(stallMs: number): void {
    this.#deadlineMs += stallMs
  }

  /**
   * A node that has left says so to each new peer, so that the peer does not treat it as an owner.
   */
  onLinkUp(peer: NodeId, nowMs: number): void {
    if (this.#membership.self.state === 'left') this.send([peer], nowMs)
  }

  onLinkDown(peer: NodeId): void {
    this.#pendingPeers.delete(peer)
    for (const peers of Object.values(this.#overduePeers)) peers.delete(peer)
  }

  /** A check begins to wait. The time that it has waited for other nodes shortens the deadline. */
  onHeld(check: InFlightCheck, nowMs: number): void {
    const waitedMs = check.triedNodes.length * FORWARD_TIMEOUT_MS_MAX
    this.#deadlineMs = Math.min(
      this.#deadlineMs,
      nowMs + Math.max(0, this.#regions.transferMsMax - waitedMs),
    )
  }

  /** Ends the transfer if it is complete or overdue. */
  update(nowMs: number): void {
    if (this.isPending && this.#isComplete(nowMs)) this.#finish(nowMs)
    if (!this.lacksCounts || nowMs < this.#overdueUntilMs) return
    for (const peers of Object.values(this.#overduePeers)) peers.clear()
  }

  /** Whether held checks can go on. A joiner owns no key, so it forwards them as soon as it knows a ring. */
  get mayRelease(): boolean {
    const { self, placement } = this.#membership
    return !this.isPending || (self.state === 'joining' && placement.members.length > 0)
  }

  #startWaiting(nowMs: number): void {
    this.#deadlineMs = nowMs + this.#regions.transferMsMax
    this.isPending = this.#pendingPeers.size > 0
  }

  #isComplete(nowMs: number): boolean {
    const { state } = this.#membership.self
    return this.isOverdue(nowMs) || (state !== 'joining' && this.#pendingPeers.size === 0)
  }

  /** Stops waiting. Reports how many peers' counts are missing. */
  #finish(nowMs: number): void {
    for (const [peer, awaited] of this.#pendingPeers) this.#markOverdue(peer, awaited, nowMs)
    const missing = this.#pendingPeers.size
    const { state } = this.#membership.self
    if (missing > 0 || state === 'joining') {
      this.#outbox.emit({ type: 'hand_over_missed', members: missing })
    }
    this.stopWaiting()
  }

  #markOverdue(peer: NodeId, awaited: Awaited, nowMs: number): void {
    this.#overduePeers[awaited].add(peer)
    this.#overdueUntilMs = nowMs + OVERDUE_MS_MAX
  }

  stopWaiting(): void {
    this.isPending = false
    this.#pendingPeers.clear()
  }
}

const EMPTY_TRANSFER: OwnershipTransferMessage = {
  type: 'ownership-transfer',
  counts: NO_COUNTS,
  levels: [],
  members: [],
}

/** The messages for these counts and levels. Most transfers of a large cluster are small, and need only one. */
function partsOf(
  counts: readonly Counts[],
  levels: readonly (readonly LevelsBlock[])[],
): OwnershipTransferMessage[] {
  const parts = counts.map((some) => ({ ...EMPTY_TRANSFER, counts: some }))
  for (const some of levels) {
    const last = parts.at(-1)
    if (last?.levels.length === 0 && fitOneFrame(last.counts, some)) last.levels = some
    else parts.push({ ...EMPTY_TRANSFER, levels: some })
  }
  return parts
}

/** Half of what a frame of levels may have. The other half is enough for the actors of the counts. */
function fitOneFrame(counts: Counts, levels: readonly LevelsBlock[]): boolean {
  const blocks = [...counts.blocks, ...levels]
  const numbers = blocks.reduce((sum, { entries }) => sum + entries.length, 0)
  return blocks.length <= MESSAGE_RULES_MAX / 2 && numbers <= LEVEL_NUMBERS_MAX / 2
}
