import type { NodeId } from '../../crdt/node-id.ts'
import type { Pass, PushDependencies, PushJob } from '../push/pusher.ts'
import type { Placement } from '../ring/placement.ts'
import { STEP_ROWS_MAX } from '../scheduler/work-budget.ts'
import { heardPeers } from './peers-of-leaver.ts'
import type { Turns } from './turns.ts'

/**
 * A node that has left hands its counts over when the ring has not changed for this time. Shorter:
 * if others leave at the same time, it begins again for each of them.
 */
const HAND_OVER_SETTLE_MS = 50
/** It waits at most this long for that, because other nodes may leave one by one until it is killed. */
const HAND_OVER_SETTLE_MS_MAX = 200
/**
 * A batch has this many rows for each member, up to `STEP_ROWS_MAX`, because each member gets a frame of it. A node
 * that has left decides no checks, so its steps may be long. Fewer: the peers spend their time on small frames.
 */
const HAND_OVER_ROWS_PER_MEMBER = 128

type Receivers = 'owners' | 'replicas'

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
export class HandOverSender implements PushJob {
  readonly #dependencies: PushDependencies
  readonly #turns: Turns
  /** Undefined before the first pass, and after the second. */
  #pass: (Pass & { readonly receivers: Receivers }) | undefined
  /** Since when the passes have to begin again. */
  #outdatedMs: number | undefined
  /** The ring when the last pass to the owners began. */
  #servingRing: Placement | undefined
  /** The owners in this ring have got their slow counts. */
  #servedRing: Placement | undefined

  constructor(dependencies: PushDependencies, turns: Turns, nowMs: number) {
    this.#dependencies = dependencies
    this.#turns = turns
    this.#outdatedMs = nowMs
  }

  /** Whether all counts are sent to their present replicas. */
  get isDone(): boolean {
    return this.#pass === undefined && this.#outdatedMs === undefined
  }

  /** How long this node has nothing to send: until its turn, or for good. */
  idleMs(nowMs: number): number {
    if (this.#outdatedMs !== undefined || this.#pass?.receivers === 'owners') return 0
    return this.isDone ? Number.POSITIVE_INFINITY : this.#turns.waitMs(nowMs)
  }

  /** `hasNewPeer`: a peer has a new link or is back in the ring, so it may have missed earlier batches. */
  onRingChanged(hasNewPeer: boolean, nowMs: number): void {
    this.#outdatedMs ??= nowMs
    if (!hasNewPeer) return
    this.#servingRing = undefined
    this.#servedRing = undefined
  }

  plan(nowMs: number): Pass | undefined {
    this.#turns.tick()
    if (this.#mayBeginAgain(nowMs)) {
      this.#outdatedMs = undefined
      this.#servingRing = this.#dependencies.membership.placement
      this.#begin('owners')
    }
    return this.#pass
  }

  #mayBeginAgain(nowMs: number): boolean {
    // The first pass is always completed, so that frequent changes do not starve its last keys.
    if (this.#outdatedMs === undefined || this.#pass?.receivers === 'owners') return false
    const isRingSettled = nowMs - this.#dependencies.membership.ringChangedMs >= HAND_OVER_SETTLE_MS
    return isRingSettled || nowMs - this.#outdatedMs >= HAND_OVER_SETTLE_MS_MAX
  }

  #begin(receivers: Receivers): void {
    const { membership, replicaSets } = this.#dependencies
    const turns = this.#turns
    const rows = HAND_OVER_ROWS_PER_MEMBER * membership.placement.members.length
    this.#pass = {
      state: 'new',
      receivers,
      limits: receivers === 'owners' ? 'slow' : 'all',
      rowsMin: Math.min(STEP_ROWS_MAX, rows),
      recipientsOf: (hashHi, limit, nowMs) => {
        const all =
          limit === 'slow' ? this.#slowRecipients(hashHi, nowMs) : replicaSets.replicas(hashHi)
        const linked = all.filter((id) => membership.isLinked(id))
        turns.keysInPart += linked.length
        return linked
      },
      peers: (nowMs) => heardPeers(membership, nowMs),
      isWaiting: (nowMs) =>
        (receivers === 'replicas' && turns.waitMs(nowMs) > 0) ||
        (this.#pass?.state === 'begun' && turns.awaitsConfirmation(nowMs)),
      afterBatch: (hasUnreadRows, nowMs) => {
        if (this.#pass?.state !== 'done') turns.endPartIfFull(nowMs)
        else if (receivers === 'replicas') this.#pass = undefined
        else {
          this.#servedRing = this.#servingRing
          turns.onOwnersServed(hasUnreadRows)
          this.#begin('replicas')
        }
      },
    }
  }

  /** The first pass serves the owner, or all replicas if that one is silent. No owner is served twice. */
  #slowRecipients(hashHi: number, nowMs: number): readonly NodeId[] {
    const { membership, replicaSets } = this.#dependencies
    const owner = membership.placement.owner(hashHi)
    if (owner === undefined) return replicaSets.replicas(hashHi)
    const isServed = this.#servedRing?.owner(hashHi) === owner
    const isHeard = membership.isLinked(owner) && !membership.hasMissedHeartbeat(owner, nowMs)
    if (this.#pass?.receivers === 'owners' && isHeard) return isServed ? [] : [owner]
    return replicaSets.replicas(hashHi).filter((id) => id !== owner || !isServed)
  }
}
