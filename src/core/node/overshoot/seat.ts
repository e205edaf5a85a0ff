import type { Membership } from '../../../../cluster/membership/membership.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { OvershootLimits } from '../../limiter/overshoot/overshoot-limits.ts'
import type { RemoteCheck } from '../remote-decision-cache.ts'
import { fitsAll, type Place, partOf, startedBefore } from './caps.ts'
import type { Epochs } from './epochs.ts'
import type { Permission } from './former-lists.ts'
import type { OvershootPeers } from './overshoot-peer.ts'
import type { HeldAdmission } from './report-channel.ts'

/**
 * This node's part of the totals, such as `25%`. Each node computes it from its own place:
 *
 * - When a member joins, the part shrinks at once.
 * - When a node has ended, the part grows with the next permission of each owner.
 * - A new node has no *seat* until each member has said that it holds no more than its smaller part. Until
 *   then it takes no part of a total, and no node takes one for its keys. It keeps the seat for good.
 */
export class Seat {
  readonly #membership: Membership
  readonly #epochs: Epochs
  readonly #peers: OvershootPeers
  /** The first epoch with a seat. */
  sinceEpoch = Number.POSITIVE_INFINITY

  constructor(membership: Membership, epochs: Epochs, peers: OvershootPeers) {
    this.#membership = membership
    this.#epochs = epochs
    this.#peers = peers
  }

  place(): Place {
    const { placement, self } = this.#membership
    const own = { node: self.id, incarnation: self.incarnation }
    let [others, seniors] = [0, 0]
    for (const node of [...placement.members, ...this.#membership.leavingPeers()]) {
      if (node === self.id) continue
      const incarnation = this.#membership.record(node)?.incarnation ?? 0
      others += 1
      if (startedBefore({ node, incarnation }, own)) seniors += 1
    }
    return { others, seniors }
  }

  /**
   * The tokens of a key that this node may hold. Undefined if it has no permission for the key.
   *
   * `formerOwner`: the node that has given the permission, if it has left since.
   */
  capOf(
    { state: { overshootLimits }, key }: Pick<RemoteCheck, 'state' | 'key'>,
    permission: Permission,
    formerOwner?: NodeId,
  ): number | undefined {
    const hasSameOwner = this.#epochs.formerOwnerSince(permission.listEpoch, key.hi) === formerOwner
    return hasSameOwner ? this.#capUnder(overshootLimits, permission) : undefined
  }

  /** The same for all keys of an owner that has its seat, and has given its permission in the present epoch. */
  presentCap(limits: OvershootLimits, isSenior: boolean): number | undefined {
    return this.#capUnder(limits, { listEpoch: this.#epochs.present, hasSeat: true, isSenior })
  }

  #capUnder(
    overshootLimits: OvershootLimits,
    { listEpoch, hasSeat, isSenior }: Pick<Permission, 'listEpoch' | 'hasSeat' | 'isSenior'>,
  ): number | undefined {
    const { placement, self } = this.#membership
    const place = this.#epochs.worstPlaceSince(listEpoch)
    if (place === undefined || !placement.has(self.id)) return undefined
    if (fitsAll(overshootLimits, place)) return overshootLimits.perNode
    if (!hasSeat || listEpoch < this.sinceEpoch) return undefined
    return partOf(overshootLimits, place, isSenior)
  }

  /** Whether this node may hold so many tokens of the key in its present place. */
  mayHold({ key, overshoot }: HeldAdmission, tokens: number): boolean {
    const place = this.#epochs.worstPlaceSince(this.#epochs.present)
    const owner = this.#membership.placement.owner(key.hi)
    const peer = owner && this.#peers.peer(owner)
    return !!place && !!peer && tokens <= partOf(overshoot, place, peer.isSenior)
  }
}
