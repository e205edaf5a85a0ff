import { median } from '../../../bench/results/interleave.ts'
import { markdownTable } from '../../../bench/results/markdown-table.ts'
import type { Phase } from './experiment.ts'

/** The phases of one minute. */
export type Run = readonly Phase[]

/** The share of the requests that passed without an answer, in percent. */
export function lostPercent(run: Run): number {
  return (100 * sum(run, 'lost')) / sum(run, 'requests')
}

export function tableOf(timeout: string, runsByFault: ReadonlyMap<string, readonly Run[]>): string {
  const head = [`timeout ${timeout}`, 'runs', 'requests', 'lost', 'median', 'worst run']
  const rows = [...runsByFault].map(([fault, runs]) => {
    const counts = [runs.length, sum(runs.flat(), 'requests'), sum(runs.flat(), 'lost')]
    const percents = [median(runs.map(lostPercent)), Math.max(...runs.map(lostPercent))]
    return [fault, ...counts.map(String), ...percents.map((value) => `${value.toFixed(2)} %`)]
  })
  return markdownTable(head, rows).join('\n')
}

function sum(phases: readonly Phase[], field: 'requests' | 'lost'): number {
  return phases.reduce((total, phase) => total + phase[field], 0)
}
