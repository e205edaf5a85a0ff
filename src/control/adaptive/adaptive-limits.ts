import { createHash } from 'node:crypto'
import type { Adaptation, Rejection } from '../../core/limiter/check.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { AdaptDefinition } from '../../rules/definition.ts'
import {
  type ClusterQueries,
  defineQuery,
  type Reports,
} from '../../runtime/cluster/cluster-queries.ts'
import {
  isBoolean,
  isCount,
  isNumber,
  isText,
  isTimeMs,
  listOf,
  oneOf,
  optional,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import type { OnDefect } from '../../runtime/defects.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import { adaptationOf, holdText, loweredText } from './adaptation-text.ts'
import { type Factor, SILENCE_MS } from './controller/factor.ts'
import type { LoadReport, RequestGroup } from './controller/load-totals.ts'
import {
  type Members,
  type Question,
  REPORT_TIMEOUT_MS,
  type Report,
  ROUND_MS,
  RuleController,
} from './controller/rule-controller.ts'
import { factorOf, type Hold, type SharedState } from './controller/shared-state.ts'
import { notAdaptiveText } from './not-adaptive-text.ts'

const isSharedState = withFields<SharedState>({
  factor: withFields<Factor>({
    percent: isNumber,
    formerPercent: isNumber,
    servedPerS: isNumber,
    sinceMs: isTimeMs,
    badP95Ms: isNumber,
    badErrorPercent: isNumber,
    decidedMs: isNumber,
    p95Ms: isNumber,
    riseMs: isNumber,
    streak: isNumber,
  }),
  atMs: isTimeMs,
  hold: withFields<Hold>({ type: oneOf(['frozen', 'ended']), atMs: isTimeMs, untilMs: isTimeMs }),
})

const isRequestGroup = withFields<RequestGroup>({
  latencyMs: isCount,
  count: optional(isCount),
  errors: optional(isCount),
})

const ADAPTIVE_LIMIT = defineQuery({
  subject: 'adaptive limit',
  isQuestion: withFields<Question>({ name: isText, state: isSharedState, takesReports: isBoolean }),
  isReport: withFields<Report>({
    state: optional(isSharedState),
    requests: optional(listOf(isRequestGroup)),
  }),
  timeoutMs: REPORT_TIMEOUT_MS,
})

export interface AdaptiveLimitsDependencies {
  readonly membership: Members
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly timeline: Pick<Timeline, 'observe' | 'add'>
  readonly book: () => RuleBook
  readonly nowMs: () => number
  /** Gets the adaptation of each core rule. */
  readonly apply: (adaptations: ReadonlyMap<string, Adaptation>) => void
  /** Default: a defect ends the process. */
  readonly onDefect?: OnDefect
}

/** An adaptive rule, for operators. */
export interface AdaptiveRuleStatus extends Adaptation {
  readonly rule: string
  /** Differs from `percent` in shadow mode. */
  readonly wantedPercent: number
}

type AdaptiveRule = RuleController<AdaptDefinition>

/**
 * Lowers the limits of rules with `adapt` while their service is slow or fails. A `RuleController`
 * decides for each rule. This class sends its questions, and applies its percent.
 */
export class AdaptiveLimits {
  readonly #dependencies: AdaptiveLimitsDependencies
  #rules = new Map<string, AdaptiveRule>()
  #book: RuleBook | undefined
  #nextRoundMs = 0

  constructor(dependencies: AdaptiveLimitsDependencies) {
    this.#dependencies = dependencies
    dependencies.queries.answer(ADAPTIVE_LIMIT, (question) => this.#answer(question))
  }

  /** Call it before the first check under other rules, because a new counter has no adaptation yet. */
  changeRules(book: RuleBook): void {
    this.#presentRules(book)
  }

  report({ rule, requests }: LoadReport): Rejection | undefined {
    const controller = this.#presentRules().get(rule)
    if (controller === undefined) return this.unknownRuleRejection(rule)
    controller.report(requests)
    return undefined
  }

  unknownRuleRejection(rule: string): Rejection {
    const detail = notAdaptiveText(rule, [...this.#presentRules().keys()])
    return { type: 'rejected', code: 'unknown_rule', detail }
  }

  list(): readonly AdaptiveRuleStatus[] {
    const nowMs = this.#dependencies.nowMs()
    return [...this.#presentRules().values()].map(({ name, adapt, state }) => {
      const { percent, decidedMs } = factorOf(adapt, state, nowMs)
      const adaptation = adaptationOf(adapt, state, nowMs)
      const isSilent = adaptation.text === undefined && nowMs - decidedMs > SILENCE_MS
      const silence = isSilent && { text: 'the full limit: too few requests are reported' }
      return { rule: name, ...adaptation, ...silence, wantedPercent: Math.round(percent) }
    })
  }

  /**
   * Freezes or ends the adaptation on all nodes for `forMs`; 0 lets the rule adapt again. Returns
   * the nodes that have not confirmed it, or undefined if the rule is not adaptive.
   */
  async hold(
    name: string,
    type: Hold['type'],
    forMs: number,
  ): Promise<readonly string[] | undefined> {
    const rule = this.#presentRules().get(name)
    if (rule === undefined) return undefined
    const nowMs = this.#dependencies.nowMs()
    const question = rule.hold(type, forMs, nowMs)
    this.#apply()
    const detail = forMs === 0 ? 'resumed' : holdText(rule.state.hold)
    this.#dependencies.timeline.add({ type: 'adapt_order', name, detail }, nowMs)
    return (await this.#ask(question)).missing
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    const rules = this.#presentRules()
    if (rules.size === 0) return
    const { onDefect } = this.#dependencies
    for (const rule of rules.values()) {
      const question = rule.firstQuestion(this.#dependencies.membership)
      if (question !== undefined) this.#learn(rule, question).catch(onDefect)
    }
    if (nowMs < this.#nextRoundMs) return
    this.#nextRoundMs = nowMs + ROUND_MS
    for (const rule of rules.values()) {
      const question = rule.startRound(this.#dependencies.membership, nowMs)
      if (question !== undefined) this.#lead(rule, question).catch(onDefect)
    }
    // Applies the state even if it is unchanged, because factors and holds expire.
    this.#apply()
  }

  async #learn(rule: AdaptiveRule, question: Question): Promise<void> {
    const { reports } = await this.#ask(question)
    const values = reports.map(({ value }) => value)
    rule.learn(values, this.#dependencies.nowMs())
    this.#apply()
  }

  async #lead(rule: AdaptiveRule, question: Question): Promise<void> {
    const { reports } = await this.#ask(question)
    const values = reports.map(({ value }) => value)
    const news = rule.endRound(values, this.#dependencies.nowMs())
    this.#apply()
    if (news !== undefined) await this.#ask(news)
  }

  #ask(question: Question): Promise<Reports<Report>> {
    return this.#dependencies.queries.ask(ADAPTIVE_LIMIT, question)
  }

  #answer(question: Question): Report | undefined {
    const rule = this.#presentRules().get(question.name)
    const report = rule?.answer(question, this.#dependencies.nowMs())
    if (report !== undefined) this.#apply()
    return report
  }

  #apply(): void {
    const { apply, nowMs } = this.#dependencies
    const byRule = new Map<string, Adaptation>()
    for (const rule of this.#rules.values()) {
      byRule.set(rule.name, adaptationOf(rule.adapt, rule.state, nowMs()))
      this.#record(rule, nowMs())
    }
    // The counter with the name of a rule also answers while it is idle: see `FormerCounters.standIn`.
    const adaptations = new Map(byRule)
    for (const { name } of this.#book?.coreRules ?? []) {
      const adaptation = byRule.get(ruleNameOf(name))
      if (adaptation !== undefined) adaptations.set(name, adaptation)
    }
    apply(adaptations)
  }

  /** The timeline shows when the limits were lowered, and until when. */
  #record({ name, adapt, state }: AdaptiveRule, nowMs: number): void {
    const factor = factorOf(adapt, state, nowMs)
    if (Math.round(factor.percent) === 100) return
    this.#dependencies.timeline.observe('adapted', name, nowMs, loweredText(adapt, factor))
  }

  /**
   * Returns the adaptive rules in force. After a change of the rules, those that remain keep their
   * state.
   */
  #presentRules(book = this.#dependencies.book()): ReadonlyMap<string, AdaptiveRule> {
    if (book === this.#book) return this.#rules
    const former = this.#rules
    this.#book = book
    this.#rules = new Map()
    for (const { name, adapt } of book.definitions) {
      if (adapt === undefined) continue
      this.#rules.set(name, Object.assign(former.get(name) ?? newRule(name, adapt), { adapt }))
    }
    this.#apply()
    return this.#rules
  }
}

function newRule(name: string, adapt: AdaptDefinition): AdaptiveRule {
  const hash = createHash('sha256').update(name).digest().readUInt32BE()
  return new RuleController(name, hash, adapt)
}
