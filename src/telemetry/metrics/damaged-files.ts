import { existsSync } from 'node:fs'
import type { MetricRegistry } from './metric-registry.ts'

/** The damaged files with counts or limits that the start has found. Each is reported until an operator deletes it. */
export class DamagedFiles {
  readonly #paths = new Set<string>()

  constructor(registry: MetricRegistry) {
    registry.collectGauge('rate_limiter_damaged_files', [], (gauge) => gauge.set(this.paths.length))
  }

  add(path: string): void {
    this.#paths.add(path)
  }

  get paths(): string[] {
    for (const path of this.#paths) if (!existsSync(path)) this.#paths.delete(path)
    return [...this.#paths]
  }
}
