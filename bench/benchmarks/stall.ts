import { SNAPSHOT_INTERVAL_MS } from '../../cluster/wire/snapshot.ts'
import type { ChurnJob, ChurnResult } from '../processes/churn.ts'
import {
  type Benchmark,
  createFigure,
  numberText,
  type Results,
  type Row,
  type RowResult,
} from '../results/row.ts'

const KEYS = 1_000_000
const CHECKS_PER_SECOND = 50_000
const NEW_SHARE = 0.1

const LONGEST: Row = {
  name: 'stall-longest',
  measures: `longest time the event loop of a node is held up: 1,000,000 live keys, ${CHECKS_PER_SECOND} checks/s, ${NEW_SHARE * 100} % of them of new keys`,
  unit: 'ms',
  target: { atMost: 10 },
}
const P999: Row = {
  name: 'stall-p999',
  measures: 'the same: 99.9th percentile of the time for a decision',
  unit: 'µs',
}
const TICKS: Row = {
  name: 'stall-ticks',
  measures: 'the same: ticks lost',
  unit: 'ticks',
  target: { atMost: 0 },
}
const GC_LONGEST: Row = {
  name: 'stall-gc-longest',
  measures: 'the same: longest pause for the garbage collector',
  unit: 'ms',
  target: { atMost: 10 },
}
const SNAPSHOT: Row = {
  name: 'stall-snapshot',
  measures: 'the longest time again, while snapshots of all these keys are written',
  unit: 'ms',
  target: { atMost: 10 },
}

/** Whether a full table is ever felt. */
export const stall: Benchmark = {
  name: 'stall',
  rows: [LONGEST, P999, TICKS, GC_LONGEST, SNAPSHOT],
  async measure(stand, { watchMs }, wanted) {
    const load = { keys: KEYS, checksPerSecond: CHECKS_PER_SECOND, newShare: NEW_SHARE }
    const churn = (durationMs: number, writesSnapshots: boolean) =>
      stand.runJob<ChurnJob, ChurnResult>('churn', { ...load, durationMs, writesSnapshots })
    const isWanted = [LONGEST, P999, TICKS, GC_LONGEST].some(wanted)
    const results = isWanted ? readings(await churn(watchMs, false), watchMs) : {}
    if (wanted(SNAPSHOT)) {
      // Long enough for at least one snapshot to begin meanwhile.
      const durationMs = watchMs + SNAPSHOT_INTERVAL_MS
      results[SNAPSHOT.name] = longest(await churn(durationMs, true), durationMs)
    }
    return results
  },
}

function longest(result: ChurnResult, watchMs: number): RowResult {
  const { checks, slowestCheckMs, longestStallMs, longestStallCpuMs, snapshots } = result
  const written = snapshots === 0 ? '' : `, ${snapshots} snapshots`
  const watched = `${checks.toLocaleString('en')} checks${written} in ${watchMs / 1_000} s`
  return createFigure(
    [longestStallMs],
    `${watched}; processor time in it ${numberText(longestStallCpuMs)} ms; slowest check ${numberText(slowestCheckMs)} ms`,
  )
}

function readings(result: ChurnResult, watchMs: number): Results {
  const { checks, p50Us, p999Us, ticksLost, gcPauses, longestGcMs, gcMs } = result
  const watched = `${checks.toLocaleString('en')} checks in ${watchMs / 1_000} s`
  const pauses = `${gcPauses} pauses, ${numberText((100 * gcMs) / watchMs)} % of the time`
  return {
    [LONGEST.name]: longest(result, watchMs),
    [P999.name]: createFigure([p999Us], `${watched}; median ${p50Us} µs`),
    [TICKS.name]: createFigure([ticksLost], watched),
    [GC_LONGEST.name]: createFigure([longestGcMs], `${watched}; ${pauses}`),
  }
}
