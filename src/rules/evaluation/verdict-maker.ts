import type { Adjustment, Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../book/rule-book.ts'
import {
  allOf,
  type CounterResult,
  type Flow,
  type LimiterBackend,
  type Recall,
  run,
} from './backend.ts'
import { combineRules, toRuleAnswer } from './combined-answer.ts'
import { confirmGrants } from './confirm-grants.ts'
import { correctedCounters } from './corrected-counters.ts'
import {
  type AwaitsPermits,
  askAgain,
  blockRequest,
  findBlocks,
  isAtFault,
  punish,
  type ResetCounter,
} from './deny-actions.ts'
import { formerRequest } from './former-keys.ts'
import { findKnownRefusals, recallRoom } from './known-refusals.ts'
import type { RuleAnswer, RuleCheckResult } from './rule-answer.ts'
import { type EstimateKey, OpenCosts, ROUNDS, StepOrder } from './step-order.ts'
import { type CountedCheck, RuleSteps, refusalOf, Step, StepRunner } from './steps.ts'

/** What one rule has to decide. Without counting, its answer is already known. */
export type PreparedCheck =
  CountedCheck | { readonly type: 'answered'; readonly answer: RuleAnswer }

/** Rules that admit a request together or not at all. A call of Envoy has one group for each descriptor. */
export interface CheckGroup {
  readonly checks: readonly PreparedCheck[]
  /** Whether the answer has `each` even if there is only one rule. */
  readonly listsRules?: boolean | undefined
  /**
   * Set if the tokens are already spent, so that all rules count them even if one refuses. With
   * `once`, a refusal from the cache counts nothing: the refusal before it has exceeded the window.
   */
  readonly countsExcess?: 'always' | 'once' | undefined
}

export interface VerdictOptions {
  /**
   * Whether all groups give their tokens back, given which of them are refused. It must stay true when
   * more groups are refused. Default: each group has its own verdict.
   */
  readonly undoesAll?: ((refused: readonly boolean[]) => boolean) | undefined
  /** If true, nothing is taken, and the answer says whether there is room. */
  readonly isProbe?: boolean | undefined
  /** If true, a refusal neither blocks nor drains, because the check will be repeated. */
  readonly isProvisional?: boolean | undefined
  /**
   * How long the caller of a held check could wait. A rule that has room in this time punishes no key.
   * Default: `maxWaitMs` of the steps.
   */
  readonly maxWaitMs?: number | undefined
  /** Whether a refused step lacks permits. A held check can wait for them, whenever they expire. */
  readonly awaitsPermits?: AwaitsPermits | undefined
  /** Steps that will probably refuse. They are asked first, so that the others take nothing. */
  readonly isLikelyRefused?: ((step: CheckRequest) => boolean) | undefined
}

export interface Verdict {
  /** One for each group. */
  readonly results: readonly RuleCheckResult[]
  /** Whether the groups that were allowed have given their tokens back; see `undoesAll`. */
  readonly isUndone: boolean
  /** The counted rules of all groups, with what each step has answered. */
  readonly rules: readonly RuleSteps[]
  /** Gives back all that the check has taken. */
  undo(): void
}

export interface VerdictMakerDependencies {
  readonly book: Pick<RuleBook, 'consequences' | 'coreRules' | 'regionCounters'>
  readonly backend: LimiterBackend
  /** Returns the rejection that `backend.check` would return. */
  readonly validate: (request: CheckRequest) => Rejection | undefined
  readonly nowMs: () => number
  /** Not needed if all answers are immediate. */
  readonly resets?: ResetCounter | undefined
  /** Not needed if all answers are immediate. */
  readonly estimate?: EstimateKey | undefined
  /** Not needed if all answers are immediate. */
  readonly recall?: Recall | undefined
}

/** A group while it is decided. */
interface Trial {
  readonly group: CheckGroup
  readonly rules: readonly RuleSteps[]
  /** Why the group cannot be decided. Then it has no rules. */
  readonly rejection: Rejection | undefined
}

/**
 * Gives each check one verdict. A check is a list of steps, each with a counter, a key and a cost. It
 * is allowed if all steps allow it, and otherwise it takes nothing. Only that verdict blocks or drains.
 *
 * The steps of a round take their tokens at the same time. If one refuses, the others give them back.
 * `StepOrder` chooses the rounds so that other checks do not miss these tokens meanwhile.
 */
export class VerdictMaker {
  readonly #dependencies: VerdictMakerDependencies
  readonly #openCosts = new OpenCosts()

  constructor(dependencies: VerdictMakerDependencies) {
    this.#dependencies = dependencies
  }

  decide(groups: readonly CheckGroup[], options: VerdictOptions = {}): Verdict | Promise<Verdict> {
    return run(this.#decide(groups, options))
  }

  /** The verdict on one group, for a caller that needs only its answer. */
  answer(group: CheckGroup): RuleCheckResult | Promise<RuleCheckResult> {
    const only = group.checks.length === 1 && !group.listsRules ? group.checks[0] : undefined
    if (only?.type === 'answered') return only.answer
    // One step has no order and nothing to give back: the answer of its counter is the verdict.
    if (only !== undefined && !only.matched.confirmGrants && this.isSingleStep(only.request)) {
      const { matched, request } = only
      const result = this.#dependencies.backend.check(request)
      if (result instanceof Promise) return result.then((late) => toRuleAnswer(late, matched))
      // A rule in shadow mode allows even a cost that its counter rejects.
      if (result.type === 'answer' || matched.rule.mode !== 'shadow')
        return toRuleAnswer(result, matched)
    }
    const verdict = this.decide([group])
    return verdict instanceof Promise ? verdict.then(onlyResult) : onlyResult(verdict)
  }

  /** Whether the counter of a check decides it alone, so that `decide` would add nothing. */
  isSingleStep({ rule }: CheckRequest): boolean {
    const { consequences, regionCounters } = this.#dependencies.book
    return !consequences.has(rule) && !regionCounters.has(rule)
  }

  /** Returns the rejection that `decide` would give the group. */
  validate(group: CheckGroup): Rejection | undefined {
    return this.#begin(group).rejection
  }

  /**
   * Adjusts the counter for all regions and that of this node's region, but no other region's. The
   * answer is that of a check with cost 0, also while the key is blocked.
   */
  adjust(action: Adjustment, check: CountedCheck): RuleCheckResult | Promise<RuleCheckResult> {
    return run(this.#adjust(action, this.#stepsOf(check, undefined)))
  }

  *#decide(groups: readonly CheckGroup[], options: VerdictOptions): Flow<Verdict> {
    const { backend, nowMs, resets } = this.#dependencies
    // A check that is held or repeated must see tokens as soon as they are there.
    const isRepeated = options.isProbe || options.isProvisional
    const runner = new StepRunner(backend, nowMs, isRepeated ? undefined : this.#recall)
    for (const { checks } of groups) {
      if (checks.some(hasOpenGrants)) yield* confirmGrants(checks.filter(hasOpenGrants), runner)
    }
    const trials = groups.map((group) => this.#begin(group, groups.length > 1))
    const rules = rulesOf(trials)
    const hasCost = rules.some(
      ({ check, isEnforced }) => check.request.cost > 0 && (isEnforced || rules.length === 1),
    )
    const undoesAll = () => options.undoesAll?.(trials.map(isRefused)) === true

    if (rules.some(({ consequence }) => consequence?.block !== undefined)) {
      yield* findBlocks(rules, runner)
    }
    yield* findKnownRefusals(rules, runner)
    // A group that is already refused takes no tokens, so its steps need no order.
    const isUndoneAlready = undoesAll()
    const open = trials.filter((trial) => !isLost(trial, isUndoneAlready))
    const order = this.#orderSteps(open, options)
    try {
      if (order.needsProbes) {
        yield* order.probe(runner)
        if (hasCost) for (const rule of rules) refuseLongDelays(rule)
      }
      for (const round of ROUNDS) {
        if (!rules.some(({ steps }) => steps.some((step) => step.round === round))) continue
        const { taking, probing } = planRound(round, trials, options, undoesAll(), runner)
        if (taking.length + probing.length > 0) yield* runner.run(taking, probing)
        if (hasCost) for (const rule of rules) refuseLongDelays(rule)
      }
    } finally {
      order.close()
    }

    const isUndone = undoesAll()
    const excess: Step[] = []
    for (const trial of trials) settleTokens(trial, isUndone, runner, excess)
    if (excess.length > 0) yield* runner.charge(excess, (request) => this.#limitsOf(request))

    const isPunished = (rule: RuleSteps) =>
      isAtFault(rule, options.maxWaitMs ?? rule.check.request.maxWaitMs, options.awaitsPermits)
    // A rule in shadow mode refuses a check that is allowed, and so is not repeated.
    const isFinal = !options.isProvisional || (!options.isProbe && !trials.some(isRefused))
    for (const rule of isFinal ? rules.filter(isPunished) : []) {
      // The rule may have refused because other checks held its tokens until another rule refused them.
      const refused = rule.steps.filter((step) => step.isRefused)
      if (rules.length > 1 && !(yield* askAgain(refused, runner))) continue
      const isCurrent = yield* punish(rule, runner, resets)
      const holdsNothing = rules.every(({ steps }) => steps.every((step) => !step.holdsTokens))
      if (isCurrent || !holdsNothing || groups[0]?.countsExcess || options.isProvisional) continue
      // The key was reset after its refusal.
      return yield* this.#decide(groups, { ...options, isProvisional: true })
    }
    const undo = () => {
      for (const step of rules.flatMap(({ steps }) => steps)) runner.undo(step)
    }
    return { results: trials.map(resultOf), isUndone, rules, undo }
  }

  /** A request that also counts under a former key has two answers. */
  readonly #recall: Recall = (request) => {
    const { book, recall } = this.#dependencies
    return formerRequest(book, request) === undefined ? recall?.(request) : undefined
  }

  #orderSteps(trials: readonly Trial[], options: VerdictOptions): StepOrder {
    const { estimate } = this.#dependencies
    const rules = rulesOf(trials)
    const order = new StepOrder(rules, this.#openCosts, options.isLikelyRefused)
    if (estimate === undefined || options.isProbe || rules.length < 2) return order
    if (rules[0]?.check.request.account?.usage === 'also')
      order.putQuotaLast(rules, (request) => this.#limitsOf(request))
    if (options.undoesAll !== undefined) order.protectScarceKeys(rules, estimate)
    else {
      for (const trial of trials) {
        if (trial.group.countsExcess === undefined) order.protectScarceKeys(trial.rules, estimate)
      }
    }
    return order
  }

  /** Finds and validates the steps of a group. It asks no counter. */
  #begin(group: CheckGroup, hasOtherGroups = false): Trial {
    const { validate } = this.#dependencies
    const { checks, countsExcess } = group
    const counted = checks.filter((check) => check.type === 'counted')
    const getsSlot = this.#canReserveSlot(counted)
    const rules = counted.map((check) => {
      return this.#stepsOf(
        check,
        getsSlot ? check.request.maxWaitMs : undefined,
        hasOtherGroups || counted.length > 1,
      )
    })
    for (const rule of rules) {
      const { maxWaitMs } = rule.check.request
      for (const step of rule.steps) {
        step.isSpent = countsExcess !== undefined
        const rejection = validate(getsSlot ? step.request : { ...step.request, maxWaitMs })
        if (rejection === undefined) continue
        // A rule in shadow mode stops no request, also not one that it could never admit.
        const isTolerated = step.isSpent || !rule.isEnforced
        step.exceedsBurst = isTolerated && isAboveBurst(rejection, step.request)
        if (step.exceedsBurst) continue
        const rejected = toRuleAnswer(rejection, rule.check.matched) as Rejection
        const place = group.listsRules ? `all[${checks.indexOf(rule.check)}]: ` : ''
        return { group, rules: [], rejection: { ...rejected, detail: place + rejected.detail } }
      }
    }
    return { group, rules, rejection: undefined }
  }

  /** A slot takes tokens of the future. It would be lost if a second step refused the check. */
  #canReserveSlot(checks: readonly CountedCheck[]): boolean {
    const enforced = checks.filter(({ matched }) => matched.rule.mode !== 'shadow')
    const [only, second] = enforced.length > 0 ? enforced : checks
    if (only?.request.maxWaitMs === undefined) return true
    return second === undefined && !this.#dependencies.book.regionCounters.has(only.request.rule)
  }

  #stepsOf(check: CountedCheck, maxWaitMs: number | undefined, hasOtherRules = false): RuleSteps {
    const { consequences, regionCounters } = this.#dependencies.book
    const { rule, key, formerKey, cost, limits, ageMs, timeoutMs, priority, account } =
      check.request
    const consequence = consequences.get(rule)
    // A cached refusal may be older than a reset, and must not start a block. If a check has other rules
    // or may wait, the refusal before it may have been its own, which has drained nothing.
    const waitMs = check.request.maxWaitMs
    const isAskedTwice = consequence !== undefined && (hasOtherRules || waitMs !== undefined)
    const needsOwner =
      check.request.needsOwner || consequence?.block !== undefined || !!waitMs || isAskedTwice
    const own = {
      rule,
      key,
      formerKey,
      cost,
      limits,
      ageMs,
      timeoutMs,
      maxWaitMs,
      priority,
      needsOwner,
      account,
    }
    const steps = [new Step(own)]
    const inRegion = regionCounters.get(rule)
    if (inRegion !== undefined)
      steps.push(new Step({ rule: inRegion, key, formerKey, cost, ageMs, timeoutMs, account }))
    return new RuleSteps(check, steps, consequence)
  }

  *#adjust(action: Adjustment, rule: RuleSteps): Flow<RuleCheckResult> {
    const { backend, nowMs, resets } = this.#dependencies
    if (action === 'reset') for (const { request } of rule.steps) resets?.add(request)
    const isChanged = this.#changedSteps(action, rule)
    const adjusting = rule.steps.map(({ request }, at) => {
      return backend.adjust(action, isChanged?.[at] === false ? { ...request, cost: 0 } : request)
    })
    const block = adjusting.some((result) => 'code' in result) ? undefined : blockRequest(rule)
    if (block && action === 'reset') {
      // A reset ends the block last: until then no refusal can start another one.
      const isWaiting = adjusting.some((result) => result instanceof Promise)
      adjusting.push(backend.adjust('reset', block, isWaiting ? Promise.all(adjusting) : undefined))
    }
    const results = yield* allOf<CounterResult>(adjusting)
    for (const [at, step] of rule.steps.entries()) step.result = results[at]
    if (block && action !== 'reset') yield* findBlocks([rule], new StepRunner(backend, nowMs))
    return toRuleAnswer(rule.result, rule.check.matched)
  }

  /** Undefined if the adjustment changes all steps. */
  #changedSteps(action: Adjustment, { check, steps }: RuleSteps): readonly boolean[] | undefined {
    if (steps.length === 1 || (action !== 'refund' && action !== 'penalise')) return undefined
    return correctedCounters(this.#limitsOf(check.request), action === 'refund')
  }

  #limitsOf({ rule, limits }: CheckRequest): readonly LimitPolicy[] {
    return (
      limits ?? this.#dependencies.book.coreRules.find(({ name }) => name === rule)?.limits ?? []
    )
  }
}

/** The result of a verdict about one group. */
export function onlyResult({ results }: Verdict): RuleCheckResult {
  return results[0] as RuleCheckResult
}

function hasOpenGrants(check: PreparedCheck): check is CountedCheck {
  return check.type === 'counted' && check.matched.confirmGrants !== undefined
}

/** Whether the group is known to be refused. Rules in shadow mode refuse nothing. */
function isRefused({ group, rules, rejection }: Trial): boolean {
  if (rejection !== undefined || rules.some((rule) => rule.isEnforced && rule.isRefused))
    return true
  return group.checks.some((check) => check.type === 'answered' && !check.answer.allowed)
}

/** Tokens that are already spent do not return because another group is refused. */
function isUndoneWithOthers({ group }: Trial, isUndone: boolean): boolean {
  return isUndone && group.countsExcess !== 'always'
}

function isLost(trial: Trial, isUndone: boolean): boolean {
  return isUndoneWithOthers(trial, isUndone) || isRefused(trial)
}

/** `flatMap` would take as long as a decision. */
function rulesOf(trials: readonly Trial[]): RuleSteps[] {
  const rules: RuleSteps[] = []
  for (const trial of trials) for (const rule of trial.rules) rules.push(rule)
  return rules
}

function isAboveBurst({ code }: Rejection, { cost }: CheckRequest): boolean {
  return code === 'invalid_cost' && Number.isSafeInteger(cost) && cost > 0
}

/**
 * Selects the steps of a round. Those of a check that is already refused are still asked, without
 * taking tokens, because they may have a longer waiting time.
 */
function planRound(
  round: number,
  trials: readonly Trial[],
  { isProbe }: VerdictOptions,
  isUndone: boolean,
  runner: StepRunner,
): { readonly taking: Step[]; readonly probing: Step[] } {
  const taking: Step[] = []
  const probing: Step[] = []
  for (const trial of trials) {
    const takesNothing = isProbe === true || isLost(trial, isUndone)
    for (const rule of trial.rules) {
      for (const step of rule.steps) {
        if (step.round !== round) continue
        if (!takesNothing && !rule.isRefused && !step.exceedsBurst) taking.push(step)
        else {
          step.result ??= recallRoom(rule, step, runner)
          if (step.result === undefined) probing.push(step)
        }
      }
    }
  }
  return { taking, probing }
}

/**
 * A leaky bucket admits with a delay. That refuses a check which cannot wait so long, also if only its
 * other steps have a cost. The step still holds its tokens, until `settleTokens` gives them back.
 */
function refuseLongDelays({ check, steps }: RuleSteps): void {
  const { maxWaitMs } = check.request
  if (maxWaitMs === undefined) return
  for (const step of steps) {
    const excessMs = ((step.result as Answer | undefined)?.delayMs ?? 0) - maxWaitMs
    if (excessMs > 0) step.result = refusalOf(step.result as Answer, excessMs)
  }
}

/** Gives back the tokens that a step must not keep. Adds steps that lack theirs to `excess`. */
function settleTokens(trial: Trial, isUndone: boolean, runner: StepRunner, excess: Step[]): void {
  const { countsExcess } = trial.group
  const keepsTokens = isRefused(trial)
    ? countsExcess !== undefined
    : !isUndoneWithOthers(trial, isUndone)
  for (const rule of trial.rules) {
    // A rule in shadow mode can refuse while its group is allowed.
    const isTaken = keepsTokens && (countsExcess !== undefined || !rule.isRefused)
    for (const step of rule.steps) {
      if (!isTaken) runner.undo(step)
      else if (!step.holdsTokens && isExcess(step, countsExcess)) excess.push(step)
    }
  }
}

/** Whether the tokens of a step count although it has not taken them. */
function isExcess({ request, result }: Step, countsExcess: CheckGroup['countsExcess']): boolean {
  if (countsExcess === undefined || request.cost === 0 || result?.type !== 'answer') return false
  if (countsExcess === 'once' && result.decidedBy === 'cache') return false
  // A cost that is reported is spent, also if only the share of this node has no room for it.
  return countsExcess === 'always' || result.allowed || result.reason === 'over_limit'
}

function resultOf({ group, rules, rejection }: Trial): RuleCheckResult {
  if (rejection !== undefined) return rejection
  const each: RuleAnswer[] = []
  let next = 0
  for (const check of group.checks) {
    const result =
      check.type === 'answered'
        ? check.answer
        : toRuleAnswer((rules[next++] as RuleSteps).result, check.matched)
    if (result.type === 'rejected') return result
    each.push(result)
  }
  return each.length === 1 && !group.listsRules ? (each[0] as RuleAnswer) : combineRules(each)
}
