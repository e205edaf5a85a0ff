import { type NodeId, sortedIndexOf } from '../../crdt/node-id.ts'
import { type PushDependencies, pushNextBatch } from '../anti-entropy/push.ts'
import type { ScanCursor } from '../replicated-state.ts'
import type { Placement } from '../ring/placement.ts'
import type { Confirmations } from './confirmations.ts'
import { heardPeers } from './peers-of-leaver.ts'

/**
 * A node that has left hands its counts over when the ring has not changed for this time. Shorter:
 * if others leave at the same time, it begins again for each of them.
 */
export const HAND_OVER_SETTLE_MS = 50
/** It waits at most this long for that, because other nodes may leave one by one until it is killed. */
const HAND_OVER_SETTLE_MS_MAX = 200
/** Time between the turns of nodes that leave together, and between the first and the last. */
const HAND_OVER_TURN_MS = 250
export const HAND_OVER_TURNS_MS_MAX = 7_000
/** If more nodes leave together, they take turns even without fast limits. */
export const HAND_OVERS_AT_ONCE_MAX = 24
/** If many leave, each sends a peer about so many keys, and then waits for its confirmation. */
const HAND_OVER_PART_KEYS = 2_048

const FIRST_BATCH: ScanCursor = { rule: 0, row: 0 }

/** One reading of the tables. */
interface Pass {
  readonly receivers: 'owners' | 'replicas'
  readonly needsTurn?: boolean
  /** The ring when the pass began. Undefined after `onPeerAdded`. */
  ring: Placement | undefined
  /** The next batch. */
  cursor: ScanCursor
}

/**
 * Sends all counts of a node that has left to the replicas of their keys, in two passes. When the replicas
 * change, it begins again.
 *
 * 1. The counts of slow limits go to the new owners at once. The process may be killed soon: Kubernetes
 *    leaves a sidecar as little as 2 s.
 * 2. The further copies and the counts of fast limits wait for the turn of this node, so that the peers have
 *    time for checks. If this node is killed first, the peers make the copies, and fast limits refill within
 *    a minute.
 */
export class HandOverSender {
  readonly #dependencies: PushDependencies
  readonly #confirmations: Confirmations
  /** When this node has left. */
  readonly #leftMs: number
  /** Since when another pass is needed. Undefined if the last one has begun with the present replicas. */
  #outdatedMs: number | undefined
  #pass: Pass | undefined
  /** The owners in this ring have got their slow counts. */
  #servedRing: Placement | undefined
  /** The keys that this node has sent since it has last asked for the confirmation of a part. */
  #keysInPart = 0
  /** When the turn of this node begins. It does not come sooner when earlier leavers end. */
  #turnMs = 0

  constructor(dependencies: PushDependencies, confirmations: Confirmations, nowMs: number) {
    this.#dependencies = dependencies
    this.#confirmations = confirmations
    this.#leftMs = nowMs
    this.#outdatedMs = nowMs
  }

  /** Whether all counts are sent to their present replicas. */
  get isDone(): boolean {
    return this.#pass === undefined && this.#outdatedMs === undefined
  }

  /** Whether the next batch waits neither for a turn nor for a confirmation. */
  isBatchDue(nowMs: number): boolean {
    const pass = this.#pass
    if (pass === undefined || (pass.needsTurn && nowMs < this.#turnMs)) return false
    if (pass.cursor === FIRST_BATCH) return true
    const heard = heardPeers(this.#dependencies.membership, nowMs)
    return !heard.some((peer) => this.#confirmations.isAwaited(peer))
  }

  /** How long this node has nothing to send: until its turn, or for good. */
  idleMs(nowMs: number): number {
    if (this.isDone) return Number.POSITIVE_INFINITY
    const waits = this.#pass?.needsTurn && this.#outdatedMs === undefined
    return waits ? this.#turnMs - nowMs : 0
  }

  onReplicasChanged(nowMs: number): void {
    this.#outdatedMs ??= nowMs
  }

  /** A peer has a new link or is back in the ring, so it may have missed earlier batches. */
  onPeerAdded(): void {
    this.#servedRing = undefined
    if (this.#pass !== undefined) this.#pass.ring = undefined
  }

  tick(nowMs: number): void {
    const { membership, isCongested = () => false } = this.#dependencies
    this.#turnMs = Math.max(this.#turnMs, this.#leftMs + this.#waitForTurnMs())
    if (this.#isPassDue(nowMs)) {
      this.#outdatedMs = undefined
      this.#pass = { receivers: 'owners', ring: membership.placement, cursor: FIRST_BATCH }
    }
    if (this.#pass === undefined || !this.isBatchDue(nowMs)) return
    if (!heardPeers(membership, nowMs).some(isCongested)) this.#sendBatch(this.#pass, nowMs)
  }

  #isPassDue(nowMs: number): boolean {
    if (this.#outdatedMs === undefined) return false
    // The first pass is always completed, so that frequent changes do not starve its last keys.
    if (this.#pass?.receivers === 'owners') return false
    const isRingSettled = nowMs - this.#dependencies.membership.ringChangedMs >= HAND_OVER_SETTLE_MS
    return isRingSettled || nowMs - this.#outdatedMs >= HAND_OVER_SETTLE_MS_MAX
  }

  /** Nodes that leave together take their turns in the order of their ids. */
  #waitForTurnMs(): number {
    const { membership } = this.#dependencies
    const leaving = membership.leavingPeers()
    const eachMs = Math.min(HAND_OVER_TURN_MS, HAND_OVER_TURNS_MS_MAX / leaving.length)
    // The first one waits, too: all are still busy with the transfers of ownership.
    return (Math.floor(leaving.length / 4) + sortedIndexOf(leaving, membership.self.id)) * eachMs
  }

  #sendBatch(pass: Pass, nowMs: number): void {
    const { membership } = this.#dependencies
    const recipientsOf = (hashHi: number) => {
      const linked = this.#recipients(pass, hashHi, nowMs).filter((id) => membership.isLinked(id))
      this.#keysInPart += linked.length
      return linked
    }
    const next = pushNextBatch(this.#dependencies, recipientsOf, pass.cursor, nowMs)
    if (next === pass.cursor) return
    if (pass.receivers === 'owners' && (next === undefined || next.isPastSlowLimits)) {
      this.#servedRing = pass.ring
      // Without fast limits, all counts are safe now. A kill during a wait would still raise an alert.
      const needsTurn =
        next !== undefined || membership.leavingPeers().length >= HAND_OVERS_AT_ONCE_MAX
      this.#pass = { ...pass, receivers: 'replicas', needsTurn, cursor: FIRST_BATCH }
    } else if (next === undefined) this.#pass = undefined
    else {
      pass.cursor = next
      this.#endPartIfFull(nowMs)
    }
  }

  #recipients({ receivers, cursor }: Pass, hashHi: number, nowMs: number): readonly NodeId[] {
    const { membership, replicaSets } = this.#dependencies
    const owner = membership.placement.owner(hashHi)
    if (owner === undefined || cursor.isPastSlowLimits) return replicaSets.replicas(hashHi)
    const isServed = this.#servedRing?.owner(hashHi) === owner
    const isHeard = membership.isLinked(owner) && !membership.hasMissedHeartbeat(owner, nowMs)
    if (receivers === 'owners' && isHeard) return isServed ? [] : [owner]
    return replicaSets.replicas(hashHi).filter((id) => id !== owner || !isServed)
  }

  /**
   * If many nodes leave and few stay, the leavers could send faster than these merge. Each then sends a
   * part, and waits until the peers have confirmed it.
   */
  #endPartIfFull(nowMs: number): void {
    const { membership } = this.#dependencies
    const heard = heardPeers(membership, nowMs)
    const isCrowded = membership.leavingPeers().length >= 2 * heard.length
    const isFull = this.#keysInPart >= HAND_OVER_PART_KEYS * heard.length
    if (!isCrowded || !isFull) return
    this.#keysInPart = 0
    for (const peer of heard) this.#confirmations.request(peer, 'part', nowMs)
  }
}
