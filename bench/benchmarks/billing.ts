import type { Customers, CustomersJob, CustomersResult } from '../processes/customers.ts'
import { type Contender, interleave, median, ratios } from '../results/interleave.ts'
import { type Benchmark, createFigure, numberText, type Results, type Row } from '../results/row.ts'

const COUNT = 100_000
const TARGET = { atMost: 1.3 }

/** What one process does. */
interface Case extends Omit<Customers, 'count'> {
  readonly usage?: true
  /** The same case again, in another process. */
  readonly isRepeated?: true
}

/** A row divides a figure of one case by that of another. */
interface Comparison extends Row {
  readonly figure: keyof CustomersResult
  readonly cases: readonly [of: Case, to: Case]
}

const IN_CHECKS: Case = { timezone: 'UTC', dates: 'different', areStored: false }
const BERLIN = 'Europe/Berlin'

const COMPARISONS: readonly Comparison[] = [
  ...againstOneDate('billing-utc', 'different billing days / one, in checks, UTC', IN_CHECKS),
  ...againstOneDate('billing-berlin', `the same in ${BERLIN}`, { ...IN_CHECKS, timezone: BERLIN }),
  ...againstOneDate('billing-stored-utc', 'the same, stored with the limits of each key, UTC', {
    ...IN_CHECKS,
    areStored: true,
  }),
  ...againstOneDate('billing-stored-berlin', `the same, stored, in ${BERLIN}`, {
    ...IN_CHECKS,
    timezone: BERLIN,
    areStored: true,
  }),
  ...timeAndMemory('billing-plain', 'different billing days in checks / a plain 1000/month', [
    IN_CHECKS,
    { ...IN_CHECKS, dates: 'none' },
  ]),
  time('billing-usage', 'a check with a billing day and usage: true / without usage', [
    { ...IN_CHECKS, usage: true },
    IN_CHECKS,
  ]),
  time('billing-noise', 'one case / itself in another process: without noise, it would be 1', [
    { ...IN_CHECKS, isRepeated: true },
    IN_CHECKS,
  ]),
]

/** What billing days cost, for 100,000 customers of one node. */
export const billing: Benchmark = {
  name: 'billing',
  rows: COMPARISONS,
  async measure(stand, scale, wanted) {
    const comparisons = COMPARISONS.filter(wanted)
    const contenders: Record<string, Contender<CustomersResult>> = {}
    for (const one of comparisons.flatMap(({ cases }) => cases)) {
      if (nameOf(one) in contenders) continue
      const worker = stand.worker<CustomersJob, CustomersResult>('customers', 'server', [
        '--expose-gc',
      ])
      const [customers, usage] = [{ ...one, count: COUNT }, one.usage === true]
      contenders[nameOf(one)] = (durationMs) => worker.ask({ customers, usage, durationMs })
    }
    const turns = await interleave(scale, contenders)
    const results: Results = {}
    for (const { name, figure, cases } of comparisons) {
      const [of = [], to = []] = cases.map((one) => turns[nameOf(one)]?.map((turn) => turn[figure]))
      const unit = figure === 'nsPerCheck' ? 'ns' : 'B'
      const note = `${numberText(median(of))} ${unit} against ${numberText(median(to))} ${unit}`
      results[name] = createFigure(ratios(of, to), note)
    }
    return results
  },
}

function nameOf({ timezone, dates, areStored, usage, isRepeated }: Case): string {
  return [timezone, dates, areStored, usage, isRepeated].join()
}

function time(name: string, what: string, cases: Comparison['cases']): Comparison {
  return { name, measures: `processor time, ${what}`, unit: '×', figure: 'nsPerCheck', cases }
}

function timeAndMemory(name: string, what: string, cases: Comparison['cases']): Comparison[] {
  const row = time(name, what, cases)
  return [row, { ...row, name: `${name}-memory`, measures: 'their memory', figure: 'bytesPerKey' }]
}

function againstOneDate(name: string, what: string, different: Case): Comparison[] {
  const rows = timeAndMemory(name, what, [different, { ...different, dates: 'one' }])
  return rows.map((row) => ({ ...row, target: TARGET }))
}
