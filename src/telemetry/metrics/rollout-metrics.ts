import type { MetricRegistry } from './metric-registry.ts'

/** Checks of a group of keys by their result. All values are numbers of checks. */
interface GroupFigures {
  readonly checks: number
  readonly refused: number
  readonly failed: number
  readonly slow: number
}

/** The last rollout of a rule or tier. */
export interface RolloutFigures {
  /** `rule per-user` or `tier free` */
  readonly of: string
  readonly state: string
  readonly canaries: GroupFigures
  readonly others: GroupFigures
}

const GROUPS = ['canaries', 'others'] as const
const RESULTS = ['refused', 'failed', 'slow'] as const

/** Metrics of limits that first apply to some keys. `source` is read when they are collected. */
export function registerRolloutMetrics(
  registry: MetricRegistry,
  source: () => readonly RolloutFigures[],
): void {
  const groups = () =>
    source().flatMap((rollout) =>
      GROUPS.map((group) => ({ of: rollout.of, group, counts: rollout[group] })),
    )
  registry.collectGauge('rate_limiter_rollout_info', ['of', 'state'], (gauge) => {
    for (const { of, state } of source()) gauge.set({ of, state }, 1)
  })
  registry.collectGauge('rate_limiter_rollout_checks', ['of', 'group'], (gauge) => {
    for (const { of, group, counts } of groups()) gauge.set({ of, group }, counts.checks)
  })
  registry.collectGauge('rate_limiter_rollout_share', ['of', 'group', 'result'], (gauge) => {
    for (const { of, group, counts } of groups()) {
      for (const result of RESULTS) {
        gauge.set({ of, group, result }, counts[result] / Math.max(1, counts.checks))
      }
    }
  })
}
