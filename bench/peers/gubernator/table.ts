import type { ClusterLoadResult } from '../../processes/cluster-load.ts'
import { median, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { countText, millisecondsText, numberText } from '../../results/row.ts'
import type { CheckCost } from './check-cost.ts'
import type { Lifetime, OwnerDeath } from './lifetime.ts'

const COST_HEAD = [
  'three nodes',
  'checks/s of a core',
  'at 1,000/s: processor time',
  'p50',
  'p99',
  'at 100/s: processor time',
  'failed',
]

/** Ratios are relative to the last limiter, asked in the same way. */
export function checkCostTable(costs: readonly CheckCost[]): string[] {
  const rows = costs.map((cost) => {
    const base = costs.findLast(({ way }) => way === cost.way) ?? cost
    const cell = (
      level: 'fullSpeed' | 'mediumRate' | 'lowRate',
      figure: (result: ClusterLoadResult) => number,
      text: (value: number) => string,
    ) => {
      const values = cost[level].map(figure)
      return `${text(median(values))} ${ratioText(values, base[level].map(figure))}`
    }
    return [
      cost.title,
      cell('fullSpeed', (result) => 1e6 / cpuUs(result), numberText),
      cell('mediumRate', cpuUs, microseconds),
      cell('mediumRate', ({ p50Us }) => p50Us, millisecondsText),
      cell('mediumRate', ({ p99Us }) => p99Us, millisecondsText),
      cell('lowRate', cpuUs, microseconds),
      failuresText(cost),
    ]
  })
  return markdownTable(COST_HEAD, rows)
}

function cpuUs(result: ClusterLoadResult): number {
  return (result.cpuSeconds * 1e6) / requestsOf(result)
}

function requestsOf({ allowed, refused, failed }: ClusterLoadResult): number {
  return allowed + refused + failed
}

/** No request of this load exceeds its limit. */
function failuresText({ fullSpeed, mediumRate, lowRate }: CheckCost): string {
  const all = [...fullSpeed, ...mediumRate, ...lowRate]
  const sum = (of: (result: ClusterLoadResult) => number) =>
    all.reduce((total, result) => total + of(result), 0)
  const failed = sum(({ refused, failed }) => refused + failed)
  return `${countText(failed)} of ${countText(sum(requestsOf))}`
}

const LIFETIME_HEAD = [
  'three nodes',
  'idle: processor time ÷ gubernator',
  'start: processor time of a node',
  'first answer',
  'idle: memory ÷ gubernator',
  'owner killed: failed checks',
  'the last one after',
  'accepted ÷ limit',
]

/** The lifetimes of each limiter, by its title. */
export type Lifetimes = ReadonlyMap<string, readonly Lifetime[]>

/** Idle figures are ratios to gubernator, because other tables have the absolute ones of Weir. */
export function lifetimeTable(lifetimes: Lifetimes): string[] {
  const base = lifetimes.get('gubernator') ?? []
  const rows = [...lifetimes].map(([title, all]) => {
    const middle = (figure: (lifetime: Lifetime) => number) => median(all.map(figure))
    const ratio = (figure: (lifetime: Lifetime) => number) =>
      numberText(middle(figure) / median(base.map(figure)))
    return [
      title,
      ratio(({ idleShare }) => idleShare),
      `${numberText(middle(({ cpuSeconds }) => cpuSeconds))} s`,
      `${numberText(middle(({ firstAnswerMs }) => firstAnswerMs) / 1_000)} s`,
      ratio(({ megabytes }) => megabytes),
      ...deathCells(all.map(({ death }) => death)),
    ]
  })
  return markdownTable(LIFETIME_HEAD, rows)
}

/** Of the kill after which most checks failed. */
function deathCells(deaths: readonly OwnerDeath[]): string[] {
  const [worst] = deaths.toSorted((one, other) => other.failed - one.failed)
  if (worst === undefined) return ['', '', '']
  const { failed, requests, failedForMs, isLasting, admitted } = worst
  const seconds = `${numberText(failedForMs / 1_000)} s`
  return [
    `${countText(failed)} of ${countText(requests)}`,
    failed === 0 ? '' : `${isLasting ? 'more than ' : ''}${seconds}`,
    admitted.toFixed(2),
  ]
}

function microseconds(us: number): string {
  return `${countText(us)} µs`
}
