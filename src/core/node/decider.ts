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
import type { Parts } from './allotments/allotments.ts'
import { refusal } from './allotments/held-allotment.ts'
import { toForwardedDecision, unknownRuleDecision } from './forwarded-decision.ts'
import {
  adjustWithShare,
  decideWithShare,
  grantLease,
  type LimitShare,
  limitShare,
} from './limit-share.ts'
import type { TermsSource } from './modifier-source.ts'

type Check = Pick<InFlightCheck, 'action' | 'cost' | 'ageMs' | 'terms'> & {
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
  readonly #terms: TermsSource
  readonly #parts: Parts

  constructor(limiter: Limiter, replica: Replica, terms: TermsSource, parts: Parts) {
    this.#limiter = limiter
    this.#replica = replica
    this.#terms = terms
    this.#parts = parts
  }

  /** Whether the check is for the part of its region, and not for the owner of the key. */
  isForPart(state: RuleState, { action, cost, terms }: Check): boolean {
    if (!state.hasParts || action !== 'check' || cost === 0 || terms !== undefined) return false
    return this.#replica.regions.areKnown && this.#terms.percentOf(state) === 100
  }

  /** Decides as the owner of the key, or in its place. */
  decide(state: RuleState, key: KeyHash, check: Check, share: LimitShare, nowMs: number): Decision {
    const terms = this.#terms.ofDecision(state, key, check.terms, share)
    const { action, cost } = check
    if (action !== 'check') return adjustWithShare(state, action, key, check, share, nowMs, terms)
    const { ledger } = this.#parts
    if (ledger.keyCount > 0 && cost > 0 && !state.isLocalMode) {
      ledger.recallFor(state, key, check, share, nowMs)
      const decision = this.#decideBesideParts(state, key, check, share, nowMs)
      if (decision !== undefined) return decision
    }
    return decideWithShare(state, key, cost, share, nowMs, terms)
  }

  /** Undefined if the parts of the key, if it has any, leave room for the check. */
  #decideBesideParts(
    state: RuleState,
    key: KeyHash,
    check: Check,
    share: LimitShare,
    nowMs: number,
  ): Decision | undefined {
    const others = this.#parts.otherParts(key, nowMs)
    if (others.length === 0) return undefined
    const { cost, forwardedBy, terms } = check
    // The owner needs a part, too: beside proxies for all checks, and otherwise for those of its region.
    const hasProxies = others.some(({ proxy }) => proxy !== NO_PROXY)
    const isNear = forwardedBy === undefined || !this.#replica.regions.isRemote(forwardedBy)
    const isForPart = this.isForPart(state, check)
    const isPlain = terms === undefined && this.#terms.percentOf(state) === 100
    const usesPart = isForPart ? isNear : hasProxies && isPlain
    const byPart = usesPart && this.#parts.decide(state, key, cost, nowMs, !isForPart)
    if (byPart) return byPart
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
      const byPart = this.isForPart(state, check) && this.#parts.decide(state, key, cost, nowMs)
      return byPart ? toForwardedDecision(id, byPart) : movedDecision(id)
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
    const isLowered = this.#terms.percentOf(state) < 100
    return !isLowered && this.#parts.ledger.partsOf(key, nowMs).length === 0
  }
}
