import type { ForwardedDecision } from '../../../cluster/message.ts'
import { NO_PROXY } from '../../../cluster/regions/allotment-messages.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import { movedDecision } from '../../../cluster/routing/request-router.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { Limiter } from '../limiter/limiter.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import type { Allotments } from './allotments/allotments.ts'
import { refusal } from './allotments/held-allotment.ts'
import { toForwardedDecision, unknownRuleDecision } from './forwarded-decision.ts'
import {
  adjustWithShare,
  decideWithShare,
  grantLease,
  type LimitShare,
  limitShare,
} from './limit-share.ts'
import type { ModifierSource } from './modifier-source.ts'

type Check = Pick<InFlightCheck, 'action' | 'cost' | 'ageMs' | 'modifiers'> & {
  readonly forwardedBy?: NodeId | undefined
}

/** How this node has decided a check of its own client that had waited. */
export interface OwnDecision {
  readonly owner: NodeId
  readonly share: LimitShare
}

/** Decides the checks that have reached the node which should decide them. */
export class Decider {
  readonly ownDecisions = new WeakMap<ForwardedDecision, OwnDecision>()
  readonly #limiter: Limiter
  readonly #replica: Replica
  readonly #modifiers: ModifierSource
  readonly #parts: Allotments

  constructor(limiter: Limiter, replica: Replica, modifiers: ModifierSource, parts: Allotments) {
    this.#limiter = limiter
    this.#replica = replica
    this.#modifiers = modifiers
    this.#parts = parts
  }

  /** Whether the check is for the part of its region, and not for the owner of the key. */
  isForAllotment(state: RuleState, { action, cost, modifiers }: Check): boolean {
    if (!state.hasAllotments || action !== 'check' || cost === 0 || modifiers !== undefined)
      return false
    return this.#replica.regions.areKnown && this.#modifiers.percentOf(state) === 100
  }

  /** Decides as the owner of the key, or in its place. */
  decide(state: RuleState, key: KeyHash, check: Check, share: LimitShare, nowMs: number): Decision {
    const modifiers = this.#modifiers.ofDecision(state, key, check.modifiers, share)
    const { action, cost } = check
    if (action !== 'check')
      return adjustWithShare(state, action, key, check, share, nowMs, modifiers)
    const { ledger } = this.#parts
    if (ledger.keyCount > 0 && cost > 0 && !state.isLocalMode) {
      ledger.recallFor(state, key, check, share, nowMs)
      const decision = this.#decideBesideAllotments(state, key, check, share, nowMs)
      if (decision !== undefined) return decision
    }
    return decideWithShare(state, key, cost, share, nowMs, modifiers)
  }

  /** Undefined if the parts of the key, if it has any, leave room for the check. */
  #decideBesideAllotments(
    state: RuleState,
    key: KeyHash,
    check: Check,
    share: LimitShare,
    nowMs: number,
  ): Decision | undefined {
    const others = this.#parts.otherAllotments(key, nowMs)
    if (others.length === 0) return undefined
    const { cost, forwardedBy, modifiers } = check
    // The owner needs a part, too: beside proxies for all checks, and otherwise for those of its region.
    const hasProxies = others.some(({ proxy }) => proxy !== NO_PROXY)
    const isNear = forwardedBy === undefined || !this.#replica.regions.isRemote(forwardedBy)
    const isForAllotment = this.isForAllotment(state, check)
    const isPlain = modifiers === undefined && this.#modifiers.percentOf(state) === 100
    const usesAllotment = isForAllotment ? isNear : hasProxies && isPlain
    const byAllotment =
      usesAllotment && this.#parts.decide(state, key, cost, nowMs, !isForAllotment)
    if (byAllotment) return byAllotment
    const { ledger } = this.#parts
    const spare = ledger.spareTokens(state, key, share, nowMs)
    if (cost <= spare) return undefined
    const { limit, remaining, resetMs } = decideWithShare(state, key, 0, share, nowMs)
    const isUsedUp = remaining < cost && share.limit.type !== 'share'
    if (isUsedUp) return decideWithShare(state, key, cost, share, nowMs)
    return refusal({ limit, remaining: spare, resetMs }, ledger.retryAfterMs(key, nowMs))
  }

  /** Decides a check that a peer has forwarded, or that has waited at this node. */
  decideInFlight(check: InFlightCheck, nowMs: number): ForwardedDecision {
    const { id, action, cost, forwardedBy } = check
    const state = this.#limiter.rule(check.rule)
    if (state === undefined || (action === 'check' && cost > state.costMax)) {
      return unknownRuleDecision(id)
    }
    const key = { hi: check.hashHi, lo: check.hashLo }
    if (forwardedBy !== undefined && check.hops === 0 && !state.isPerRegion) {
      const byAllotment =
        this.isForAllotment(state, check) && this.#parts.decide(state, key, cost, nowMs)
      return byAllotment ? toForwardedDecision(id, byAllotment) : movedDecision(id)
    }
    const { placement, self } = this.#replica.membership
    const owner = placement.owner(key.hi) ?? self.id
    const share = limitShare(this.#replica, state, owner, nowMs)
    const decision = this.decide(state, key, check, share, nowMs)
    const mayLease = check.requestedLeaseTokens !== undefined && this.#mayLease(state, key, nowMs)
    const lease = mayLease
      ? grantLease(this.#replica, state, check, decision, owner, nowMs)
      : undefined
    const forwarded = toForwardedDecision(id, decision, lease)
    if (forwardedBy === undefined) this.ownDecisions.set(forwarded, { owner, share })
    return forwarded
  }

  #mayLease(state: RuleState, key: KeyHash, nowMs: number): boolean {
    const isLowered = this.#modifiers.percentOf(state) < 100
    return !isLowered && this.#parts.ledger.allotmentsOf(key, nowMs).length === 0
  }
}
