import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { isMajority, VOTE_PRECISION } from '../membership/votes.ts'
import { isGone } from '../message.ts'
import type { PartitionShare, ReachableMembers } from './partition-policy.ts'

/**
 * How much of the cluster this node reaches, for the partition policies. There are two views
 * because failures are detected at two speeds: an owner uses the view of the membership; a fallback
 * uses that of the request path, which notices failures sooner.
 */
export class Reachability {
  readonly #membership: Membership
  /** Peers that have not answered recently. */
  readonly #unresponsivePeers: () => readonly NodeId[]

  constructor(membership: Membership, unresponsivePeers: () => readonly NodeId[]) {
    this.#membership = membership
    this.#unresponsivePeers = unresponsivePeers
  }

  /** For a decision of this node about a key of `owner`. */
  reachableFor(owner: NodeId, nowMs: number): ReachableMembers {
    const { self } = this.#membership
    if (self.state === 'joining') return this.#reachableAsJoiner()
    return owner === self.id ? this.reachableAsOwner(nowMs) : this.reachableAsFallback(owner, nowMs)
  }

  /** For a decision about a key that this node owns. */
  reachableAsOwner(nowMs: number): ReachableMembers {
    const unreachable = this.#membership.unreachable(nowMs)
    const members = this.#membership.possiblyAlive().size
    const partitionedForMs = nowMs - Math.min(nowMs, ...unreachable.values())
    return this.#weigh({ reached: members - unreachable.size, members, partitionedForMs }, nowMs)
  }

  /**
   * For a decision before this node is in the ring: every known member may be deciding alone, too.
   */
  #reachableAsJoiner(): ReachableMembers {
    const present = this.#membership.records.filter(({ state }) => !isGone(state))
    return { reached: 1, members: present.length, partitionedForMs: 0 }
  }

  /**
   * For a decision about a key that `owner` should decide. The owner may be dead or may decide on
   * the other side of a partition, so it counts as unreachable until it is confirmed dead. So does
   * every other member that does not answer, has missed a heartbeat, or is known only from rumours.
   */
  reachableAsFallback(owner: NodeId, nowMs: number): ReachableMembers {
    const members = this.#membership.possiblyAlive()
    const unreachable = this.#membership.unreachable(nowMs)
    const { self } = this.#membership
    const unreachableIds = new Set([...unreachable.keys(), ...this.#unresponsivePeers(), owner])
    const isHeard = (id: NodeId) => this.#membership.failureDetector.lastContactMs(id) !== undefined
    const isReached = (id: NodeId) =>
      id === self.id ||
      (!unreachableIds.has(id) && isHeard(id) && !this.#membership.hasMissedHeartbeat(id, nowMs))
    const reached = [...members].filter(isReached)
    const { partitionedForMs } = this.reachableAsOwner(nowMs)
    const counts = { reached: reached.length, members: members.size, partitionedForMs }
    return this.#weigh(counts, nowMs)
  }

  /** Adds the votes and doubted evidence, if they are not as usual. */
  #weigh(counts: ReachableMembers, nowMs: number): ReachableMembers {
    const membership = this.#membership
    const unreachable = membership.unreachable(nowMs)
    if (unreachable.size === 0) return counts
    const votes = this.#votesOf(counts)
    const { outvotedCount: outvoted } = membership.votes
    const arePresumedEnded =
      counts.members - counts.reached === unreachable.size &&
      [...unreachable.keys()].every((id) => membership.standing(id) === 'presumed ended')
    return {
      ...counts,
      ...(arePresumedEnded && { arePresumedEnded }),
      ...(votes && { votes }),
      ...(outvoted > 0 && { outvoted }),
    }
  }

  /**
   * The share of this side if nodes have joined or left it during the split. Undefined if counting the
   * members gives the same result. The *odds* of a side are its weight divided by that of all others.
   *
   * For example, 4 of 12 nodes are cut off, and grow to 16. Their odds are 16:8 by number, but stay 4:8
   * by votes: a share of 1/3. Outvoted members do not count against a majority.
   */
  #votesOf(counts: ReachableMembers): ReachableMembers['votes'] {
    const { reached, others, against } = this.#membership.votes.tally(counts.reached)
    const hasEqualOdds = Math.abs(reached / others / odds(counts) - 1) < VOTE_PRECISION
    if (hasEqualOdds && against === others) return undefined
    return {
      share: shareOf(reached, others),
      hasMajority: isMajority({ reached, others, against }),
      shareWithoutOutvoted: shareOf(reached, against),
    }
  }
}

const SHARE_PARTS = 6_000

/** Rounds down, so that all shares sum to at most 1. The 0.01 keeps 1999.9999 from losing a part. */
function shareOf(reached: number, others: number): PartitionShare {
  const parts = Math.floor((SHARE_PARTS * reached) / (reached + others) + 0.01)
  return { reached: Math.max(1, parts), members: SHARE_PARTS }
}

/** The weight of this side, divided by that of the others. */
function odds({ reached, members }: PartitionShare): number {
  return reached / Math.max(1, members - reached)
}
