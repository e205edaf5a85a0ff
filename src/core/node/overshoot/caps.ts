import type { Membership } from '../../../../cluster/membership/membership.ts'
import type { Actor } from '../../../../crdt/node-id.ts'
import type { OvershootLimits } from '../../limiter/overshoot/overshoot-limits.ts'

/** Where a node stands among the nodes that may hold tokens: the members, and those that are leaving. */
export interface Place {
  readonly others: number
  /** How many of them have started earlier. */
  readonly seniors: number
}

/** The nodes beside this one that may hold tokens. A node that has left the ring does so until it ends. */
export function otherNodes({ placement, linkCount }: Membership): number {
  return Math.max(placement.members.length - 1, linkCount)
}

export function startedBefore(a: Actor, b: Actor): boolean {
  return a.incarnation === b.incarnation ? a.node < b.node : a.incarnation < b.incarnation
}

/** Whether each node can have its tokens of `N/node`, so that no total has to be divided. */
export function fitsAll({ perNode, total }: OvershootLimits, { others }: Place): boolean {
  return perNode * others <= total
}

/**
 * The tokens of a key that a node may hold. The total is divided among all nodes but the key's owner, and the
 * oldest ones get the remainder: with 5 tokens and 4 nodes, the caps are 2, 2 and 1. So a new pod never moves a
 * token from one running pod to another, and these need not agree on anything when it joins.
 */
export function partOf(
  { perNode, total }: OvershootLimits,
  { others, seniors }: Place,
  isOwnerSenior: boolean,
): number {
  const rank = Math.min(others - 1, seniors - Number(isOwnerSenior))
  return Math.min(perNode, Math.ceil((total - rank) / others))
}
