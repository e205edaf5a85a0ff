import { createHash } from 'node:crypto'
import type { Membership } from '../../../cluster/membership/membership.ts'
import type { Adaptation, Rejection } from '../../core/limiter/check.ts'
import { ruleNameOf } from '../../rules/counter-name.ts'
import type { AdaptDefinition } from '../../rules/definition.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import {
  type ClusterQueries,
  defineQuery,
  type Reports,
} from '../../runtime/cluster/cluster-queries.ts'
import {
  isBoolean,
  isCount,
  isText,
  listOf,
  optional,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import { nextFactor, SILENCE_MS } from './factor.ts'
import { LATENCIES_MAX, type LoadReport, LoadTotals, type RequestGroup } from './load-totals.ts'
import { notAdaptiveText } from './not-adaptive-text.ts'
import {
  adaptationOf,
  FACTOR_EXPIRY_MS,
  factorOf,
  type Hold,
  holdOf,
  holdText,
  isSharedState,
  loweredText,
  mergeState,
  NO_STATE,
  type SharedState,
} from './shared-state.ts'

const ROUND_MS = 1_000

interface Question {
  /** The name of the rule. A node on which it is not adaptive does not answer. */
  readonly name: string
  readonly state: SharedState
  /** True if the leader collects the load. False if the sender only passes on its state. */
  readonly takesReports: boolean
}

/** Empty unless the question has `takesReports`. */
interface Report {
  readonly state?: SharedState
  readonly requests?: readonly RequestGroup[]
}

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
  // Half a round. The load that a slower node reports is lost.
  timeoutMs: 500,
})

export interface AdaptiveLimitsDependencies {
  readonly membership: Pick<Membership, 'self' | 'placement' | 'unreachable'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly timeline: Pick<Timeline, 'observe' | 'add'>
  readonly book: () => RuleBook
  readonly nowMs: () => number
  /** Gets the adaptation of each core rule. */
  readonly apply: (adaptations: ReadonlyMap<string, Adaptation>) => void
}

/** An adaptive rule, for operators. */
export interface AdaptiveRuleStatus extends Adaptation {
  readonly rule: string
  /** Differs from `percent` in shadow mode. */
  readonly wantedPercent: number
}

interface AdaptiveRule {
  readonly name: string
  readonly hash: number
  adapt: AdaptDefinition
  state: SharedState
  /** The reported load that no decision has used yet. */
  totals: LoadTotals
  /** When a leader last collected `totals`. */
  askedMs: number
  isInRound: boolean
}

/**
 * Lowers the limits of rules with `adapt` while their service is slow or fails.
 *
 * The leader of a rule is the first reachable node on the ring for its name, so each side of a
 * split has one. Each second, the leader collects the load from all nodes, computes the factor and
 * sends it to them. The nodes report their own factor, too, so a new leader continues where the
 * former one stopped.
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

  report({ rule, requests }: LoadReport): Rejection | undefined {
    const totals = this.#presentRules().get(rule)?.totals
    if (totals === undefined) return this.unknownRuleRejection(rule)
    for (const group of requests) totals.add(group)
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
    const atMs = Math.max(nowMs, rule.state.hold.atMs + 1)
    const hold = { type, atMs, untilMs: forMs === 0 ? 0 : nowMs + forMs }
    this.#setState(rule, { ...rule.state, hold })
    const detail = forMs === 0 ? 'resumed' : holdText(hold)
    this.#dependencies.timeline.add({ type: 'adapt_order', name, detail }, nowMs)
    return (await this.#ask(rule, false)).missing
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    const rules = this.#presentRules()
    if (rules.size === 0 || nowMs < this.#nextRoundMs) return
    this.#nextRoundMs = nowMs + ROUND_MS
    for (const rule of rules.values()) {
      if (this.#isLeader(rule, nowMs)) void this.#lead(rule)
      else if (nowMs - rule.askedMs > FACTOR_EXPIRY_MS) rule.totals = new LoadTotals()
    }
    // Applies the state even if it is unchanged, because factors and holds expire.
    this.#apply()
  }

  #isLeader({ hash }: AdaptiveRule, nowMs: number): boolean {
    const { membership } = this.#dependencies
    const unreachable = membership.unreachable(nowMs)
    const candidates = membership.placement.preferenceList(hash, unreachable.size + 1)
    return candidates.find((id) => !unreachable.has(id)) === membership.self.id
  }

  async #lead(rule: AdaptiveRule): Promise<void> {
    if (rule.isInRound) return
    rule.isInRound = true
    const { reports } = await this.#ask(rule, true)
    rule.isInRound = false
    const nowMs = this.#dependencies.nowMs()
    for (const { value } of reports) {
      const { state, requests = [] } = value
      if (state !== undefined) rule.state = mergeState(rule.state, state, nowMs)
      for (const group of requests.slice(0, LATENCIES_MAX)) rule.totals.add(group)
    }
    const last = factorOf(rule.adapt, rule.state, nowMs)
    const isHeld = holdOf(rule.state, nowMs) !== undefined
    const next = isHeld
      ? { ...last, decidedMs: nowMs }
      : nextFactor(rule.adapt, last, rule.totals, nowMs)
    if (next !== undefined) rule.totals = new LoadTotals()
    const factor = next ?? last
    this.#setState(rule, { ...rule.state, factor, atMs: Math.max(nowMs, rule.state.atMs + 1) })
    if (factor.percent !== last.percent) void this.#ask(rule, false)
  }

  #ask({ name, state }: AdaptiveRule, takesReports: boolean): Promise<Reports<Report>> {
    return this.#dependencies.queries.ask(ADAPTIVE_LIMIT, { name, state, takesReports })
  }

  #answer({ name, state, takesReports }: Question): Report | undefined {
    const rule = this.#presentRules().get(name)
    if (rule === undefined) return undefined
    const nowMs = this.#dependencies.nowMs()
    this.#setState(rule, mergeState(rule.state, state, nowMs))
    if (!takesReports) return {}
    const requests = rule.totals.groups
    rule.totals = new LoadTotals()
    rule.askedMs = nowMs
    return { state: rule.state, requests }
  }

  #setState(rule: AdaptiveRule, state: SharedState): void {
    rule.state = state
    this.#apply()
  }

  #apply(): void {
    const { apply, book, nowMs } = this.#dependencies
    const byRule = new Map<string, Adaptation>()
    for (const rule of this.#rules.values()) {
      byRule.set(rule.name, adaptationOf(rule.adapt, rule.state, nowMs()))
      this.#record(rule, nowMs())
    }
    const adaptations = new Map<string, Adaptation>()
    for (const { name } of book().coreRules) {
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
  #presentRules(): ReadonlyMap<string, AdaptiveRule> {
    const book = this.#dependencies.book()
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
  const totals = new LoadTotals()
  return { name, hash, adapt, state: NO_STATE, totals, askedMs: 0, isInRound: false }
}
