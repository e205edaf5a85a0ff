import { ALLOTMENT_MS } from '../regions/resource-limits.ts'
import { heartbeatTimeoutMs, SUSPECT_MISSED_HEARTBEATS } from '../timing.ts'

/**
 * What one side of a network partition may admit.
 *
 * A side knows which of the last agreed members it still reaches. Its weight is W = reached /
 * members. The members are not counted again during the partition: every side would then count only
 * itself and enforce the full limit. Nodes that join or leave a side do not change its weight:
 * see `Votes`.
 *
 * | policy   | a side admits                                         |
 * |----------|-------------------------------------------------------|
 * | `fair`   | the full limit, but share W for keys that run into it |
 * | `share`  | share W                                               |
 * | `open`   | the full limit                                        |
 * | `closed` | the full limit with a majority, otherwise nothing     |
 *
 * Under `fair`, a majority that misses only one member has the full limit for all keys, because that member
 * is nearly always a lost machine. Members that a majority has outvoted count as replaced: they are neither
 * missed nor part of a share.
 */
export type PartitionPolicy = 'fair' | 'share' | 'open' | 'closed'

/** A share of the limit: `reached` of `members` parts. */
export interface PartitionShare {
  readonly reached: number
  readonly members: number
}

/** How much of the cluster this node reaches, including itself. */
export interface ReachableMembers {
  readonly reached: number
  /** Members of the last agreed membership that may be alive. */
  readonly members: number
  /** How long some of them have been unreachable; 0 if all are reachable. */
  readonly partitionedForMs: number
  /** Replaces the numbers of members if nodes have joined or left this side. */
  readonly votes?: {
    readonly share: PartitionShare
    readonly hasMajority: boolean
    /** Default: `share`. */
    readonly shareWithoutOutvoted?: PartitionShare
  }
  /** How many of the unreached members are outvoted. Default: none. */
  readonly outvoted?: number
  /** True if all unreached members are `presumed ended`. `fair` then acts like `open`. */
  readonly arePresumedEnded?: boolean
}

/**
 * - `unpartitioned`: all members that may be alive are reachable.
 * - `full`: the full limit although the network is partitioned.
 * - `share`: this share of the limit.
 * - `fair`: this share for keys that have run into a limit, and the full limit for all others.
 * - `closed`: nothing.
 */
export type PartitionLimit =
  | { readonly type: 'unpartitioned' }
  | { readonly type: 'full' }
  | { readonly type: 'share'; readonly share: PartitionShare }
  | { readonly type: 'fair'; readonly share: PartitionShare }
  | { readonly type: 'closed' }

export function partitionLimit(policy: PartitionPolicy, reach: ReachableMembers): PartitionLimit {
  const { reached, members, votes } = reach
  if (reached >= members) return { type: 'unpartitioned' }
  const weight = votes?.share ?? { reached, members }
  const isAboveHalf = weight.reached * 2 > weight.members
  switch (policy) {
    case 'open':
      return { type: 'full' }
    case 'closed':
      // Outvoted members count: they could form a second majority when the split moves.
      return isAboveHalf ? { type: 'full' } : { type: 'closed' }
    case 'share':
      return { type: 'share', share: weight }
    case 'fair': {
      const hasMajority = votes?.hasMajority ?? isAboveHalf
      const missed = members - reached - (reach.outvoted ?? 0)
      if (reach.arePresumedEnded || missed <= (hasMajority ? 1 : 0)) return { type: 'full' }
      return { type: 'fair', share: votes?.shareWithoutOutvoted ?? weight }
    }
  }
}

/** Whether the policy promises that all sides together keep to the limit. */
function isStrict(policy: PartitionPolicy | undefined): boolean {
  return policy === 'closed' || policy === 'share'
}

/** The enforced fraction of the limit, from 0 to 1. `isAtLimit`: for a key that has run into it. */
export function limitFraction(limit: PartitionLimit, isAtLimit = false): number {
  switch (limit.type) {
    case 'share':
      return limit.share.reached / limit.share.members
    case 'fair':
      return isAtLimit ? limit.share.reached / limit.share.members : 1
    case 'closed':
      return 0
    default:
      return 1
  }
}

/** A rate of tokens and the burst above it, for any kind of limit. */
export interface TokenRate {
  readonly tokensPerMs: number
  readonly burst: number
}

/**
 * Maximum number of tokens that all sides together may have admitted above the limit, in a
 * partition of length T. With t = 4 gossip intervals until members suspect each other, s = 1.5
 * intervals (2.5 in a large cluster) until a fallback treats silent peers as unreachable, and N members:
 *
 *     share, closed   (1 - 1/N)·(B + R·t) + unreached·R·s    admitted before it is noticed
 *     open, fair      unreached·(B + R·T)                    the whole limit for each further side
 *
 * A node cannot see how many sides the unreached members form. So it counts each as a side of its own.
 */
export function overshootBound(
  policy: PartitionPolicy,
  reach: ReachableMembers,
  rate: TokenRate,
  gossipIntervalMs: number,
  isLarge = false,
): number {
  const { reached, members, partitionedForMs } = reach
  const { tokensPerMs, burst } = rate
  const unreached = members - reached
  if (!isStrict(policy)) return Math.ceil(unreached * (burst + tokensPerMs * partitionedForMs))
  const suspectMs = (SUSPECT_MISSED_HEARTBEATS + 1) * gossipIntervalMs
  const silentMs = heartbeatTimeoutMs(gossipIntervalMs, isLarge)
  const beyondOwner = (members - 1) / members
  return Math.ceil(
    beyondOwner * (burst + tokensPerMs * suspectMs) + unreached * tokensPerMs * silentMs,
  )
}

/**
 * How many tokens allotments add to the overshoot of any fault. A new owner may not know all
 * holders, and they admit until their allotments expire: at most one burst, and the rate for
 * `ALLOTMENT_MS`.
 */
export function allotmentsOvershoot({ tokensPerMs, burst }: TokenRate): number {
  return Math.ceil(burst + tokensPerMs * ALLOTMENT_MS)
}
