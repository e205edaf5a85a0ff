import { Counter, Gauge, type Registry } from 'prom-client'
import type { AdjustmentLabel, CheckCounters, DenialReason, Inexactness } from './check-counters.ts'
import { labelValues } from './labelled-counters.ts'

const ADJUSTMENT_LABELS = labelValues<AdjustmentLabel>({
  refund: true,
  penalty: true,
  reserve: true,
  settle: true,
  reset: true,
})
const DENIAL_REASONS = labelValues<DenialReason>({
  over_limit: true,
  partition_share: true,
  partition_closed: true,
  overloaded: true,
  key_missing: true,
  blocked: true,
})

const INEXACTNESS = labelValues<Inexactness>({ degraded: true, partitioned: true })

/**
 * The rule label of checks whose rule does not exist, and of requests that match no rule. No rule
 * can have this name.
 */
const NO_RULE_LABEL = ''

/** Registers the metrics of checks. They read the counters when they are collected. */
export function registerCheckMetrics(counters: CheckCounters, registers: Registry[]): void {
  const { rules } = counters
  new Counter({
    name: 'rate_limiter_checks_total',
    help: 'Number of checks.',
    labelNames: ['result', 'strategy', 'rule'],
    registers,
    collect() {
      this.reset()
      for (const [rule, { strategies, rejections }] of rules) {
        for (const [strategy, { allowed, denied, shadowed }] of strategies) {
          this.inc({ result: 'allowed', strategy, rule }, allowed)
          this.inc({ result: 'denied', strategy, rule }, sumCounts(DENIAL_REASONS, denied))
          this.inc({ result: 'shadow', strategy, rule }, shadowed)
        }
        this.inc({ result: 'rejected', strategy: 'none', rule }, rejections)
      }
      const withoutRule = { strategy: 'none', rule: NO_RULE_LABEL }
      this.inc({ result: 'allowed', ...withoutRule }, counters.noRuleChecks)
      this.inc({ result: 'rejected', ...withoutRule }, counters.unknownRuleChecks)
    },
  })
  new Counter({
    name: 'rate_limiter_denials_total',
    help: 'Number of denied checks.',
    labelNames: ['reason', 'rule'],
    registers,
    collect() {
      this.reset()
      for (const [rule, { strategies }] of rules) {
        for (const { denied } of strategies.values()) {
          for (const reason of DENIAL_REASONS) this.inc({ reason, rule }, denied[reason])
        }
      }
    },
  })
  new Counter({
    name: 'rate_limiter_adjustments_total',
    help: 'Number of refunds, penalties, reservations, settlements and resets.',
    labelNames: ['action', 'rule'],
    registers,
    collect() {
      this.reset()
      for (const [rule, { adjustments }] of rules) {
        for (const action of ADJUSTMENT_LABELS) this.inc({ action, rule }, adjustments[action])
      }
    },
  })
  registerAccuracy(rules, registers)
  registerRegions(counters, registers)
}

function registerRegions(counters: CheckCounters, registers: Registry[]): void {
  new Counter({
    name: 'rate_limiter_region_checks_total',
    help: 'Number of checks, by whether they had to wait for another region.',
    labelNames: ['decided', 'rule'],
    registers,
    collect() {
      this.reset()
      if (counters.isRemote === undefined) return
      for (const [rule, { decidedInRegion, decidedElsewhere }] of counters.rules) {
        this.inc({ decided: 'in_region', rule }, decidedInRegion)
        this.inc({ decided: 'elsewhere', rule }, decidedElsewhere)
      }
    },
  })
}

function registerAccuracy(rules: CheckCounters['rules'], registers: Registry[]): void {
  new Counter({
    name: 'rate_limiter_inexact_answers_total',
    help: 'Number of answers that may admit more than the limit.',
    labelNames: ['consistency', 'rule'],
    registers,
    collect() {
      this.reset()
      for (const [rule, { inexact }] of rules) {
        for (const consistency of INEXACTNESS) this.inc({ consistency, rule }, inexact[consistency])
      }
    },
  })
  new Gauge({
    name: 'rate_limiter_overshoot_bound_tokens',
    help: 'Tokens that may have been admitted above the limit of a key in the last minute.',
    labelNames: ['rule'],
    registers,
    collect() {
      this.reset()
      for (const [rule, { overshootBound }] of rules) this.set({ rule }, overshootBound)
    },
  })
}

function sumCounts<Label extends string>(
  labels: readonly Label[],
  counts: Record<Label, number>,
): number {
  return labels.reduce((total, label) => total + counts[label], 0)
}
