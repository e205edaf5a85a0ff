import type { MetricRegistry } from './metric-registry.ts'

/** The checks of a rule with `overshoot`, and those that the node has forwarded to an owner. */
export interface RuleForwards {
  readonly rule: string
  readonly checks: number
  /** By `ForwardReason`. A later release may have further reasons. */
  readonly forwarded: Readonly<Record<string, number>>
}

/** `read` returns the counts since the start of the node. */
export function registerOvershootMetrics(
  registry: MetricRegistry,
  read: () => readonly RuleForwards[],
): void {
  registry.collectCounter(
    'rate_limiter_overshoot_forwards_total',
    ['reason', 'rule'],
    (counter) => {
      for (const { rule, forwarded } of read())
        for (const [reason, count] of Object.entries(forwarded))
          counter.inc({ reason, rule }, count)
    },
  )
}
