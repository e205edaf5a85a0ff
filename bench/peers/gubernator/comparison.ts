import { cpuSeconds } from '../../harness/cpu-time.ts'
import type { Comparison, ComparisonScale } from '../comparison.ts'
import { withRetryOnTestBed } from '../retry.ts'
import { measureCheckCosts } from './check-cost.ts'
import type { ClusterLimiter } from './cluster-limiter.ts'
import { gubernator, gubernatorProgram } from './gubernator.ts'
import { type Lifetime, measureLifetime, OFFERED_TIMES } from './lifetime.ts'
import { checkCostTable, type Lifetimes, lifetimeTable } from './table.ts'
import { weir } from './weir.ts'

/** The first is compared with the last. */
const LIMITERS: readonly ClusterLimiter[] = [weir, gubernator]

export const gubernatorComparison: Comparison = {
  name: 'gubernator',
  subject: 'gubernator',
  async measure(scale) {
    if (cpuSeconds(process.pid) === undefined) return 'this system does not tell processor times'
    const found = gubernatorProgram.install()
    if (found !== true) return found
    const costs = await withRetryOnTestBed('clusters', (stand) =>
      measureCheckCosts(stand, LIMITERS, scale),
    )
    const lifetimes = await measureLifetimes(scale)
    return {
      findings: { costs, lifetimes: Object.fromEntries(lifetimes) },
      about: aboutClusters(scale),
      table: [...checkCostTable(costs), '', ...lifetimeTable(lifetimes)],
    }
  },
}

/** The limiters take turns. */
async function measureLifetimes(scale: ComparisonScale): Promise<Lifetimes> {
  const lifetimes = new Map<string, Lifetime[]>(LIMITERS.map(({ title }) => [title, []]))
  for (let turn = 0; turn < scale.times; turn++) {
    for (const limiter of LIMITERS) {
      const lifetime = await withRetryOnTestBed(limiter.title, (stand) =>
        measureLifetime(stand, limiter, scale),
      )
      lifetimes.get(limiter.title)?.push(lifetime)
    }
  }
  return lifetimes
}

function aboutClusters({ rounds, roundMs, times, durationMs }: ComparisonScale): string {
  const seconds = (ms: number) => `${ms / 1_000} s`
  return [
    `gubernator ${gubernatorProgram.version}; medians of ${rounds} interleaved rounds of ${seconds(roundMs)}, and of ${times} clusters of each.`,
    `Kill: after ${seconds(durationMs)} of ${seconds(OFFERED_TIMES * durationMs)}; the run with most failures.`,
  ].join('\n')
}
