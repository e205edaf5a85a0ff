import type { MetricRegistry } from './metric-registry.ts'

interface AdaptiveFigures {
  readonly rule: string
  readonly percent: number
  readonly wantedPercent: number
}

/** How much of each adaptive limit applies. It is read when it is collected. */
export class AdaptiveMetrics {
  source: () => readonly AdaptiveFigures[] = () => []

  constructor(registry: MetricRegistry) {
    registry.collectGauge('rate_limiter_adaptive_ratio', ['rule', 'mode'], (gauge) => {
      for (const { rule, percent, wantedPercent } of this.source()) {
        gauge.set({ rule, mode: 'applied' }, percent / 100)
        gauge.set({ rule, mode: 'wanted' }, wantedPercent / 100)
      }
    })
  }
}
