/** How a service has answered the requests that a rule has let through, since its last report. */
export interface LoadReport {
  readonly rule: string
  /** Up to 300 groups. */
  readonly requests: readonly RequestGroup[]
}

/** Requests that took about the same time. */
export interface RequestGroup {
  readonly latencyMs: number
  /** Default: 1. */
  readonly count?: number | undefined
  /** How many of them failed. Default: 0. */
  readonly errors?: number | undefined
}

/** Maximum number of groups in a report. This many fit into the body of a request. */
export const REQUEST_GROUPS_MAX = 300
export const GROUP_COUNT_MAX = 1_000_000_000
/**
 * Longer requests count as this long. Rounded to two significant digits, that leaves 461 latencies.
 */
const LATENCY_MS_MAX = 1_000_000
export const LATENCIES_MAX = 461

/** Adds up reports. */
export class LoadTotals {
  readonly #groups = new Map<number, { count: number; errors: number }>()
  requests = 0
  #errors = 0

  /** Ignores a group with invalid numbers. */
  add(group: RequestGroup): void {
    const { latencyMs, count = 1, errors = 0 } = Object(group) as RequestGroup
    if (!(isCount(count) && isCount(errors) && typeof latencyMs === 'number' && latencyMs >= 0))
      return
    const roundedMs = Number(Math.round(Math.min(latencyMs, LATENCY_MS_MAX)).toPrecision(2))
    const total = this.#groups.get(roundedMs) ?? { count: 0, errors: 0 }
    total.count += count
    total.errors += Math.min(errors, count)
    this.#groups.set(roundedMs, total)
    this.requests += count
    this.#errors += Math.min(errors, count)
  }

  get groups(): readonly RequestGroup[] {
    return [...this.#groups].map(([latencyMs, total]) => ({ latencyMs, ...total }))
  }

  get errorShare(): number {
    return this.#errors / Math.max(1, this.requests)
  }

  get p95Ms(): number {
    let slower = 0
    for (const [latencyMs, { count }] of [...this.#groups].sort(([a], [b]) => b - a)) {
      slower += count
      if (slower * 20 > this.requests) return latencyMs
    }
    return 0
  }
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
