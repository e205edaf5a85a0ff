import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import type { Adjustment, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import { validateAdjustment } from '../../core/limiter/check-validation.ts'
import type { KnownLimits, Matched } from '../../rules/book/find-limits.ts'
import type { MissingKey, RuleBook } from '../../rules/book/rule-book.ts'
import type { LimitSet } from '../../rules/definition.ts'
import type { LimiterBackend, Recall } from '../../rules/evaluation/backend.ts'
import { applyShadowMode } from '../../rules/evaluation/combined-answer.ts'
import type { ResetCounter } from '../../rules/evaluation/deny-actions.ts'
import { withFormerKeys } from '../../rules/evaluation/former-keys.ts'
import { observeGroups } from '../../rules/evaluation/observed-groups.ts'
import {
  type AnswerReason,
  type ConfiguredCheck,
  isJoint,
  type JointCheck,
  type RuleAnswer,
  type RuleCheckResult,
  STEPS_MAX,
} from '../../rules/evaluation/rule-answer.ts'
import type { EstimateKey } from '../../rules/evaluation/step-order.ts'
import {
  type CheckGroup,
  type PreparedCheck,
  VerdictMaker,
} from '../../rules/evaluation/verdict-maker.ts'
import { mayHaveSpellings } from '../../rules/matching/key-template.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import { accountOf, type UsageOption } from './accounts.ts'
import { secondKeyOf, stricterOf } from './address-keys.ts'
import { askingOwner, hasFirstHitWindow } from './owner-checks.ts'
import { checkUntilFinal } from './provisional-refusals.ts'
import { unknownRule } from './unknown-rule.ts'

export interface RuleEvaluatorDependencies {
  readonly book: RuleBook
  readonly backend: LimiterBackend
  /** Returns the rejection that `backend.check` would return. */
  readonly validate: (request: CheckRequest) => Rejection | undefined
  /** Whether other nodes of the cluster have other rules. Default: never. */
  readonly areRulesDiffering?: () => boolean
  /** Whether the cluster refuses this node, or its seeds are silent. Default: never. */
  readonly isOutsideCluster?: () => boolean
  readonly nodeName: string
  readonly nowMs: () => number
  readonly resets?: ResetCounter
  readonly estimate?: EstimateKey
  readonly recall?: Recall
}

/** A check names one rule or several, or has the facts of a request, from which the rules choose. */
export type CheckInput =
  | ConfiguredCheck
  | JointCheck
  | { readonly facts: RequestFacts; readonly cost?: number | undefined }

/** What applies to all steps of a check. */
interface CheckOptions extends Pick<CheckRequest, 'timeoutMs' | 'maxWaitMs' | 'priority'> {
  readonly usage?: UsageOption
  /** For a mere reading of the usage: see `UsageRequest`. */
  readonly includeBlocked?: boolean | undefined
}

const noDescriptor = (): undefined => undefined

/**
 * For a block without an end: when to ask again. Clients repeat a request as soon as the answer
 * allows it, so 0 would cause a loop.
 */
const BLOCKED_RETRY_MS = 3_600_000

/**
 * Evaluates checks by the rules of a book. It finds the rules of a check and the limits of its keys:
 * those of a tier, an override or the rule itself. Then `VerdictMaker` gives the verdict.
 */
export class RuleEvaluator {
  readonly book: RuleBook
  readonly verdicts: VerdictMaker
  /** For simple requests. */
  readonly #counters: LimiterBackend
  readonly #validateRequest: RuleEvaluatorDependencies['validate']
  readonly #areRulesDiffering: () => boolean
  readonly #isOutsideCluster: () => boolean
  readonly #nodeName: string
  readonly #nowMs: () => number

  constructor(dependencies: RuleEvaluatorDependencies) {
    const { book, backend, validate, nodeName, nowMs } = dependencies
    const leased = new Set(
      book.coreRules.flatMap(({ name, regions }) => (regions === 'lease' ? name : [])),
    )
    const counters: LimiterBackend = {
      check: (request) => {
        const isLeased = leased.has(request.rule)
        if (!isLeased && !request.maxWaitMs) return backend.check(request)
        return checkUntilFinal(backend, request, isLeased)
      },
      adjust: (action, request, after) => backend.adjust(action, request, after),
    }
    this.book = book
    this.verdicts = new VerdictMaker({
      ...dependencies,
      backend: withFormerKeys({ ...dependencies, backend: counters }),
    })
    this.#counters = leased.size > 0 ? counters : backend
    this.#validateRequest = validate
    this.#areRulesDiffering = dependencies.areRulesDiffering ?? (() => false)
    this.#isOutsideCluster = dependencies.isOutsideCluster ?? (() => false)
    this.#nodeName = nodeName
    this.#nowMs = nowMs
  }

  /** Decides a check without holding it. */
  check(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const simple = this.#simpleRequest(input)
    return simple === undefined ? this.#checkGroup(input) : this.#counters.check(simple)
  }

  #checkGroup(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const group = this.prepare(input)
    if ('code' in group) return group
    if (!this.book.hasCanaries) return this.verdicts.answer(group)
    return observeGroups(() => this.verdicts.answer(group))
  }

  /** Returns the rejection that a check would get now. Decides and counts nothing. */
  validate(input: CheckInput): Rejection | undefined {
    const simple = this.#simpleRequest(input)
    if (simple !== undefined) return this.#validateRequest(simple)
    const group = this.prepare(input)
    return 'code' in group ? group : this.verdicts.validate(group)
  }

  /** See `Checks.adjust`. */
  adjust(action: Adjustment, check: ConfiguredCheck): RuleCheckResult | Promise<RuleCheckResult> {
    const named = this.#adjustKey(action, check)
    const key = secondKeyOf(this.book, action, check)
    if (key === undefined || (!(named instanceof Promise) && named.type === 'rejected'))
      return named
    const second = this.#adjustKey(action, { ...check, key })
    if (!(named instanceof Promise || second instanceof Promise)) return stricterOf(named, second)
    return Promise.all([named, second]).then((both) => stricterOf(...both))
  }

  #adjustKey(
    action: Adjustment,
    check: ConfiguredCheck,
  ): RuleCheckResult | Promise<RuleCheckResult> {
    const prepared = this.#prepareNamed(check, check)
    if (prepared.type === 'counted') {
      const request = { ...prepared.request, ageMs: check.ageMs }
      return this.verdicts.adjust(action, { ...prepared, request })
    }
    return prepared.type === 'answered' ? prepared.answer : prepared
  }

  /** Finds the rules of a check, and the limits of its keys. `options`: in place of its own. */
  prepare(input: CheckInput, options?: CheckOptions): CheckGroup | Rejection {
    if ('facts' in input) return this.#prepareFacts(input.facts, input.cost, options ?? input.facts)
    if (isJoint(input)) return this.#prepareJoint(input, options ?? input)
    const prepared = this.#prepareNamed(input, options ?? input)
    return prepared.type === 'rejected' ? prepared : { checks: [prepared] }
  }

  /** Prepares a question about a key whose tier is known. Undefined if the rule does not exist. */
  prepareKnown(
    rule: string,
    key: string,
    limits: LimitSet | undefined,
    known: KnownLimits,
  ): PreparedCheck | undefined {
    const { configured, tier } = known
    const earlier = { configured, tier, includesGrants: limits !== undefined }
    const matched = this.book.named(rule, key, noDescriptor, this.#nowMs(), limits, earlier)
    const prepared = matched && this.#prepareMatched(matched, 0, {})
    return prepared?.type === 'rejected' ? undefined : prepared
  }

  /**
   * The shortcut: most checks name a rule that has nothing but its limits. There is nothing to find for
   * them, so the check itself is the request to the counter.
   */
  #simpleRequest(input: CheckInput): CheckRequest | undefined {
    if (!namesOneRule(input)) return undefined
    if (input.limits !== undefined || input.configured || input.usage || input.maxWaitMs)
      return undefined
    // The counter gets the check itself, in which a program may have any field.
    if ((input as CheckRequest).account !== undefined) return undefined
    const { rule, key, timeoutMs, maxWaitMs, priority } = input
    const cost = this.book.simpleCost(rule)
    if (cost === undefined) return undefined
    if (mayHaveSpellings(key) && this.book.countedKey(rule, key) !== key) return undefined
    if (input.cost !== undefined) return input as CheckRequest
    return { rule, key, cost, timeoutMs, maxWaitMs, priority }
  }

  #prepareFacts(
    facts: RequestFacts,
    cost: number | undefined,
    options: CheckOptions,
  ): CheckGroup | Rejection {
    const limits = this.book.readLimits(undefined, facts.limits)
    if (isRejection(limits)) return limits
    const { matched, missing } = this.book.resolve(facts, this.#nowMs(), limits)
    const checks = missing.map((one) => answered(this.#missingKeyAnswer(one), options.usage))
    for (const one of matched) {
      const prepared = this.#prepareMatched(one, cost, options)
      if (prepared.type === 'rejected') return prepared
      checks.push(prepared)
    }
    if (checks.length === 0)
      checks.push(answered(this.#uncountedAnswer('', 'no_rule'), options.usage))
    return { checks: this.#withValidShadows(checks) }
  }

  #prepareJoint(check: JointCheck, options: CheckOptions): CheckGroup | Rejection {
    const { all } = check
    const mistake = findJointMistake(check)
    if (mistake !== undefined) return invalidSteps(mistake)
    const checks: PreparedCheck[] = []
    for (const [at, step] of all.entries()) {
      const prepared = this.#prepareNamed(step, options)
      if (prepared.type === 'rejected')
        return { ...prepared, detail: `all[${at}]: ${prepared.detail}` }
      const twin = checks.findIndex((other) => isSameKey(matchedOf(other), matchedOf(prepared)))
      if (twin >= 0) {
        return invalidSteps(
          `all[${at}] has the same rule and key as all[${twin}]: make them one step with the sum of their costs`,
        )
      }
      checks.push(prepared)
    }
    return { checks: this.#withValidShadows(checks), listsRules: true }
  }

  /**
   * A rule in shadow mode must not reject the check of other rules. If its step is not valid, it only
   * says that it would not have allowed the check. `VerdictMaker` does this for a cost above the burst.
   */
  #withValidShadows(checks: PreparedCheck[]): PreparedCheck[] {
    if (checks.length === 1) return checks
    return checks.map((check) => {
      if (check.type !== 'counted' || check.matched.rule.mode !== 'shadow') return check
      const { code } = this.#validateRequest(check.request) ?? {}
      if (code !== 'invalid_key' && code !== 'too_many_limits') return check
      const { matched } = check
      const reason = code === 'invalid_key' ? 'key_missing' : 'overloaded'
      const refusal = this.#uncountedAnswer(matched.rule.name, reason)
      return answered(
        applyShadowMode({ ...refusal, matched }),
        check.request.account?.usage === 'also',
      )
    })
  }

  #prepareNamed(check: ConfiguredCheck, options: CheckOptions): PreparedCheck | Rejection {
    const { rule, key, cost, descriptor = noDescriptor, limits: requestLimits, configured } = check
    // Overrides are found by the text of the key.
    const wrongKey =
      typeof key === 'string' ? undefined : validateAdjustment({ rule, key, cost: 0 })
    if (wrongKey !== undefined) return wrongKey
    const limits = this.book.readLimits(rule, requestLimits)
    if (isRejection(limits)) return limits
    const isKnown = configured !== undefined || (check.tier ?? check.exactKey) !== undefined
    const known = isKnown ? check : undefined
    const matched = this.book.named(rule, key, descriptor, this.#nowMs(), limits, known)
    if (matched === undefined) return unknownRule(rule, this.book, this.#areRulesDiffering())
    const isRead = matched.isBlocked && options.usage === 'only' && options.includeBlocked
    const counted = isRead ? this.#behindBlock(matched, check, limits) : matched
    const prepared = this.#prepareMatched(counted, cost, options)
    if (prepared.type === 'counted' && hasFirstHitWindow(limits)) return askingOwner(prepared)
    if (prepared.type !== 'answered') return prepared
    return validateAdjustment({ rule, key, cost: cost ?? matched.rule.cost }) ?? prepared
  }

  /** A blocked key still has the counts of its former limits, and gets an invoice for them. */
  #behindBlock(blocked: Matched, check: ConfiguredCheck, limits: LimitSet | undefined): Matched {
    const { rule, key, descriptor = noDescriptor, tier } = check
    const known = { tier, skipsBlocks: true }
    const matched = this.book.named(rule, key, descriptor, this.#nowMs(), limits, known) ?? blocked
    const billingDay = blocked.override?.billingDay
    return { ...matched, isBlocked: true, ...(billingDay !== undefined && { billingDay }) }
  }

  #prepareMatched(
    matched: Matched,
    cost: number | undefined,
    { timeoutMs, maxWaitMs, priority, usage }: CheckOptions,
  ): PreparedCheck | Rejection {
    const { counter, key, rule, limits, isBlocked } = matched
    if (counter === undefined) {
      const answer = isBlocked ? this.#blockedAnswer(matched) : this.#unlimitedAnswer(matched)
      return answered(answer, usage)
    }
    const account = accountOf(matched, usage)
    if (account !== undefined && 'code' in account) return account
    const request = {
      rule: counter,
      key,
      formerKey: matched.exactKey,
      cost: cost ?? rule.cost,
      limits,
      timeoutMs,
      maxWaitMs,
      priority: rule.priority === 'low' ? rule.priority : priority,
      account,
    }
    return { type: 'counted', matched, request }
  }

  /** A node outside its cluster lacks the blocks, limits and grants that were set at run time. */
  #uncountedAnswer(rule: string, reason: AnswerReason): RuleAnswer {
    const answer = uncountedAnswer(this.#nodeName, rule, reason)
    return this.#isOutsideCluster() ? { ...answer, consistency: 'partitioned' } : answer
  }

  #unlimitedAnswer(matched: Matched): RuleAnswer {
    const { rule, override } = matched
    const limited = override === undefined ? 'under_limit' : 'override'
    const reason = rule.mode === 'off' ? 'no_rule' : limited
    return Object.assign(this.#uncountedAnswer(rule.name, reason), { matched })
  }

  #blockedAnswer(matched: Matched): RuleAnswer {
    const { rule, override } = matched
    const expiresMs = override?.expiresMs
    const waitMs = expiresMs === undefined ? BLOCKED_RETRY_MS : Math.ceil(expiresMs - this.#nowMs())
    const refusal = Object.assign(this.#uncountedAnswer(rule.name, 'blocked'), {
      allowed: false,
      limit: 0,
      remaining: 0,
      retryAfterMs: waitMs,
      resetMs: waitMs,
      matched,
    })
    if (rule.mode === 'shadow') return applyShadowMode(refusal)
    const blockedByPlan = override === undefined && this.book.hasPlans(rule)
    return blockedByPlan ? Object.assign(refusal, { blockedByPlan }) : refusal
  }

  #missingKeyAnswer({ rule, missing }: MissingKey): RuleAnswer {
    const uncounted = this.#uncountedAnswer(rule.name, 'key_missing')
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

function isRejection(limits: LimitSet | Rejection | undefined): limits is Rejection {
  return typeof limits === 'object' && 'code' in limits
}

/** A rule that counts nothing has no limits to list in the usage. */
function answered(answer: RuleAnswer, usage: UsageOption): PreparedCheck {
  return { type: 'answered', answer: usage ? Object.assign(answer, { usage: [] }) : answer }
}

function matchedOf(check: PreparedCheck): Matched | undefined {
  return check.type === 'counted' ? check.matched : check.answer.matched
}

function isSameKey(a: Matched | undefined, b: Matched | undefined): boolean {
  return a?.rule.name === b?.rule.name && a?.key === b?.key
}

const STEP_FIELDS = ['rule', 'key', 'cost', 'descriptor', 'limits']
const CHECK_FIELDS = ['timeoutMs', 'maxWaitMs', 'wait', 'signal', 'priority', 'usage']

/** A program without types can pass any value. A misplaced field would silently have no effect. */
function findJointMistake(check: JointCheck): string | undefined {
  const { all } = check
  const firstOf = (fields: readonly string[], value: object) => {
    return fields.find((field) => Reflect.get(value, field) !== undefined)
  }
  if (!Array.isArray(all)) return 'all must be a list of steps, each with rule and key'
  if (all.length === 0 || all.length > STEPS_MAX) {
    return `all has ${all.length} steps: give it 1 to ${STEPS_MAX} steps`
  }
  const beside = firstOf(STEP_FIELDS, check)
  if (beside !== undefined) return `${beside} has no effect beside all: move it into the steps`
  for (const [at, step] of all.entries()) {
    if (typeof step !== 'object' || step === null)
      return `all[${at}] must be an object with rule and key`
    const inside = firstOf(CHECK_FIELDS, step)
    if (inside !== undefined)
      return `all[${at}].${inside} applies to the whole check: move it beside all`
    if (step.descriptor !== undefined && typeof step.descriptor !== 'function') {
      return `all[${at}].descriptor must be a function, such as (name) => values[name]`
    }
  }
  return undefined
}

function invalidSteps(detail: string): Rejection {
  return { type: 'rejected', code: 'invalid_steps', detail }
}

/** It reads properties, because `in` takes several times as long. */
export function namesOneRule(input: CheckInput): input is ConfiguredCheck {
  const { rule, all } = input as Partial<ConfiguredCheck & JointCheck>
  return rule !== undefined && all === undefined
}

/** Whether the check asks the node to hold it until its turn. */
export function isHeld(input: CheckInput): boolean {
  const { wait, maxWaitMs } = subjectOf(input)
  return wait === true && maxWaitMs !== undefined && maxWaitMs !== 0
}

/** The part of a check that has its priority, its trace and its wait. */
export function subjectOf(input: CheckInput): ConfiguredCheck | JointCheck | RequestFacts {
  return 'facts' in input ? input.facts : input
}
