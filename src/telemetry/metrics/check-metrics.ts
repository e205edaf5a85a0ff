import type { Inexactness } from '../../rules/evaluation/consistency.ts'
import type { AdjustmentLabel, CheckCounters, DenialReason } from './check-counters.ts'
import { labelValues } from './labelled-counters.ts'
import type { MetricRegistry } from './metric-registry.ts'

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
export function registerCheckMetrics(counters: CheckCounters, registry: MetricRegistry): void {
  registry.collectCounter(
    'rate_limiter_checks_total',
    ['result', 'strategy', 'rule'],
    (counter) => {
      for (const [rule, { strategies, rejections }] of counters.rules) {
        for (const [strategy, { allowed, denied, shadowed }] of strategies) {
          counter.inc({ result: 'allowed', strategy, rule }, allowed)
          counter.inc({ result: 'denied', strategy, rule }, sumCounts(DENIAL_REASONS, denied))
          counter.inc({ result: 'shadow', strategy, rule }, shadowed)
        }
        counter.inc({ result: 'rejected', strategy: 'none', rule }, rejections)
      }
      const withoutRule = { strategy: 'none', rule: NO_RULE_LABEL }
      counter.inc({ result: 'allowed', ...withoutRule }, counters.noRuleChecks)
      counter.inc({ result: 'rejected', ...withoutRule }, counters.unknownRuleChecks)
    },
  )
  registry.collectCounter('rate_limiter_unknown_rule_checks_total', ['rule'], (counter) => {
    for (const [rule, { checks }] of counters.unknownRules.checksByName)
      counter.inc({ rule }, checks)
  })
  registry.collectCounter('rate_limiter_denials_total', ['reason', 'rule'], (counter) => {
    for (const [rule, { strategies }] of counters.rules) {
      for (const { denied } of strategies.values()) {
        for (const reason of DENIAL_REASONS) counter.inc({ reason, rule }, denied[reason])
      }
    }
  })
  registry.collectCounter('rate_limiter_adjustments_total', ['action', 'rule'], (counter) => {
    for (const [rule, { adjustments }] of counters.rules) {
      for (const action of ADJUSTMENT_LABELS) counter.inc({ action, rule }, adjustments[action])
    }
  })
  registry.collectCounter(
    'rate_limiter_inexact_answers_total',
    ['consistency', 'rule'],
    (counter) => {
      for (const [rule, { inexact }] of counters.rules) {
        for (const consistency of INEXACTNESS)
          counter.inc({ consistency, rule }, inexact[consistency])
      }
    },
  )
  registry.collectGauge('rate_limiter_overshoot_bound_tokens', ['rule'], (gauge) => {
    for (const [rule, { overshootBound }] of counters.rules) gauge.set({ rule }, overshootBound)
  })
  registry.collectCounter('rate_limiter_region_checks_total', ['decided', 'rule'], (counter) => {
    if (counters.isRemote === undefined) return
    for (const [rule, { decidedInRegion, decidedElsewhere }] of counters.rules) {
      counter.inc({ decided: 'in_region', rule }, decidedInRegion)
      counter.inc({ decided: 'elsewhere', rule }, decidedElsewhere)
    }
  })
}

function sumCounts<Label extends string>(
  labels: readonly Label[],
  counts: Record<Label, number>,
): number {
  return labels.reduce((total, label) => total + counts[label], 0)
}
