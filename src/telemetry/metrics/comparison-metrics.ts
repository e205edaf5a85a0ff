import type { MetricRegistry } from './metric-registry.ts'

/** What Weir and the other limiter decided about the same checks. */
export const PAIRS = ['bothAllow', 'bothDeny', 'onlyWeirDenies', 'onlyOtherDenies'] as const
export type Pair = (typeof PAIRS)[number]
export type PairCounts = Record<Pair, number>

const LABELS: Readonly<Record<Pair, { readonly weir: string; readonly other: string }>> = {
  bothAllow: { weir: 'allowed', other: 'allowed' },
  bothDeny: { weir: 'denied', other: 'denied' },
  onlyWeirDenies: { weir: 'denied', other: 'allowed' },
  onlyOtherDenies: { weir: 'allowed', other: 'denied' },
}

/**
 * The decisions of this node beside those of another limiter. `source` has the counts of each rule
 * since the start, and is read when the metrics are collected.
 */
export function registerComparisonMetrics(
  registry: MetricRegistry,
  source: () => ReadonlyMap<string, Readonly<PairCounts>>,
): void {
  registry.collectCounter(
    'rate_limiter_comparisons_total',
    ['weir', 'other', 'rule'],
    (counter) => {
      for (const [rule, counts] of source()) {
        for (const pair of PAIRS) counter.inc({ ...LABELS[pair], rule }, counts[pair])
      }
    },
  )
}
