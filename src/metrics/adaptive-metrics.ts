import { Gauge, type Registry } from 'prom-client'

interface AdaptiveFigures {
  readonly rule: string
  readonly percent: number
  readonly wantedPercent: number
}

/** How much of each adaptive limit applies. It is read when it is collected. */
export class AdaptiveMetrics {
  source: () => readonly AdaptiveFigures[] = () => []

  constructor(registers: Registry[]) {
    const gauge: Gauge = new Gauge({
      name: 'rate_limiter_adaptive_ratio',
      help: 'Share of the limits of a rule with adapt that applies, or would apply in shadow mode.',
      labelNames: ['rule', 'mode'],
      registers,
      collect: () => {
        gauge.reset()
        for (const { rule, percent, wantedPercent } of this.source()) {
          gauge.set({ rule, mode: 'applied' }, percent / 100)
          gauge.set({ rule, mode: 'wanted' }, wantedPercent / 100)
        }
      },
    })
  }
}
