import type { KeyLimits } from '../load/workload.ts'
import type { DecideJob, DecideResult } from '../processes/decide.ts'
import { type Contender, interleave, median, ratios } from '../results/interleave.ts'
import {
  type Benchmark,
  createFigure,
  numberText,
  type Row,
  type RowResult,
} from '../results/row.ts'

const SMALL: Row = {
  name: 'decision-1k',
  measures: 'one check of an own key inside the process (Node.check), 1,000 keys',
  unit: 'ns',
  target: { atMost: 250 },
}
const MIDDLE: Row = {
  name: 'decision-100k',
  measures: 'the same, 100,000 keys drawn evenly',
  unit: 'ns',
}
const LARGE: Row = {
  name: 'decision-1m',
  measures: 'the same, 1,000,000 keys drawn evenly',
  unit: 'ns',
  target: { atMost: 600 },
}

const OWN_LIMITS: Row = {
  name: 'decision-1m-own-limits',
  measures: 'the same with limits of their own, a hundred different ones, against without',
  unit: '×',
  target: { atMost: 1.05 },
}

const KEYS: readonly (readonly [Row, number, KeyLimits])[] = [
  [SMALL, 1_000, 'of-rule'],
  [MIDDLE, 100_000, 'of-rule'],
  [LARGE, 1_000_000, 'of-rule'],
  [OWN_LIMITS, 1_000_000, 'a-hundred'],
]

/** What a decision costs where it is made. */
export const decision: Benchmark = {
  name: 'decision',
  rows: KEYS.map(([row]) => row),
  async measure(stand, scale, wanted) {
    const contenders: Record<string, Contender<DecideResult>> = {}
    for (const [row, keys, limits] of KEYS) {
      const isCompared = row === LARGE && wanted(OWN_LIMITS)
      if (!wanted(row) && !isCompared) continue
      // A process each: what a compiler learns of one table says nothing about another.
      const worker = stand.worker<DecideJob, DecideResult>('decide', 'server')
      contenders[row.name] = (durationMs) => worker.ask({ keys, durationMs, asks: 'held', limits })
    }
    const turns = await interleave(scale, contenders)
    const readings = Object.entries(turns).map(([name, own]): [string, RowResult] => {
      return [name, name === OWN_LIMITS.name ? ratio(own, turns[LARGE.name] ?? []) : reading(own)]
    })
    return Object.fromEntries(readings)
  },
}

function ratio(results: readonly DecideResult[], compared: readonly DecideResult[]): RowResult {
  const nsOf = (all: readonly DecideResult[]) => all.map(({ nsPerCheck }) => nsPerCheck)
  const [own, without] = [nsOf(results), nsOf(compared)]
  const note = `${numberText(median(own))} ns, without ${numberText(median(without))} ns`
  return createFigure(ratios(own, without), note)
}

function reading(results: readonly DecideResult[]): RowResult {
  const ticks = median(results.map((result) => result.tickNsPerCheck))
  const values = results.map((result) => result.nsPerCheck)
  return createFigure(values, `a check's share of the ticks: ${numberText(ticks)} ns more`)
}
