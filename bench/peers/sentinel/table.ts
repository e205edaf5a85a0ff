import { median } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import type { Errors } from './errors.ts'

/** For each limiter, one value of each round or run. */
export type Samples<Value> = readonly (readonly Value[])[]

export interface Cost {
  readonly perSecond: number
  /** Processor time of all processes, as a share of one core. */
  readonly coreShares: Samples<number>
}

export interface Phase {
  readonly title: string
  readonly errors: Samples<Errors>
}

export interface Findings {
  /** Titles, in the order of the samples. */
  readonly limiters: readonly string[]
  readonly costs: readonly Cost[]
  /** The errors while the costs were measured, and before each fault. A busy machine causes some. */
  readonly healthy: Samples<Errors>
  readonly phases: readonly Phase[]
}

export function sentinelTable({ limiters, costs, healthy, phases }: Findings): string[] {
  const healthyRows = [
    ...costs.map(({ perSecond, coreShares }) => [
      `processor time at ${wholeText(perSecond)} checks/s, % of a core`,
      ...coreShares.map((shares) => (100 * median(shares)).toFixed(1)),
    ]),
    ['checks: failed, excess, wrongly refused', ...healthy.map(totalText)],
  ]
  const rows = [
    ...titled('no fault', healthyRows),
    ...phases.flatMap(({ title, errors }) => titled(title, errorRows(errors))),
  ]
  return markdownTable(['situation', 'what is counted', ...limiters], rows, 2)
}

function titled(title: string, rows: readonly string[][]): string[][] {
  return rows.map((row, at) => [at === 0 ? title : '', ...row])
}

function errorRows(errors: Samples<Errors>): string[][] {
  const checks = median(errors.flat().map((run) => run.checks))
  const byRule = (kind: 'excess' | 'refused') =>
    errors.map((runs) =>
      (['rate', 'quota'] as const)
        .map((rule) => wholeText(median(runs.map((run) => run[kind][rule]))))
        .join(', '),
    )
  return [
    [`failed checks, of ${wholeText(checks)}`, ...errors.map(failedText)],
    ['admitted above the limit: rate, quota', ...byRule('excess')],
    ['honest checks refused: rate, quota', ...byRule('refused')],
  ]
}

function failedText(runs: readonly Errors[]): string {
  const failed = median(runs.map((run) => run.failed))
  const seconds = median(runs.map((run) => run.failingMs)) / 1_000
  return failed === 0 ? '0' : `${wholeText(failed)} in ${seconds.toFixed(1)} s`
}

function totalText(rounds: readonly Errors[]): string {
  const total = (countOf: (errors: Errors) => number) =>
    wholeText(rounds.reduce((sum, errors) => sum + countOf(errors), 0))
  return [
    total(({ failed }) => failed),
    total(({ excess }) => excess.rate + excess.quota),
    total(({ refused }) => refused.rate + refused.quota),
  ].join(', ')
}

function wholeText(count: number): string {
  return Math.round(count).toLocaleString('en')
}
