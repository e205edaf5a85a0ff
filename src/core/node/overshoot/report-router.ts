import type { OvershootSyncMessage } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { keyId } from '../../limiter/key-hash.ts'
import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'
import { HeldTokens } from './held-tokens.ts'
import type { OvershootOwner } from './overshoot-owner.ts'
import type { OvershootPeer, OvershootPeers } from './overshoot-peer.ts'
import type { HeldAdmission } from './report-channel.ts'

/**
 * Brings each admission of this node to the owner of its key. Until then its tokens are `held`, and
 * it is either `unrouted` or in the `outgoing` reports of one peer.
 */
export class ReportRouter {
  readonly held = new HeldTokens()
  /** Admissions that wait for the next owner of their key. */
  readonly unrouted: HeldAdmission[] = []
  /** Set by a tick or a change, not by a returned report: two nodes could pass that back and forth without a pause. */
  isRoutingDue = false
  readonly #replica: Replica
  readonly #owner: OvershootOwner
  readonly #peers: OvershootPeers
  readonly #onReleased: (id: number) => void

  constructor(
    replica: Replica,
    owner: OvershootOwner,
    peers: OvershootPeers,
    onReleased: (id: number) => void,
  ) {
    this.#replica = replica
    this.#owner = owner
    this.#peers = peers
    this.#onReleased = onReleased
  }

  /** Handles the peer's answers to reports of this node. */
  complete(peer: OvershootPeer, message: OvershootSyncMessage): void {
    peer.outgoing.complete(message, (admission, isBooked) => {
      if (isBooked) this.#release(admission)
      else this.unrouted.push(admission)
    })
    if (peer.hasLeft) this.takeBackUnsent(peer)
  }

  /** The peer may no longer be the owner. */
  takeBackUnsent(peer: OvershootPeer): void {
    this.isRoutingDue = true
    if (peer.outgoing.size === 0) return
    for (const admission of peer.outgoing.takeUnsent()) this.unrouted.push(admission)
  }

  /** The process may have booked the reports that it has got, so they are not repeated. */
  onPeerEnded(peer: OvershootPeer): void {
    this.takeBackUnsent(peer)
    for (const admission of peer.outgoing.admissions) this.#release(admission)
  }

  /** The key is near its limit. Its owner needs all reports to name the right waiting time. */
  reportSoon(id: number): void {
    const held = this.held.of(id)
    const owner = held && this.#replica.membership.placement.owner(held.hashHi)
    if (owner !== undefined) this.#peers.hurry(owner)
  }

  /** Finds the owners of admissions that have none. If an owner cannot get one, it counts here, as for a fallback. */
  route(nowMs: number): void {
    if (!this.isRoutingDue) return
    this.isRoutingDue = false
    const { membership, peerMetadata } = this.#replica
    const { placement, self } = membership
    for (const admission of this.unrouted.splice(0)) {
      const { hi } = admission.key
      const { rule, ruleWithLimits } = admission
      const owner = placement.owner(hi) ?? self.id
      const peer = this.#peers.linkedPeer(owner)
      const mustWait =
        placement.owner(hi) === self.id ? !this.#owner.decides(hi, nowMs) : peer?.hasLeft
      const isKnown = this.#owner.knowsLimits(rule) && !peerMetadata.lacksCounter(owner, rule)
      if (peer !== undefined && self.state === 'left') this.#peers.hurry(owner)
      if (mustWait) this.unrouted.push(admission)
      else if (peer === undefined) this.#bookHere(admission, nowMs)
      else if (isKnown) peer.outgoing.add(admission)
      else if (ruleOfLimitsName(ruleWithLimits) === ruleWithLimits) this.#bookHere(admission, nowMs)
      else peer.outgoing.add({ ...admission, rule: ruleWithLimits })
    }
  }

  /** Whether such an admission waits for an owner, or for a peer that can still acknowledge it. */
  awaitsAny(matches: (admission: HeldAdmission) => boolean): boolean {
    const { membership } = this.#replica
    const isAwaitedAt = (id: NodeId) =>
      this.#peers.peer(id)?.outgoing.some(matches) && membership.record(id)?.state !== 'dead'
    return this.unrouted.some(matches) || membership.linkedPeers().some(isAwaitedAt)
  }

  #bookHere(admission: HeldAdmission, nowMs: number): void {
    const rule = this.#owner.knowsLimits(admission.rule) ? admission.rule : admission.ruleWithLimits
    this.#owner.book({ ...admission, rule }, nowMs)
    this.#release(admission)
  }

  #release(admission: HeldAdmission): void {
    this.held.release(admission)
    this.#onReleased(keyId(admission.key))
  }
}
