import type { Algorithm, Rule } from '../../core/limiter/policy.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import { type Inexactness, isInexact } from '../../rules/evaluation/consistency.ts'
import type { AnswerReason, RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { Histogram, Observations } from './histogram.ts'
import { labelValues, mapLabels } from './labelled-counters.ts'
import { RecentAnswers } from './recent-answers.ts'
import { UnknownRules } from './unknown-rules.ts'

/**
 * The algorithm that decided a check: that of the limit which the numbers of the answer describe.
 * `none`: nothing was counted.
 */
export type Strategy = Algorithm['type'] | 'none'

/** The strategy that decided a request, or `mixed` for a batch with several. */
export type RequestStrategy = Strategy | 'mixed'

/** Whether this node decided immediately, or the request waited for another node. */
export type DecisionPath = 'local' | 'forwarded'

const STRATEGIES = labelValues<RequestStrategy>({
  'token-bucket': true,
  'leaky-bucket': true,
  'sliding-window': true,
  'fixed-window': true,
  'calendar-window': true,
  concurrency: true,
  none: true,
  mixed: true,
})
const DECISION_PATHS = labelValues<DecisionPath>({ local: true, forwarded: true })

export type DenialReason = Exclude<AnswerReason, 'under_limit' | 'override' | 'no_rule' | 'shadow'>

/** How long the overshoot bound stays visible after the last inexact answer. */
const OVERSHOOT_SHOWN_MS = 60_000

/** Adjustments of keys, by the names of their HTTP routes. */
export type AdjustmentLabel = 'refund' | 'penalty' | 'reserve' | 'settle' | 'reset'

/** The rules of a file, and the counters under which the core counts them. A `RuleBook` fits. */
export interface CountedRules {
  readonly definitions: readonly { readonly name: string }[]
  readonly coreRules: readonly Rule[]
}

/** The checks of one rule that one strategy decided. */
export class StrategyCounters {
  readonly strategy: Strategy
  allowed = 0
  shadowed = 0
  readonly denied: Record<DenialReason, number> = {
    over_limit: 0,
    partition_share: 0,
    partition_closed: 0,
    overloaded: 0,
    key_missing: 0,
    blocked: 0,
  }

  constructor(strategy: Strategy) {
    this.strategy = strategy
  }
}

/** The checks and adjustments of one rule. */
export class RuleCounters {
  readonly uncounted = new StrategyCounters('none')
  /** Counters for every strategy of its limits, tiers and overrides. */
  readonly strategies = new Map<Strategy, StrategyCounters>([['none', this.uncounted]])
  rejections = 0
  /** Checks by where they were decided. Only a node with a region counts them. */
  decidedInRegion = 0
  decidedElsewhere = 0
  readonly adjustments: Record<AdjustmentLabel, number> = {
    refund: 0,
    penalty: 0,
    reserve: 0,
    settle: 0,
    reset: 0,
  }

  readonly inexact: Record<Inexactness, number> = { degraded: 0, partitioned: 0 }
  #overshootBound = 0
  #overshootAtMs = Number.NEGATIVE_INFINITY

  /**
   * The highest overshoot bound of recent inexact answers. It returns to 0 after a minute without
   * an inexact answer.
   */
  get overshootBound(): number {
    return performance.now() - this.#overshootAtMs > OVERSHOOT_SHOWN_MS ? 0 : this.#overshootBound
  }

  /** The checks that have got an answer. */
  get answers(): number {
    let sum = 0
    for (const { allowed, shadowed, denied } of this.strategies.values())
      sum += Object.values(denied).reduce((a, b) => a + b, allowed + shadowed)
    return sum
  }

  countInexact(consistency: Inexactness, overshootBound: number): void {
    this.inexact[consistency]++
    this.#overshootBound = Math.max(this.overshootBound, overshootBound)
    this.#overshootAtMs = performance.now()
  }

  forStrategy(strategy: Strategy): StrategyCounters {
    const known = this.strategies.get(strategy)
    if (known !== undefined) return known
    const counters = new StrategyCounters(strategy)
    this.strategies.set(strategy, counters)
    return counters
  }
}

/** Counts checks by rule and strategy since the start. A check costs a lookup and an increment. */
export class CheckCounters {
  /** Counts the admissions that wait for the next batch. Each tick and each reader calls it. */
  catchUp: () => void = () => undefined
  readonly #rules = new Map<string, RuleCounters>()
  /** By the name of a counter of the core, such as `rule@tier`: the statistics of each limit. */
  readonly #byLimit = new Map<string, readonly StrategyCounters[]>()
  /** Requests that match no rule, and checks of rules that do not exist. */
  noRuleChecks = 0
  unknownRuleChecks = 0
  readonly unknownRules: UnknownRules
  /** Whether the member with this name is in another region. Undefined if this node has no region. */
  readonly isRemote: ((name: string) => boolean) | undefined
  /** For the live page. Monitoring systems compute the same from the counters. */
  readonly recentAnswers = new RecentAnswers()
  readonly #latency: Record<RequestStrategy, Record<DecisionPath, Observations>>

  constructor(
    rules: CountedRules,
    latency: Histogram,
    isRemote?: (name: string) => boolean,
    onUnknownRule?: (name: string) => void,
  ) {
    this.isRemote = isRemote
    this.unknownRules = new UnknownRules(onUnknownRule)
    this.setRules(rules)
    latency.beforeCollect = () => this.catchUp()
    const active = new Set<RequestStrategy>(['mixed'])
    for (const { strategies } of this.#rules.values()) {
      for (const strategy of strategies.keys()) active.add(strategy)
    }
    this.#latency = mapLabels(STRATEGIES, (strategy) =>
      mapLabels(DECISION_PATHS, (path) => latency.series({ strategy, path }, active.has(strategy))),
    )
  }

  get rules(): ReadonlyMap<string, RuleCounters> {
    this.catchUp()
    return this.#rules
  }

  /** Replaces the rules. Rules that remain keep their counts. */
  setRules({ definitions, coreRules }: CountedRules): void {
    const previous = new Map(this.rules)
    this.#rules.clear()
    for (const { name } of definitions) {
      this.#rules.set(name, previous.get(name) ?? new RuleCounters())
      this.unknownRules.forget(name)
    }
    this.#byLimit.clear()
    for (const { name, limits, individualLimits = [] } of coreRules) {
      const counters = this.#rules.get(ruleNameOf(name))
      if (counters === undefined) continue
      const limitCounters = limits.map(({ algorithm }) =>
        counters.forStrategy(algorithm?.type ?? 'token-bucket'),
      )
      this.#byLimit.set(name, limitCounters)
      for (const { algorithm } of individualLimits.flat()) {
        counters.forStrategy(algorithm?.type ?? 'token-bucket')
      }
    }
  }

  /** Records the decision time of a request, with one check or a batch. */
  observeLatency(strategy: RequestStrategy, path: DecisionPath, seconds: number): void {
    this.#latency[strategy][path].observe(seconds)
  }

  /**
   * Counts an answer, and with several rules the result of each. Returns the strategy that decided
   * the answer.
   */
  countAnswer(answer: RuleAnswer): Strategy {
    this.#countRecent(answer)
    if (this.isRemote !== undefined) this.#countRegions(answer, this.isRemote)
    const counters = this.#countersFor(answer)
    if (answer.each !== undefined) {
      for (const ruleAnswer of answer.each) {
        countAnswer(ruleAnswer, this.#countersFor(ruleAnswer))
        this.#countInexact(ruleAnswer.rule, ruleAnswer)
      }
    } else if (counters !== undefined) {
      countAnswer(answer, counters)
      this.#countInexact(answer.rule, answer)
    } else if (answer.reason === 'no_rule') {
      this.noRuleChecks++
    }
    return counters?.strategy ?? 'none'
  }

  /** Counts a check to which no limit applies, and for which no rule was asked. */
  countUnlimited(): Strategy {
    this.recentAnswers.present.answers++
    this.noRuleChecks++
    return 'none'
  }

  /** `rule` is undefined for a check that names none. */
  countRejection(rule: string | undefined): Strategy {
    const counters = this.#rules.get(rule ?? '')
    if (counters !== undefined) counters.rejections++
    else {
      this.unknownRuleChecks++
      if (typeof rule === 'string') this.unknownRules.count(rule)
    }
    return 'none'
  }

  countAdjustment(label: AdjustmentLabel, rule: string): void {
    const counters = this.#rules.get(rule)
    if (counters !== undefined) counters.adjustments[label]++
  }

  #countRecent(answer: RuleAnswer): void {
    const { allowed, consistency, overshootBound, each } = answer
    const { present } = this.recentAnswers
    present.answers++
    if (!allowed) present.refused++
    if (consistency === 'bounded' && !(each?.some(hasWaited) ?? hasWaited(answer))) present.atOnce++
    if (consistency !== 'exact') present[consistency]++
    if (overshootBound <= present.overshootBound) return
    present.overshootBound = overshootBound
    present.overshootRule = ruleOfBound(answer)
  }

  /**
   * Counts whether a check had to wait for another region. The answer of a fallback counts like
   * that of the owner, because the check has waited for the owner first.
   */
  #countRegions(answer: RuleAnswer, isRemote: (name: string) => boolean): void {
    for (const { rule, decidedBy, owner } of answer.each ?? [answer]) {
      const counters = this.#rules.get(rule)
      if (counters === undefined) continue
      const isForOwner = decidedBy === 'owner' || decidedBy === 'replica'
      if (isForOwner && isRemote(owner)) counters.decidedElsewhere++
      else counters.decidedInRegion++
    }
  }

  #countInexact(rule: string, { consistency, overshootBound }: RuleAnswer): void {
    if (isInexact(consistency)) this.#rules.get(rule)?.countInexact(consistency, overshootBound)
  }

  #countersFor(answer: RuleAnswer): StrategyCounters | undefined {
    const { rule, matched, missing, limitIndex } = answer
    // A simple rule is counted under its own name.
    const counter = matched === undefined ? rule : matched.counter
    const isCounted = counter !== undefined && missing === undefined
    const individualLimit = matched?.limits?.[limitIndex]
    if (isCounted && individualLimit !== undefined) {
      return this.#rules.get(rule)?.forStrategy(individualLimit.algorithm?.type ?? 'token-bucket')
    }
    const limitCounters = isCounted ? this.#byLimit.get(counter) : undefined
    return limitCounters?.[limitIndex] ?? this.#rules.get(rule)?.uncounted
  }
}

function hasWaited({ decidedBy, owner, node }: RuleAnswer): boolean {
  return decidedBy === 'owner' && owner !== node
}

function countAnswer(
  { allowed, reason }: RuleAnswer,
  counters: StrategyCounters | undefined,
): void {
  if (counters === undefined) return
  if (reason === 'shadow') counters.shadowed++
  else if (allowed) counters.allowed++
  else if (Object.hasOwn(counters.denied, reason)) counters.denied[reason as DenialReason]++
}

/** A check of several rules has the name of the strictest rule, and the bound of the least exact. */
function ruleOfBound({ rule, overshootBound, each }: RuleAnswer): string {
  return each?.find((one) => one.overshootBound === overshootBound)?.rule ?? rule
}
