import type { Lease } from '../../../cluster/message.ts'
import { type PartitionLimit, partitionLimit } from '../../../cluster/partition/partition-policy.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import { OWNERSHIP_TRANSFER_MS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { LEASE_MS } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { partitionClosedDecision } from '../limiter/admission.ts'
import type { CheckRequest, CounterAdjustment } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { adjustLowered, capToLowered } from '../limiter/modifiers/lowered-limits.ts'
import { decideWithModifiers, type Modifiers } from '../limiter/modifiers/modifiers.ts'
import { endSlots } from '../limiter/modifiers/slots.ts'
import { DEFAULT_ON_PARTITION } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { fairLimit } from './fair/fair-share.ts'

/** Minimum size of a lease. Fewer tokens save too few forwards. */
const LEASE_TOKENS_MIN = 5

/** The part of a rule's limits that this node may admit for a key. */
export interface LimitShare {
  /** Whether this node reaches every member that may be alive. */
  readonly allMembersReachable: boolean
  readonly limit: PartitionLimit
  /** Whether the split is so recent that the missing members may turn out to be dead. */
  readonly isRecent?: boolean
}

/**
 * The share for a key that `owner` should decide:
 *
 * - all of it, if this node is the owner and reaches all members;
 * - otherwise the part that the rule's partition policy gives to this side of the split. A fallback
 *   cannot know whether the owner is dead or still decides elsewhere, so it counts the owner as
 *   unreachable. A joiner does not know what other nodes decide.
 */
export function limitShare(
  replica: Replica,
  state: RuleState,
  owner: NodeId,
  nowMs: number,
): LimitShare {
  const { reachability, membership, regions } = replica
  if (state.isPerRegion) {
    const unreachable = membership.unreachable(nowMs)
    const isSplit =
      unreachable.size > 0 && [...unreachable.keys()].some((id) => !regions.isRemote(id))
    return isSplit ? { ...FULL_SHARE, allMembersReachable: false } : FULL_SHARE
  }
  const { self } = membership
  const allMembersReachable = membership.unreachable(nowMs).size === 0
  if (allMembersReachable && owner === self.id && self.state !== 'joining') return FULL_SHARE
  const { onPartition = DEFAULT_ON_PARTITION } = state.rule
  const reachable = reachability.reachableFor(owner, nowMs)
  const limit = partitionLimit(onPartition, reachable)
  const isRecent = limit.type !== 'unpartitioned' && reachable.partitionedForMs < RECENT_MS
  return { allMembersReachable, limit, isRecent }
}

/** Decides a check within the share of this node. */
export function decideWithShare(
  state: RuleState,
  key: KeyHash,
  cost: number,
  { limit }: LimitShare,
  nowMs: number,
  modifiers?: Modifiers,
): Decision {
  if (limit.type === 'closed') return partitionClosedDecision()
  const ofKey = limit.type === 'fair' ? fairLimit(state, key, limit.share, nowMs) : limit
  return modifiers === undefined
    ? state.decide(key, cost, nowMs, ofKey)
    : decideWithModifiers(state, key, cost, ofKey, modifiers, nowMs)
}

/**
 * Applies an adjustment, which no limit refuses. The answer is that of a check with cost 0 right
 * after it, unless there was no room to count the adjustment.
 */
export function adjustWithShare(
  state: RuleState,
  action: CounterAdjustment,
  key: KeyHash,
  request: Pick<CheckRequest, 'cost' | 'ageMs' | 'isSettlement'>,
  share: LimitShare,
  nowMs: number,
  modifiers?: Modifiers,
): Decision {
  if (action === 'reset' && modifiers?.slots !== undefined) endSlots(modifiers.slots, key, nowMs)
  const percent = modifiers?.percent ?? 100
  const decision = adjustLowered(state, action, key, request, percent, nowMs)
  if (decision.type === 'refused' && decision.reason === 'overloaded') return decision
  // A check with cost 0 would give the key the limits of this adjustment.
  if (!state.isDeciding(key)) return capToLowered(state.store, decision, percent)
  return decideWithShare(state, key, 0, share, nowMs, modifiers)
}

/**
 * Issues a lease to the peer that forwarded the check, if it has requested one. Only the owner
 * issues leases, and only in a steady cluster: it reaches all members, and the ring has not
 * changed recently. After a change other nodes would first have to know the leased tokens.
 */
export function issueLease(
  replica: Replica,
  state: RuleState,
  { hashHi: hi, hashLo: lo, requestedLeaseTokens = 0, forwardedBy }: InFlightCheck,
  { type }: Decision,
  owner: NodeId,
  nowMs: number,
): Lease | undefined {
  if (forwardedBy === undefined || requestedLeaseTokens === 0) return undefined
  const { membership } = replica
  const { self, ringChangedMs, placement } = membership
  if (type !== 'allowed' || owner !== self.id) return undefined
  const isSteady = self.state === 'active' && nowMs - ringChangedMs >= OWNERSHIP_TRANSFER_MS_MAX
  const reachesAll = replica.canDecide(nowMs) && membership.unreachable(nowMs).size === 0
  if (!isSteady || !reachesAll) return undefined
  const request = {
    tokens: requestedLeaseTokens,
    forMs: LEASE_MS,
    tokensMin: LEASE_TOKENS_MIN,
    members: placement.members.length,
    isAutomatic: state.rule.leases === undefined,
  }
  return state.issueLease({ hi, lo }, request, nowMs)
}

/** A node learns within this time that the host of a dead member refuses connections. */
const RECENT_MS = 1_000
const FULL_SHARE: LimitShare = { allMembersReachable: true, limit: { type: 'unpartitioned' } }
