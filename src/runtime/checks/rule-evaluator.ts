import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type { Adjustment, Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import { validateAdjustment } from '../../core/limiter/check-validation.ts'
import { ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import { ruleNameOf } from '../../rules/counter-name.ts'
import type { LimitSet } from '../../rules/definition.ts'
import { DenyActions, type ResetCounter } from '../../rules/evaluation/deny-actions.ts'
import {
  applyShadowMode,
  checkAllRules,
  type LimiterBackend,
  type PreparedCheck,
  toRuleAnswer,
} from '../../rules/evaluation/multi-rule-check.ts'
import { observeGroups, reportToGroups } from '../../rules/evaluation/observed-groups.ts'
import { RegionLimits } from '../../rules/evaluation/region-limits.ts'
import type {
  AnswerReason,
  ConfiguredCheck,
  RuleAnswer,
  RuleCheck,
} from '../../rules/evaluation/rule-answer.ts'
import type { Matched } from '../../rules/find-limits.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import type { MissingKey, RuleBook } from '../../rules/rule-book.ts'
import type {
  LimitsSource,
  Reservation,
  ReservationSource,
  Reserved,
  Settled,
  SettledReservation,
} from './reservations.ts'
import { unknownRule } from './unknown-rule.ts'

export interface RuleEvaluatorDependencies {
  readonly book: RuleBook
  readonly backend: LimiterBackend
  /** Returns the rejection that `backend.check` would return. */
  readonly validate: (request: CheckRequest) => Rejection | undefined
  /** Whether other nodes of the cluster have other rules. Default: never. */
  readonly areRulesDiffering?: () => boolean
  readonly nodeName: string
  readonly nowMs: () => number
  /** See `DenyActions`. */
  readonly resets?: ResetCounter
}

const noDescriptor = (): undefined => undefined

/**
 * For a block without an end: when to ask again. Clients repeat a request as soon as the answer
 * allows it, so 0 would cause a loop.
 */
const BLOCKED_RETRY_MS = 3_600_000

/**
 * Evaluates checks by the rules of the rules file. It finds the matching rules and their tier or
 * override, and passes a check of the core rule to the backend. Then it converts the result, and
 * applies shadow mode and deny actions.
 */
export class RuleEvaluator {
  readonly book: RuleBook
  /** For rules without tiers, overrides, shadow mode or deny actions. */
  readonly #plainBackend: LimiterBackend
  readonly #backend: LimiterBackend
  readonly #validateRequest: RuleEvaluatorDependencies['validate']
  readonly #areRulesDiffering: () => boolean
  readonly #nodeName: string
  readonly #nowMs: () => number

  constructor(dependencies: RuleEvaluatorDependencies) {
    const { book, backend, validate, nodeName, nowMs } = dependencies
    this.#areRulesDiffering = dependencies.areRulesDiffering ?? (() => false)
    this.book = book
    this.#plainBackend = backend
    const inRegions = new RegionLimits(backend, book.regionCounters, validate)
    this.#backend = new DenyActions(inRegions, book.consequences, dependencies.resets)
    this.#validateRequest = (request) => inRegions.validate(request)
    this.#nodeName = nodeName
    this.#nowMs = nowMs
  }

  /** See `RunningNode.check`. */
  check(check: ConfiguredCheck): RuleAnswer | Rejection | Promise<RuleAnswer> {
    const simpleCost = this.#simpleCost(check)
    if (simpleCost !== undefined) {
      const request = withDefaultCost(check, simpleCost)
      return this.#refuseExcess(check, this.#plainBackend.check(request))
    }
    const decide = (request: CheckRequest) => this.#backend.check(request)
    const result = this.book.hasCanaries
      ? observeGroups(() => this.#runOne(check, decide))
      : this.#runOne(check, decide)
    return this.#refuseExcess(check, result)
  }

  /** Gateways get a refusal if they ask for more than a limit ever admits. */
  #refuseExcess<Result extends RuleAnswer | Rejection | Promise<RuleAnswer>>(
    { rule, key, configured }: ConfiguredCheck,
    result: Result,
  ): Result | RuleAnswer {
    if (configured === undefined || result instanceof Promise) return result
    if (result.type !== 'rejected' || result.code !== 'invalid_cost') return result
    const matched = this.book.named(rule, key, noDescriptor, this.#nowMs(), undefined, {
      configured,
    })
    const refusal = Object.assign(uncountedAnswer(this.#nodeName, rule, 'over_limit'), {
      allowed: false,
      limit: matched === undefined ? 0 : smallestBurst(matched),
      remaining: 0,
      matched,
    })
    return matched?.rule.mode === 'shadow' ? applyShadowMode(refusal) : refusal
  }

  /** See `RunningNode.mistake`. */
  validate(check: RuleCheck): Rejection | undefined {
    const simpleCost = this.#simpleCost(check)
    if (simpleCost !== undefined) return this.#validateRequest(withDefaultCost(check, simpleCost))
    const prepared = this.#prepareNamed(check)
    if (prepared.type !== 'counted') return prepared.type === 'rejected' ? prepared : undefined
    const rejection = this.#validateRequest(prepared.request)
    return rejection && (toRuleAnswer(rejection, prepared.matched) as Rejection)
  }

  /** See `RunningNode.adjust`. */
  adjust(action: Adjustment, check: ConfiguredCheck): RuleAnswer | Rejection | Promise<RuleAnswer> {
    return this.#runOne(check, (request) => this.#backend.adjust(action, request))
  }

  /** See `RunningNode.reserve`. An answer without counting needs no settlement, so it has no id. */
  async reserve(
    check: RuleCheck,
    take: (
      request: CheckRequest,
      backend: LimiterBackend,
      source: LimitsSource,
    ) => Promise<Reserved | Rejection>,
  ): Promise<Reserved<RuleAnswer> | Rejection> {
    const prepared = this.#prepareNamed(check)
    if (prepared.type === 'rejected') return prepared
    if (prepared.type === 'answered') {
      return { type: 'reserved', answer: prepared.answer, expiresInMs: 0 }
    }
    const startMs = performance.now()
    const { key, tier, override } = prepared.matched
    const isFromRequest = check.limits !== undefined && override === undefined
    const source = { key, tier, isFromRequest }
    const result = await take(prepared.request, this.#backend, source)
    if (result.type === 'rejected') return toRuleAnswer(result, prepared.matched) as Rejection
    const answer = toRuleAnswer(result.answer, prepared.matched) as RuleAnswer
    return { ...result, answer: reportToGroups(answer, startMs) }
  }

  /** The core rule and the limits that a reserved key has now. Undefined if it is counted elsewhere. */
  presentLimits(
    { rule, source }: Reservation,
    limits: LimitSet | undefined,
  ): Pick<CheckRequest, 'rule' | 'limits'> | undefined {
    const prepared = this.#prepareReserved(rule, source, limits)
    const request = prepared?.type === 'counted' ? prepared.request : undefined
    return request?.rule === ruleOfLimitsName(rule) ? request : undefined
  }

  #prepareReserved(rule: string, source: ReservationSource | undefined, limits?: LimitSet) {
    const name = ruleNameOf(rule)
    const ofRequest = source?.isFromRequest ? limits : undefined
    const matched =
      source && this.book.named(name, source.key, noDescriptor, this.#nowMs(), ofRequest, source)
    return matched && this.#prepare(matched, 0, {})
  }

  /** Describes the key like a check with cost 0, by the limits that it has now. */
  async describeSettled({
    again,
    answer,
    reservation: { rule, source },
    limits,
  }: SettledReservation): Promise<Settled<RuleAnswer>> {
    const prepared = this.#prepareReserved(rule, source, limits)
    if (prepared === undefined) {
      return { type: 'settled', again, answer: Object.assign(answer, { rule: ruleNameOf(rule) }) }
    }
    if (prepared.type === 'answered') return { type: 'settled', again, answer: prepared.answer }
    const { request, matched } = prepared
    const isPresent = ruleOfLimitsName(rule) === request.rule
    const mayBeBlocked = this.book.consequences.get(request.rule)?.block !== undefined
    const state = isPresent && !mayBeBlocked ? answer : await this.#backend.check(request)
    const described = toRuleAnswer(state.type === 'rejected' ? answer : state, matched)
    return { type: 'settled', again, answer: described as RuleAnswer }
  }

  /** See `RunningNode.checkRequest`. */
  checkRequest(
    facts: RequestFacts,
    cost: number | undefined,
  ): RuleAnswer | Rejection | Promise<RuleAnswer | Rejection> {
    const limits = this.book.readLimits(undefined, facts.limits)
    if (isRejection(limits)) return limits
    const { matched, missing } = this.book.resolve(facts, this.#nowMs(), limits)
    if (matched.length + missing.length === 0) {
      return uncountedAnswer(this.#nodeName, '', 'no_rule')
    }
    // With several rules, a slot of one would be lost if another refuses.
    const isOneRule = matched.length + missing.length === 1
    const modifiers = isOneRule ? facts : { timeoutMs: facts.timeoutMs, priority: facts.priority }
    const checks = [
      ...missing.map(
        (one): PreparedCheck => ({ type: 'answered', answer: this.#missingKeyAnswer(one) }),
      ),
      ...matched.map((one) => this.#prepare(one, cost, modifiers)),
    ]
    return this.book.hasCanaries
      ? observeGroups(() => checkAllRules(this.#backend, checks, this.#nowMs))
      : checkAllRules(this.#backend, checks, this.#nowMs)
  }

  #simpleCost({ rule, limits, configured }: ConfiguredCheck): number | undefined {
    return limits === undefined && !configured ? this.book.simpleCost(rule) : undefined
  }

  #runOne(
    check: ConfiguredCheck,
    act: (request: CheckRequest) => Answer | Rejection | Promise<Answer>,
  ): RuleAnswer | Rejection | Promise<RuleAnswer> {
    const prepared = this.#prepareNamed(check)
    if (prepared.type === 'rejected') return prepared
    if (prepared.type === 'answered') return prepared.answer
    const { matched, request } = prepared
    const result = act(request)
    if (!(result instanceof Promise)) return toRuleAnswer(result, matched, request)
    // A promise always resolves to an answer: rejections are synchronous.
    return result.then((answer) => toRuleAnswer(answer, matched, request) as RuleAnswer)
  }

  /** Prepares a check that names its rule and key. */
  #prepareNamed(check: ConfiguredCheck): PreparedCheck | Rejection {
    const { rule, key, cost, descriptor = noDescriptor, limits: requestLimits, configured } = check
    const limits = this.book.readLimits(rule, requestLimits)
    if (isRejection(limits)) return limits
    const known = configured === undefined ? undefined : { configured }
    const matched = this.book.named(rule, key, descriptor, this.#nowMs(), limits, known)
    if (matched === undefined) return unknownRule(rule, this.book, this.#areRulesDiffering())
    const prepared = this.#prepare(matched, cost, check)
    if (prepared.type === 'counted') return prepared
    return validateAdjustment({ rule, key, cost: cost ?? matched.rule.cost }) ?? prepared
  }

  #prepare(
    matched: Matched,
    cost: number | undefined,
    { timeoutMs, maxWaitMs, priority }: Pick<CheckRequest, 'timeoutMs' | 'maxWaitMs' | 'priority'>,
  ): PreparedCheck {
    const { counter, key, rule, limits, isBlocked } = matched
    if (counter === undefined) {
      const answer = isBlocked ? this.#blockedAnswer(matched) : this.#unlimitedAnswer(matched)
      return { type: 'answered', answer }
    }
    const request = {
      rule: counter,
      key,
      cost: cost ?? rule.cost,
      limits,
      timeoutMs,
      maxWaitMs,
      priority: rule.priority === 'low' ? rule.priority : priority,
    }
    return { type: 'counted', matched, request }
  }

  #unlimitedAnswer(matched: Matched): RuleAnswer {
    const { rule, override } = matched
    const limited = override === undefined ? 'under_limit' : 'override'
    const reason = rule.mode === 'off' ? 'no_rule' : limited
    return Object.assign(uncountedAnswer(this.#nodeName, rule.name, reason), { matched })
  }

  #blockedAnswer(matched: Matched): RuleAnswer {
    const { rule, override } = matched
    const expiresMs = override?.expiresMs
    const waitMs = expiresMs === undefined ? BLOCKED_RETRY_MS : Math.ceil(expiresMs - this.#nowMs())
    const refusal = Object.assign(uncountedAnswer(this.#nodeName, rule.name, 'blocked'), {
      allowed: false,
      limit: 0,
      remaining: 0,
      retryAfterMs: waitMs,
      resetMs: waitMs,
      matched,
    })
    return rule.mode === 'shadow' ? applyShadowMode(refusal) : refusal
  }

  #missingKeyAnswer({ rule, missing }: MissingKey): RuleAnswer {
    const uncounted = uncountedAnswer(this.#nodeName, rule.name, 'key_missing')
    const refusal = Object.assign(uncounted, { allowed: false, remaining: 0, missing })
    return rule.mode === 'shadow' ? applyShadowMode(refusal) : refusal
  }
}

/** An admission for which nothing was counted. `node`: the name of this node. */
export function uncountedAnswer(node: string, rule: string, reason: AnswerReason): RuleAnswer {
  return {
    type: 'answer',
    allowed: true,
    rule,
    limit: COUNT_MAX,
    remaining: COUNT_MAX,
    retryAfterMs: 0,
    resetMs: 0,
    reason,
    decidedBy: 'local',
    consistency: 'exact',
    overshootBound: 0,
    weight: 1,
    owner: node,
    node,
    limitIndex: 0,
  }
}

function smallestBurst({ limits, rule }: Matched): number {
  const policies = limits ?? rule.limits
  return Array.isArray(policies) ? Math.min(...policies.map(({ burst }) => burst)) : 0
}

/** Does not copy a check that has a cost, because most checks come this way. */
function withDefaultCost(check: RuleCheck, defaultCost: number): CheckRequest {
  const { rule, key, cost, timeoutMs, maxWaitMs, priority } = check
  if (cost !== undefined) return check as CheckRequest
  return { rule, key, cost: defaultCost, timeoutMs, maxWaitMs, priority }
}

function isRejection(limits: LimitSet | Rejection | undefined): limits is Rejection {
  return typeof limits === 'object' && 'code' in limits
}
