import type { MemberRecord } from '../../../../cluster/message.ts'
import { limitFraction } from '../../../../cluster/partition/partition-policy.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import { DECISION_INPUTS } from '../../../../cluster/scheduler/tick-schedule.ts'
import { PEER_REPORTS_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { Answer } from '../../limiter/check.ts'
import type { Decision } from '../../limiter/decision.ts'
import { keyId } from '../../limiter/key-hash.ts'
import type { Limit } from '../../limiter/limit.ts'
import {
  bringsUnlistedUse,
  decisionAt,
  type KeyLevel,
  type LevelSource,
  levelAfter,
  levelByCounts,
  levelSourceOf,
  periodEndMs,
  shownLimit,
  UNUSED,
} from '../../limiter/overshoot/key-level.ts'
import { isNearWindowByCounts, mostUsedTokens } from '../../limiter/overshoot/nearness.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { asksForUsage } from '../account.ts'
import { type AnswerBuilder, type AnswerConsistency, toAnswer } from '../answer-builder.ts'
import type { CountedCheck } from '../counted-check.ts'
import type { HeardRefusals } from '../fair/heard-refusals.ts'
import { limitShare } from '../limit-share.ts'
import type { PendingAnswer } from '../pending-checks.ts'
import type { Way } from '../way.ts'
import { otherNodes } from './caps.ts'
import type { ForwardReason } from './forward-reasons.ts'
import type { HeldKey } from './held-tokens.ts'
import type { Overshoot } from './overshoot.ts'
import type { OvershootPeer } from './overshoot-peer.ts'
import type { OvershootSync } from './overshoot-sync.ts'

type Candidate = Pick<
  CountedCheck,
  'state' | 'key' | 'cost' | 'owner' | 'hasOwnLimits' | 'account' | 'askedMs'
>

interface OvershootWayDependencies {
  readonly replica: Replica
  readonly overshoot: Overshoot
  readonly heardRefusals: HeardRefusals
  readonly answerBuilder: AnswerBuilder
}

/** What is equal for all keys of the rule. A steady node finds it once between two ticks. */
interface Terms {
  /** They hold while `Replica.version` has this value, and until this time. */
  readonly version: number
  readonly untilMs: number
  /** Why no check can be admitted at once. */
  readonly obstacle: ForwardReason | undefined
  readonly canDecide: boolean
  readonly isSplit: boolean
  readonly hasAllCounts: boolean
  readonly source: LevelSource
  readonly isCommon: boolean
  readonly epoch: number
  /** For the permissions of this epoch, by an owner that has started before or after this node. */
  readonly capUnderSenior: number | undefined
  readonly capUnderJunior: number | undefined
  readonly consistency: AnswerConsistency
}

/** A cluster that has become small needs this time to copy all counts to all nodes. */
const COPYING_MS = 10_000

/**
 * While a key is far from its limits, the asked node admits at once. It finds the key in the list of its
 * owner, tests its cap, and writes a record. The next round reports the records to the owner.
 */
export class OvershootWay implements Way {
  readonly #dependencies: OvershootWayDependencies
  readonly #replica: Replica
  readonly #overshoot: Overshoot
  readonly #sync: OvershootSync
  readonly #self: Pick<MemberRecord, 'id' | 'name'>
  readonly #state: RuleState
  readonly #limit: Limit
  /** The decision for one token of an unused bucket, which is the same at any time. */
  readonly #firstToken: Decision | undefined
  readonly #ruleWithLimits: string
  readonly #next: Way
  #terms: Terms | undefined

  constructor(dependencies: OvershootWayDependencies, state: RuleState, next: Way) {
    this.#dependencies = dependencies
    this.#replica = dependencies.replica
    this.#overshoot = dependencies.overshoot
    this.#sync = dependencies.overshoot.sync
    this.#self = dependencies.replica.membership.self
    this.#state = state
    this.#limit = shownLimit(state)
    if (this.#limit.drainPerMs > 0)
      this.#firstToken = decisionAt(state, levelAfter(this.#limit, UNUSED, 1, undefined, 0), 0)
    this.#ruleWithLimits = state.nameWithLimits()
    this.#next = next
  }

  answer(check: CountedCheck): Answer | PendingAnswer {
    const { action, state, key, cost, owner, account, askedMs: nowMs } = check
    const { version, tickSchedule } = this.#replica
    if (action !== 'check' || account?.usage === 'only' || owner === this.#self.id)
      return this.#next.answer(check)
    if (check.needsOwner || check.modifiers !== undefined || !state.hasOvershoot)
      return this.#passOn(check, 'request')
    if (this.#terms?.version !== version || nowMs >= this.#terms.untilMs)
      this.#terms = this.#findTerms(nowMs)
    const terms = this.#terms
    const peer = this.#sync.peer(owner)
    const decision = this.#decide(check, terms, peer)
    if (typeof decision === 'string' || peer === undefined)
      return this.#passOn(check, decision as ForwardReason)
    const admission = {
      rule: state.rule.name,
      key,
      cost,
      admittedMs: nowMs,
      billingDay: account?.billingDay,
      epoch: terms.epoch,
      overshoot: state.overshootLimits,
      ruleWithLimits: this.#ruleWithLimits,
    }
    this.#sync.held.add(admission)
    peer.outgoing.add(admission)
    tickSchedule.onInput(nowMs, DECISION_INPUTS)
    return toAnswer(state, decision, terms.consistency, peer.name, this.#self.name)
  }

  wouldAdmit(check: Candidate): boolean {
    const terms = this.#findTerms(check.askedMs)
    return typeof this.#decide(check, terms, this.#sync.peer(check.owner)) !== 'string'
  }

  #passOn(check: CountedCheck, reason: ForwardReason): Answer | PendingAnswer {
    const outcome = this.#next.answer(check)
    const isCached = outcome.type === 'answer' && outcome.decidedBy === 'cache'
    if (!isCached) this.#overshoot.forwards.add(check.state.rule.name, reason)
    return outcome
  }

  /** Returns the admission, or why the owner has to decide. Takes no tokens. */
  #decide(
    check: Candidate,
    terms: Terms,
    peer: OvershootPeer | undefined,
  ): Decision | ForwardReason {
    const { state, key, cost, account, askedMs: nowMs } = check
    const { adjustments, decidedLimits, lister } = this.#overshoot
    const { keyQueues } = this.#replica
    const id = keyId(key)
    const followsAdjustment = adjustments.size > 0 && adjustments.has(id)
    if (cost === 0 || (account && asksForUsage(check)) || followsAdjustment) return 'request'
    if (terms.obstacle !== undefined) return terms.obstacle
    if (peer?.extent === 'overflow') return 'overflow'
    if (peer === undefined || peer.extent === 'none') return 'change'

    const isUsual = peer.listEpoch === terms.epoch && peer.hasSeat
    const usualCap = peer.isSenior ? terms.capUnderSenior : terms.capUnderJunior
    const cap = isUsual ? usualCap : this.#overshoot.capAfterChange(check, peer)
    const isQueued = keyQueues.routedCount > 0 && keyQueues.has(key.hi)
    if (cap === undefined || !terms.canDecide || isQueued) return 'change'

    const listing = peer.listings.get(id)
    const { rumours } = lister
    const isRumoured = rumours.latestMs > peer.heardMs && rumours.isListedAfter(id, peer.heardMs)
    if (listing === 'near' || isRumoured || (terms.isSplit && this.#isUsedUp(check)))
      return 'near_limit'
    if (cap === 0) return 'no_cap'
    const held = this.#sync.held.of(id)
    if ((held?.tokens ?? 0) + cost > cap || peer.outgoing.size >= PEER_REPORTS_MAX) return 'cap'

    if (listing !== undefined && listing.limitsId !== state.limitsId) return 'key_limits'
    const isCommon = terms.isCommon && !check.hasOwnLimits && decidedLimits.size === 0
    if (!isCommon && !this.#overshoot.ownerKnowsLimits(check, peer)) return 'key_limits'
    const isUnlisted = terms.source === 'list' && listing === undefined
    if (isUnlisted && state.tables && bringsUnlistedUse(state, key, nowMs)) return 'key_limits'

    const isFirstToken = isUnlisted && held === undefined && cost === 1
    const decision =
      (isFirstToken ? this.#firstToken : undefined) ??
      decisionAt(state, this.#levelAfter(check, terms.source, listing, held), nowMs)
    const isNear =
      decision.remaining < 0 ||
      (terms.hasAllCounts &&
        isNearWindowByCounts(state, key, otherNodes(this.#replica.membership), nowMs))
    return isNear ? 'near_limit' : decision
  }

  /** On a side without a copy of the key, the list of its new owner lacks it. */
  #isUsedUp({ state, key, askedMs: nowMs }: Candidate): boolean {
    const refusal = this.#dependencies.heardRefusals.refusalOf(state, key, nowMs)
    return refusal !== undefined && !this.#replica.replicaSets.reachesCopy(key.hi, nowMs)
  }

  /** The key's level by its source, with the tokens that this node holds and those of the check. */
  #levelAfter(
    { state, key, cost, account, askedMs: nowMs }: Candidate,
    source: LevelSource,
    listed: KeyLevel | undefined,
    held: HeldKey | undefined,
  ): KeyLevel {
    const limit = this.#limit
    const day = account?.billingDay
    if (source === 'owner') {
      const used = mostUsedTokens(state, (held?.tokens ?? 0) + cost)
      return levelAfter(limit, UNUSED, used, day, nowMs)
    }
    let level = source === 'counts' ? levelByCounts(state, key, day, nowMs) : (listed ?? UNUSED)
    if (held && (limit.drainPerMs > 0 || nowMs < periodEndMs(limit, day, held.sinceMs)))
      level = levelAfter(limit, level, held.tokens, day, held.sinceMs)
    return levelAfter(limit, level, cost, day, nowMs)
  }

  #findTerms(nowMs: number): Terms {
    const replica = this.#replica
    const state = this.#state
    const { membership } = replica
    // It comes first, because it may notice a stall.
    const canDecide = replica.canDecide(nowMs)
    this.#sync.followChanges(nowMs)
    const hasAllCounts = !membership.mode.wasPartialSince(nowMs - COPYING_MS)
    const source = levelSourceOf(state, hasAllCounts)
    const share = limitShare(replica, state, membership.self.id, nowMs)
    const hasNoNumbers = source === 'owner' && !state.rule.hasNoHeaders
    const hasOnlyShare = limitFraction(share.limit) < 1
    const { seat, epochs } = this.#sync
    return {
      version: replica.version,
      untilMs: replica.steadyUntilMs(nowMs),
      obstacle: hasNoNumbers ? 'headers' : hasOnlyShare ? 'partition' : undefined,
      canDecide,
      isSplit: state.isFair && !share.allMembersReachable,
      hasAllCounts,
      source,
      isCommon: this.#overshoot.isCommon(state),
      epoch: epochs.present,
      capUnderSenior: seat.presentCap(state.overshootLimits, true),
      capUnderJunior: seat.presentCap(state.overshootLimits, false),
      consistency: this.#dependencies.answerBuilder.consistencyAtOnce(state, share, nowMs),
    }
  }
}
