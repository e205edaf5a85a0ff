import {
  allotmentsOvershoot,
  limitFraction,
  overshootBound,
  type TokenRate,
} from '../../../cluster/partition/partition-policy.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { SHARE_RETRY_MS } from '../limiter/admission.ts'
import type { Answer, DecidedBy } from '../limiter/check.ts'
import type { Decision, Refused } from '../limiter/decision.ts'
import { overshootAmong } from '../limiter/overshoot/overshoot-limits.ts'
import { DEFAULT_ON_PARTITION, type LimitPolicy } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { type LimitShare, limitShare } from './limit-share.ts'
import type { ModifierSource } from './modifier-source.ts'
import { otherNodes } from './overshoot/caps.ts'
import type { RemoteCheck } from './remote-decision-cache.ts'

export type AnswerConsistency = Pick<
  Answer,
  'decidedBy' | 'consistency' | 'overshootBound' | 'weight'
>

/** Builds the answer to a check: the decision, which node made it, and how exact it is. */
export class AnswerBuilder {
  readonly #self: { readonly id: NodeId; readonly name: string }
  readonly #replica: Replica
  readonly #modifiers: ModifierSource
  readonly #gossipIntervalMs: number

  constructor(
    self: { readonly id: NodeId; readonly name: string },
    replica: Replica,
    modifiers: ModifierSource,
    gossipIntervalMs: number,
  ) {
    this.#self = self
    this.#replica = replica
    this.#modifiers = modifiers
    this.#gossipIntervalMs = gossipIntervalMs
  }

  /** A joiner is never the owner, even if it knows no other node. */
  decidedBy(decider: NodeId, owner: NodeId): DecidedBy {
    if (decider !== this.#self.id) return decider === owner ? 'owner' : 'replica'
    const isJoining = this.#replica.membership.self.state === 'joining'
    return decider === owner && !isJoining ? 'owner' : this.fallbackDecidedBy()
  }

  /** For decisions that this node makes as a fallback: `local` if it has no linked peer. */
  fallbackDecidedBy(): DecidedBy {
    return this.#replica.membership.linkedPeers().length > 0 ? 'replica' : 'local'
  }

  /**
   * `share`: the share of the limit that the decision used. Undefined if another node decided.
   * `isInexact`: see `ForwardedDecision`.
   */
  build(
    { action, state, key, cost, owner }: RemoteCheck,
    decision: Decision,
    decidedBy: DecidedBy,
    nowMs: number,
    share?: LimitShare,
    isInexact = share !== undefined && this.#replica.lacksCounts(key.hi),
  ): Answer {
    const isFallback = decidedBy === 'replica' || decidedBy === 'local'
    const { id, name } = this.#self
    const usedShare = share ?? limitShare(this.#replica, state, isFallback ? owner : id, nowMs)
    const consistency = this.#consistency(state, decision, decidedBy, usedShare, isInexact, nowMs)
    const ownerName = owner === id ? name : this.#nodeName(owner)
    const answer = toAnswer(state, decision, consistency, ownerName, name)
    const takesTokens = action === 'check' && cost > 0 && decision.type === 'allowed'
    if (takesTokens && state.hasPermits) Object.assign(answer, { permit: true })
    if (decision.type === 'refused' && decision.askAgain !== undefined)
      Object.assign(answer, { askAgain: decision.askAgain })
    const adapt = this.#modifiers.adaptationOf(state)
    return adapt === undefined ? answer : Object.assign(answer, { adapt })
  }

  /** It is the same for all keys. */
  consistencyAtOnce(state: RuleState, share: LimitShare, nowMs: number): AnswerConsistency {
    const admission = { type: 'allowed', limit: state.shownIndex } as const
    return this.#consistency(state, admission, 'at_once', share, false, nowMs)
  }

  #consistency(
    state: RuleState,
    decision: Pick<Decision, 'type' | 'limit'>,
    decidedBy: DecidedBy,
    share: LimitShare,
    isInexact: boolean,
    nowMs: number,
  ): AnswerConsistency {
    const policy = state.rule.limits[decision.limit] as LimitPolicy
    const amongMembers = this.#amongMembers(state, decision, decidedBy, share, isInexact, nowMs)
    const ofFaults = this.#withOtherClusters(amongMembers, policy, nowMs)
    return state.hasOvershoot ? this.#withOvershoot(ofFaults, state) : ofFaults
  }

  #amongMembers(
    state: RuleState,
    { limit, type }: Pick<Decision, 'type' | 'limit'>,
    decidedBy: DecidedBy,
    share: LimitShare,
    isInexact: boolean,
    nowMs: number,
  ): AnswerConsistency {
    const isFallback = decidedBy === 'replica' || decidedBy === 'local'
    const policy = state.rule.limits[limit] as LimitPolicy
    // The counts of a fallback may be one gossip interval old.
    const isDegraded = isFallback || isInexact
    const fallbackOvershoot = isFallback ? policy.burst : 0
    const hasAllotments = state.hasAllotments && this.#replica.regions.areKnown
    const ofAllotments = hasAllotments ? allotmentsOvershoot(tokenRate(policy)) : 0
    // Under `fair`, only a refusal shows that the key has the share.
    const hasAll = share.allMembersReachable && !isFallback
    const weight = hasAll ? 1 : limitFraction(share.limit, type === 'refused')
    if (share.allMembersReachable) {
      return {
        decidedBy,
        consistency: isDegraded ? 'degraded' : 'exact',
        overshootBound: isDegraded ? policy.burst + ofAllotments : 0,
        weight,
      }
    }
    return {
      decidedBy,
      consistency: 'partitioned',
      overshootBound:
        fallbackOvershoot + ofAllotments + this.#partitionOvershoot(state, policy, nowMs),
      weight,
    }
  }

  /**
   * A node that has not found its cluster admits the whole limit, and so may a node behind each of its
   * seeds. This is a split with the policy `open`, which has lasted since the start. The same holds
   * for nodes that refuse this one, or that it refuses.
   */
  #withOtherClusters(
    known: AnswerConsistency,
    limit: LimitPolicy,
    nowMs: number,
  ): AnswerConsistency {
    const { seedContact, refusals } = this.#replica
    const others = Math.max(seedContact.unreached, refusals.rivals)
    if (others === 0) return known
    const startMs = seedContact.unreached > 0 ? seedContact.startMs : refusals.sinceMs
    // A joiner answers as a fallback, until it stops waiting for its seeds.
    const isJoining = this.#replica.membership.self.state === 'joining'
    if (isJoining && !refusals.isRefusedOnLinks && known.consistency !== 'exact') return known
    const reach = { reached: 1, members: 1 + others, partitionedForMs: nowMs - startMs }
    const ofOthers = overshootBound('open', reach, tokenRate(limit), this.#gossipIntervalMs)
    return {
      decidedBy: known.decidedBy,
      consistency: 'partitioned',
      overshootBound: known.overshootBound + ofOthers,
      weight: known.weight,
    }
  }

  /** Even the owner does not know what its peers have just admitted. A node without peers does. */
  #withOvershoot(known: AnswerConsistency, state: RuleState): AnswerConsistency {
    const isExact = known.consistency === 'exact'
    if (isExact && this.#replica.membership.linkCount === 0) return known
    const overshoot = overshootAmong(state.overshootLimits, otherNodes(this.#replica.membership))
    return {
      decidedBy: known.decidedBy,
      consistency: isExact ? 'bounded' : known.consistency,
      overshootBound: known.overshootBound + overshoot,
      weight: known.weight,
    }
  }

  #nodeName(id: NodeId): string {
    return this.#replica.membership.record(id)?.name ?? id
  }

  /** Tokens above the limit that all sides of a split together may admit, by the rule's policy. */
  #partitionOvershoot({ rule }: RuleState, limit: LimitPolicy, nowMs: number): number {
    const policy = rule.regions === 'each' ? 'open' : (rule.onPartition ?? DEFAULT_ON_PARTITION)
    const reachable = this.#replica.reachability.reachableAsOwner(nowMs)
    const { isLarge } = this.#replica.membership.mode
    return overshootBound(policy, reachable, tokenRate(limit), this.#gossipIntervalMs, isLarge)
  }
}

/** `owner` and `node` are names. */
export function toAnswer(
  state: RuleState,
  decision: Decision,
  consistency: AnswerConsistency,
  owner: string,
  node: string,
): Answer {
  const isDelayed = decision.type === 'allowed' && (state.isShaping || decision.delayMs > 0)
  return {
    type: 'answer',
    allowed: decision.type === 'allowed',
    rule: state.rule.name,
    limit: (state.rule.limits[decision.limit] as LimitPolicy).burst,
    remaining: decision.remaining,
    retryAfterMs: decision.type === 'refused' ? retryAfterMsOf(decision) : 0,
    resetMs: decision.resetMs,
    reason: decision.type === 'refused' ? decision.reason : 'under_limit',
    decidedBy: consistency.decidedBy,
    consistency: consistency.consistency,
    overshootBound: consistency.overshootBound,
    weight: consistency.weight,
    owner,
    node,
    limitIndex: decision.limit,
    delayMs: isDelayed ? decision.delayMs : undefined,
  }
}

/**
 * `decidedBy` for a decision in the client's region. Any node may hold an allotment. But with
 * `regions: each` a key has an owner in the region, and another node is only its fallback.
 */
export function inRegionBy(decider: NodeId, { state, owner }: RemoteCheck): DecidedBy {
  return state.isPerRegion && decider !== owner ? 'replica' : 'region'
}

/** A split usually ends long before the share of a monthly limit returns. */
function retryAfterMsOf({ reason, retryAfterMs }: Refused): number {
  return reason === 'partition_share' ? Math.min(retryAfterMs, SHARE_RETRY_MS) : retryAfterMs
}

function tokenRate({ rate, burst }: LimitPolicy): TokenRate {
  return { tokensPerMs: rate.count / rate.periodMs, burst }
}
