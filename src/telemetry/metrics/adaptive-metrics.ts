import type { MetricRegistry } from './metric-registry.ts'

interface AdaptiveFigures {
  readonly rule: string
  readonly percent: number
  readonly wantedPercent: number
}

/** How much of each adaptive limit applies. `source` is read when the metrics are collected. */
export function registerAdaptiveMetrics(
  registry: MetricRegistry,
  source: () => readonly AdaptiveFigures[],
): void {
  registry.collectGauge('rate_limiter_adaptive_ratio', ['rule', 'mode'], (gauge) => {
    for (const { rule, percent, wantedPercent } of source()) {
      gauge.set({ rule, mode: 'applied' }, percent / 100)
      gauge.set({ rule, mode: 'wanted' }, wantedPercent / 100)
    }
  })
}
