import type { NodeId } from '../../../crdt/node-id.ts'
import { CLOSED_HOLD_MS } from '../../timing.ts'
import type { Membership } from '../membership.ts'

/**
 * A link that a member has closed does not confirm its death if it was heard this long afterwards.
 * Stalls of this node make a contact seem later.
 */
const CLOSED_LINK_DOUBT_MS = 3_000

/**
 * Knows which members have closed their links, as the system of a killed process does. Only then does a
 * refused connection prove its end, because a firewall may refuse, too.
 *
 * It also finds pods that were killed. Their address disappears, so no host refuses a connection. A split
 * looks different: the peer falls silent first, and its link closes later.
 *
 * A proxy can close links, too. So only a majority accepts this evidence, and only after the hold.
 * The default policy gives it the full limits by then anyway.
 */
export class ClosedLinks {
  readonly #membership: Membership
  readonly #closed = new Set<NodeId>()
  /** Those of them that are in the hold. */
  readonly #closedMs = new Map<NodeId, number>()

  constructor(membership: Membership) {
    this.#membership = membership
  }

  has(peer: NodeId): boolean {
    return this.#closed.has(peer)
  }

  onClosedByPeer(peer: NodeId, nowMs: number): void {
    this.#closed.add(peer)
    if (!this.#membership.hasMissedHeartbeat(peer, nowMs)) this.#closedMs.set(peer, nowMs)
  }

  onLinkUp(peer: NodeId): void {
    this.#closed.delete(peer)
    this.#closedMs.delete(peer)
  }

  tick(nowMs: number): void {
    const membership = this.#membership
    for (const peer of this.#closed) {
      const standing = membership.standing(peer) ?? 'left'
      if (standing === 'left' || standing === 'ended') this.#closed.delete(peer)
    }
    for (const [peer, closedMs] of this.#closedMs) {
      if (nowMs - closedMs < CLOSED_HOLD_MS) continue
      const heardMs = membership.failureDetector.lastContactMs(peer) ?? nowMs
      const isSilent = heardMs <= closedMs + CLOSED_LINK_DOUBT_MS
      if (isSilent && membership.record(peer)?.state === 'suspect') continue
      this.#closedMs.delete(peer)
      if (isSilent && membership.votes.isAboveHalf && membership.possiblyAlive().has(peer))
        membership.addEvidence(peer, 'closed', nowMs)
    }
  }
}
