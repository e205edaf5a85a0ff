import type { Counter, Gauge } from 'prom-client'
import { labelValues } from './labelled-counters.ts'
import type { MetricRegistry } from './metric-registry.ts'

/** `refused`: the new rules are not valid, so the previous ones remain. */
export type ReloadResult = 'changed' | 'unchanged' | 'refused'
const RELOAD_RESULTS = labelValues<ReloadResult>({ changed: true, unchanged: true, refused: true })

/** The current rules and the results of reloads. */
export class ConfigMetrics {
  readonly #reloads: Record<ReloadResult, Counter.Internal>
  readonly #lastReload: Gauge
  readonly #configInfo: Gauge

  constructor(version: string, registry: MetricRegistry) {
    this.#reloads = registry.counters('rate_limiter_config_reloads_total', 'result', RELOAD_RESULTS)
    this.#lastReload = registry.gauge('rate_limiter_config_last_reload_successful')
    this.#lastReload.set(1)
    this.#configInfo = registry.gauge('rate_limiter_config_info', ['version'])
    this.setVersion(version)
  }

  setVersion(version: string): void {
    this.#configInfo.reset()
    this.#configInfo.set({ version }, 1)
  }

  countReload(result: ReloadResult): void {
    this.#reloads[result].inc()
    this.#lastReload.set(result === 'refused' ? 0 : 1)
  }
}
