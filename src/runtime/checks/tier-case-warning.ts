import type { Logger } from 'pino'
import { givenTier, type Matched } from '../../rules/book/find-limits.ts'
import { isTiered } from '../../rules/definition.ts'
import { isJoint, type RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import { factsFromDescriptors, type RequestFacts } from '../../rules/matching/request-facts.ts'
import type { Driver } from '../driver.ts'
import type { CheckInput } from './rule-evaluator.ts'

/** Only this many answers are examined after each tick, so the work does not grow with the load. */
const SAMPLES_PER_TICK = 16
const REPEAT_MS = 600_000

/** Warns if a plan such as `PRO` gets the default tier, although there is a tier `pro`. */
export class TierCaseWarning {
  readonly #driver: Driver
  readonly #log: Logger
  #samplesLeft = SAMPLES_PER_TICK
  #silentUntilMs = 0

  constructor(driver: Driver, log: Logger) {
    this.#driver = driver
    this.#log = log
    driver.onTick((nowMs) => {
      if (nowMs >= this.#silentUntilMs) this.#samplesLeft = SAMPLES_PER_TICK
    })
  }

  observe(input: CheckInput, answer: RuleAnswer): void {
    if (this.#samplesLeft === 0) return
    this.#samplesLeft--
    for (const [step, { matched }] of (answer.each ?? [answer]).entries()) {
      if (matched?.tier === undefined || !this.#warnIfMissed(matched, factsOf(input, step)))
        continue
      this.#samplesLeft = 0
      this.#silentUntilMs = this.#driver.timeMs() + REPEAT_MS
      return
    }
  }

  /** Returns whether it has warned. */
  #warnIfMissed({ rule, tier: used }: Matched, facts: RequestFacts): boolean {
    if (!isTiered(rule.limits) || used !== rule.limits.fallback) return false
    const plan = givenTier(rule, facts)
    if (plan === undefined) return false
    // Names of tiers are lower case.
    const tier = plan.toLowerCase()
    if (tier === plan || tier === used) return false
    if (!this.#driver.book.definition.tiers.some(({ name }) => name === tier)) return false
    this.#log.warn(
      { event: 'tier_case_differs', rule: rule.name, plan, tier },
      `The plan "${plan}" is no tier, so it gets the default tier "${used}". Send "${tier}" in lower case.`,
    )
    return true
  }
}

function factsOf(input: CheckInput, step: number): RequestFacts {
  if ('facts' in input) return input.facts
  const check = isJoint(input) ? input.all[step] : input
  return factsFromDescriptors(check?.descriptor ?? (() => undefined))
}
