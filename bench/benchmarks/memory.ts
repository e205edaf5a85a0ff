import type { KeyLimits } from '../load/workload.ts'
import type { FillJob, FillResult } from '../processes/fill.ts'
import { type Benchmark, createFigure, numberText, type Results, type Row } from '../results/row.ts'

const LARGE: Row = {
  name: 'memory-1m',
  measures: 'memory of one key of 24 bytes and one limit, 1,000,000 keys, fixed costs included',
  unit: 'B',
  target: { atMost: 130 },
}
const HUGE: Row = { name: 'memory-5m', measures: 'the same, 5,000,000 keys', unit: 'B' }

const OWN_LIMITS: Row = {
  name: 'memory-1m-own-limits',
  measures: 'the same, 1,000,000 keys with limits of their own, a hundred different ones',
  unit: 'B',
  target: { atMost: 170 },
}

const DIFFERENT_LIMITS: Row = {
  name: 'memory-1m-different-limits',
  measures: 'how much more a key needs that has a limit of its own, 1,000,000 keys, all different',
  unit: 'B',
  target: { atMost: 40 },
}

const KEYS: readonly (readonly [Row, number, KeyLimits])[] = [
  [LARGE, 1_000_000, 'of-rule'],
  [HUGE, 5_000_000, 'of-rule'],
  [OWN_LIMITS, 1_000_000, 'a-hundred'],
]

/** What it costs to remember a key. */
export const memory: Benchmark = {
  name: 'memory',
  rows: [LARGE, HUGE, OWN_LIMITS, DIFFERENT_LIMITS],
  async measure(stand, _scale, wanted) {
    const bytesPerKey = async (keys: number, limits: KeyLimits) => {
      const job = { keys, limits }
      const filled = await stand.runJob<FillJob, FillResult>('fill', job, ['--expose-gc'])
      return filled.residentBytes / keys
    }
    const results: Results = {}
    for (const [row, keys, limits] of KEYS.filter(([row]) => wanted(row))) {
      results[row.name] = createFigure([await bytesPerKey(keys, limits)], 'resident pages')
    }
    if (wanted(DIFFERENT_LIMITS)) {
      const without = await bytesPerKey(1_000_000, 'of-rule')
      const bytes = await bytesPerKey(1_000_000, 'all-different')
      const note = `${numberText(bytes)} B, with the limits of the rule ${numberText(without)} B`
      results[DIFFERENT_LIMITS.name] = createFigure([bytes - without], note)
    }
    return results
  },
}
