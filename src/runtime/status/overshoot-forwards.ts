import { FORWARD_REASONS } from '../../core/node/overshoot/forward-reasons.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import { overshootOf } from '../../rules/definition.ts'
import type { CheckCounters } from '../../telemetry/metrics/check-counters.ts'
import { mapLabels } from '../../telemetry/metrics/labelled-counters.ts'
import type { RuleForwards } from '../../telemetry/metrics/overshoot-metrics.ts'
import type { Driver } from '../driver.ts'

const MINUTE_MS = 60_000

/** Why this node forwards checks of rules with `overshoot`. It adds up the counters of each rule's tiers. */
export class OvershootForwards {
  readonly #driver: Driver
  readonly #checks: CheckCounters
  #minute = 0
  /** The totals when this minute began, and when the one before it began. */
  #atThisMinute: readonly RuleForwards[] = []
  #atLastMinute: readonly RuleForwards[] = []

  constructor(driver: Driver, checks: CheckCounters) {
    this.#driver = driver
    this.#checks = checks
  }

  tick(nowMs: number): void {
    const minute = Math.floor(nowMs / MINUTE_MS)
    if (minute === this.#minute) return
    this.#minute = minute
    this.#driver.core.overshoot.forwards.regroup((counter) => {
      const rule = ruleNameOf(counter)
      return this.#checks.rules.has(rule) ? rule : undefined
    })
    this.#atLastMinute = this.#atThisMinute
    this.#atThisMinute = this.totals()
  }

  /** Since the start of the node. */
  totals(): RuleForwards[] {
    const { book, core } = this.#driver
    const rules = book.definitions.filter((rule) => overshootOf(rule) !== undefined)
    const byRule = new Map(rules.map(({ name }) => [name, mapLabels(FORWARD_REASONS, () => 0)]))
    for (const [counter, counts] of core.overshoot.forwards.byRule) {
      const forwarded = byRule.get(ruleNameOf(counter))
      if (forwarded) for (const [reason, count] of counts) forwarded[reason] += count
    }
    return Array.from(byRule, ([rule, forwarded]) => {
      return { rule, checks: this.#checks.rules.get(rule)?.answers ?? 0, forwarded }
    })
  }

  /** In this minute and the one before it. */
  recent(): RuleForwards[] {
    const earlier = new Map(this.#atLastMinute.map((totals) => [totals.rule, totals]))
    return this.totals().map(({ rule, checks, forwarded }) => {
      const before = earlier.get(rule)
      return {
        rule,
        checks: increase(before?.checks, checks),
        forwarded: mapLabels(FORWARD_REASONS, (reason) =>
          increase(before?.forwarded[reason], forwarded[reason]),
        ),
      }
    })
  }
}

/** The checks of a rule begin at 0 again if it is removed and comes back. */
function increase(before = 0, now = 0): number {
  return now < before ? now : now - before
}
