import type { Membership } from '../../../../cluster/membership/membership.ts'
import { type NodeId, sortedIndexOf } from '../../../../crdt/node-id.ts'
import type { RemoteCheck } from '../remote-decision-cache.ts'
import type { Epochs } from './epochs.ts'
import type { Permission } from './former-lists.ts'

/** The nodes beside this one that may hold tokens. A node that has left the ring does so until it ends. */
export function otherNodes({ placement, linkCount }: Membership): number {
  return Math.max(placement.members.length - 1, linkCount)
}

/**
 * The tokens of a key that this node may hold. Undefined if it has no permission for the key.
 *
 * - A cap for each node needs only the owner's list.
 * - A total is divided among the members, so all of them have to agree on who they are. The key selects
 *   which of them get the remainder: with 5 tokens and 4 members, the caps are 2, 2 and 1.
 * - Until they agree again after a change, a node keeps the least part that any division since gives it.
 *
 * `formerOwner`: the node that has given the permission, if it has left since.
 */
export function capOf(
  { state, key, owner }: Pick<RemoteCheck, 'state' | 'key' | 'owner'>,
  { listEpoch, agreedEpoch }: Permission,
  epochs: Epochs,
  { placement: { members }, self }: Membership,
  formerOwner?: NodeId,
): number | undefined {
  const { perNode, total } = state.overshootLimits
  const index = sortedIndexOf(members, self.id)
  if (members[index] !== self.id || !epochs.keptOwnerSince(listEpoch, key.hi, formerOwner))
    return undefined
  if (perNode * epochs.othersMaxSince(listEpoch) <= total) return perNode
  if (!epochs.keptOwnerSince(agreedEpoch, key.hi, formerOwner)) return undefined
  if (agreedEpoch !== epochs.present)
    return Math.min(perNode, Math.floor(total / epochs.othersMaxSince(agreedEpoch))) || undefined
  const holders = members.length - 1
  const seat = index > sortedIndexOf(members, owner) ? index - 1 : index
  const rank = (seat + (key.lo >>> 2)) % holders
  return Math.min(perNode, Math.floor((total + rank) / holders))
}
