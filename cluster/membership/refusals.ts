import { type NodeId, startOfIncarnation } from '../../crdt/node-id.ts'
import {
  isGone,
  type MemberRecord,
  type MemberState,
  type MembershipSyncMessage,
  type Objection,
} from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { START_AHEAD_MS_MAX } from './clock-offsets.ts'
import { SEED_JOIN_TIMEOUT_MS } from './join-barrier.ts'
import { isRingState } from './member-record.ts'
import type { Membership } from './membership.ts'
import type { SeedContactOptions } from './seed-contact.ts'

/** A node in service is refused after this time. Lower: peers that all restart could make it unready. */
export const REFUSAL_MS = 5_000
/** An objection to the identity of a node holds this long, also without a link. Several redials fit in. */
const OUTDATED_MS = 10_000

export interface RefusalsOptions extends Pick<SeedContactOptions, 'joinsCluster' | 'isSibling'> {
  /** See `Transport.listRefusedLinks`. Default: none. */
  readonly listRefusedLinks?: ((isNew: boolean) => readonly string[]) | undefined
}

interface RefusalsDependencies {
  readonly membership: Membership
  readonly outbox: Outbox
}

/** A linked peer that does not take this node as a member, or the reverse. */
export interface Refusal {
  readonly name: string
  readonly state: MemberState
  /** What this node has against the peer. */
  readonly own?: Objection | undefined
  /** What the peer has against this node. */
  readonly theirs?: Objection | undefined
}

interface PeerRefusal extends Refusal {
  /** When the youngest of the peer's members has started, by that member's clock. */
  readonly startMs: number
  /** Until when `theirs` holds, even if the peer does not repeat it or the link closes. */
  readonly heldUntilMs?: number | undefined
}

const REFUSED: Objection = { reason: 'refused' }

/**
 * Whether the cluster refuses this node. The reason does not matter, and neither does which end of a
 * pair objects. A node counts the nodes that answer but do not form a cluster with it, and those that do:
 *
 * - A new node is refused if the first kind outnumbers the second. So is one that is refused already.
 * - A node in service is refused only if it has no peer left, and at least two nodes have refused it for
 *   `REFUSAL_MS`. So a single bad node never stops it.
 * - A refused node refuses joiners. Otherwise the second node with a wrong key would be in service.
 *
 * Nodes that do not answer count for nothing: that is a split. Nor do the workers of the same host, which
 * have the same clock and files.
 */
export class Refusals {
  isRefused = false
  /** Whether that has lasted for `REFUSAL_MS`. Each joiner looks refused until its first link opens. */
  isReported = false
  /** The number of nodes that may enforce the same limits beside the members. */
  rivals = 0
  /** Since when there are rivals. */
  sinceMs = 0
  /** The addresses at which a node answers, but no link opens. */
  addresses: readonly string[] = NO_ADDRESSES
  readonly #peers = new Map<NodeId, PeerRefusal>()
  readonly #membership: Membership
  readonly #outbox: Outbox
  readonly #options: RefusalsOptions
  /** A node without seeds is active at once. It is new until its former peers have dialled it. */
  readonly #newUntilMs: number
  #outnumberedSinceMs: number | undefined
  /** Whether it has had no peer since it was refused. A restart of its seed must not put it in service. */
  #wasRefused = false

  constructor(
    { membership, outbox }: RefusalsDependencies,
    options: RefusalsOptions,
    nowMs: number,
  ) {
    this.#membership = membership
    this.#outbox = outbox
    this.#options = options
    this.#newUntilMs = options.joinsCluster ? nowMs : nowMs + SEED_JOIN_TIMEOUT_MS
  }

  get peers(): ReadonlyMap<NodeId, Refusal> {
    return this.#peers
  }

  /** Whether it is refused, and has a link to one of the nodes that cause this. */
  get isRefusedOnLinks(): boolean {
    return this.isRefused && this.#peers.size > 0
  }

  /** What this node has against each joiner. */
  get objectionToJoiners(): Objection | undefined {
    return this.isRefused && this.#membership.self.state === 'active' ? REFUSED : undefined
  }

  /** Call it after the members of the message are merged. */
  onSync(from: NodeId, { members, objection }: MembershipSyncMessage, nowMs: number): void {
    const record = members.find(({ id }) => id === from)
    if (record === undefined) return
    const starts = members
      .filter(({ id, state }) => !isGone(state) && id !== this.#membership.self.id)
      .map(({ incarnation }) => startOfIncarnation(incarnation))
    const before = this.#peers.get(from)
    const startMs = Math.max(before?.startMs ?? 0, ...starts)
    const own = this.#objectionTo(record, startMs, nowMs)
    // A later process with this identity keeps ending the links, and each new one begins without objection.
    const heldUntilMs = objection?.reason === 'identity' ? nowMs + OUTDATED_MS : before?.heldUntilMs
    const isHeld = heldUntilMs !== undefined
    const theirs = this.#applying(objection) ?? (isHeld ? before?.theirs : undefined)
    this.#set(from, { name: record.name, state: record.state, startMs, own, theirs, heldUntilMs })
    this.tick(nowMs)
  }

  /** Both ends of this link know that they place keys differently, and have reported it. */
  onIncompatiblePeer({ id, name, state }: MemberRecord): void {
    if (this.#membership.isLinked(id)) this.#peers.set(id, { name, state, startMs: 0 })
  }

  onLinkDown(peer: NodeId): void {
    const refusal = this.#peers.get(peer)
    if (refusal?.heldUntilMs === undefined) this.#peers.delete(peer)
    else this.#set(peer, { ...refusal, own: undefined })
  }

  tick(nowMs: number): void {
    const isJoining = this.#membership.self.state === 'joining'
    const isOutOfService = isJoining || this.isRefused || this.#wasRefused
    this.addresses = this.#options.listRefusedLinks?.(isOutOfService) ?? NO_ADDRESSES
    this.#endObjections(nowMs)
    let [inRing, refusing] = [0, this.addresses.length]
    for (const { state, theirs } of this.#peers.values()) {
      if (isRingState(state)) inRing += 1
      // Of two joiners, the one that objects goes on.
      if (isRingState(state) || (isJoining && state === 'joining' && theirs)) refusing += 1
    }
    const isDialled = nowMs < this.#newUntilMs && inRing > 0
    const isNew = isOutOfService || isDialled
    const accepting = refusing > 0 || this.#wasRefused ? this.#countAccepting() : 0
    const isOutnumbered = isNew ? refusing > accepting : refusing >= 2 && accepting === 0
    this.#outnumberedSinceMs = isOutnumbered ? (this.#outnumberedSinceMs ?? nowMs) : undefined
    const hasLasted = nowMs - (this.#outnumberedSinceMs ?? nowMs) >= REFUSAL_MS
    this.isRefused = isOutnumbered && (isNew || hasLasted)
    this.#wasRefused = hasLasted || (this.#wasRefused && accepting === 0)
    if (this.rivals === 0) this.sinceMs = nowMs
    this.rivals = this.isRefused ? refusing : inRing
    if (hasLasted !== this.isReported)
      this.#outbox.emit({ type: 'node_refused', isRefused: hasLasted, addresses: this.addresses })
    this.isReported = hasLasted
  }

  #endObjections(nowMs: number): void {
    for (const [peer, refusal] of this.#peers) {
      const { theirs, heldUntilMs = nowMs } = refusal
      if (heldUntilMs < nowMs || this.#applying(theirs) !== theirs)
        this.#set(peer, { ...refusal, theirs: undefined, heldUntilMs: undefined })
    }
  }

  #applying(objection: Objection | undefined): Objection | undefined {
    const isForJoiners = objection?.reason === REFUSED.reason
    return isForJoiners && this.#membership.self.state !== 'joining' ? undefined : objection
  }

  #countAccepting(): number {
    const membership = this.#membership
    return membership.linkedPeers().filter((id) => {
      const { name = '', state } = membership.record(id) ?? {}
      return state !== 'left' && !this.#peers.has(id) && !this.#options.isSibling?.(name)
    }).length
  }

  /** A peer with a member that this node cannot take has another ring, even if it is a member itself. */
  #objectionTo(record: MemberRecord, startMs: number, nowMs: number): Objection | undefined {
    if (startMs > nowMs + START_AHEAD_MS_MAX) return { reason: 'clock', aheadMs: startMs - nowMs }
    const known = this.#membership.record(record.id)
    if (known === undefined) return isGone(record.state) ? undefined : { reason: 'full' }
    return known.incarnation > record.incarnation ? { reason: 'identity' } : undefined
  }

  #set(peer: NodeId, refusal: PeerRefusal): void {
    const { name, own, theirs } = refusal
    if ((own ?? theirs) === undefined) {
      this.#peers.delete(peer)
      return
    }
    if (!this.#peers.has(peer)) this.#outbox.emit({ type: 'peer_refused', peer, name, own, theirs })
    this.#peers.set(peer, refusal)
  }
}

const NO_ADDRESSES: readonly string[] = []
