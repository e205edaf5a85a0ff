import { missingNetworkTools } from '../../../test/chaos/network-links.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import {
  type Benchmark,
  createFigure,
  numberText,
  type Results,
  type Row,
} from '../../results/row.ts'
import { coresOf, type Day, ordinaryDay, type Phase, playDay } from './day.ts'
import { StartError } from './fleet.ts'

/** A row of one size, and how its figure follows from the day of the cluster and that of the floor. */
interface Measure extends Row {
  figure(day: Day, floor: Day): readonly [value: number, note: string]
}

/** The documents show the day of a fleet of this size. */
const PODS_OF_TABLE = 24

function ratio(value: number, floor: number, unit: string): [number, string] {
  return [value / floor, `${numberText(value)} ${unit}; floor ${numberText(floor)} ${unit}`]
}

function worstPhase(day: Day, percentOf: (phase: Phase) => number): [number, string] {
  const each = Object.entries(day).map(([name, one]) => `${name} ${numberText(percentOf(one))} %`)
  return [Math.max(...Object.values(day).map(percentOf)), each.join('; ')]
}

function measuresOf(pods: number, failedPercentMax: number): Measure[] {
  const measures: Measure[] = [
    {
      name: 'steady',
      measures: 'processor time while nothing changes ÷ the floor',
      unit: '×',
      target: { atMost: 1.8 },
      figure: (day, floor) => ratio(coresOf(day.steady), coresOf(floor.steady), 'cores'),
    },
    {
      name: 'p99',
      measures: 'p99 while nothing changes ÷ the floor',
      unit: '×',
      target: { atMost: 3 },
      figure: (day, floor) => ratio(day.steady.p99Ms, floor.steady.p99Ms, 'ms'),
    },
    {
      name: 'deployment',
      measures: 'processor time of a deployment ÷ the floor',
      unit: '×',
      target: { atMost: 3 },
      figure: (day, floor) =>
        ratio(day.deployment.processorSeconds, floor.deployment.processorSeconds, 's'),
    },
    {
      name: 'failed',
      measures: 'checks without an answer in 1 s, in the worst phase',
      unit: '%',
      target: { atMost: failedPercentMax },
      figure: (day) => worstPhase(day, ({ failedPercent }) => failedPercent),
    },
    {
      name: 'inexact',
      measures: 'answers that are not exact, in the worst phase',
      unit: '%',
      target: { atMost: 1 },
      figure: (day) => worstPhase(day, ({ inexactPercent }) => inexactPercent),
    },
    {
      name: 'refused',
      measures: 'refused checks of honest customers, in the worst phase',
      unit: '%',
      target: { atMost: 0 },
      figure: (day) => worstPhase(day, ({ refusedPercent }) => refusedPercent.honest),
    },
    {
      name: 'quotas',
      measures: 'monthly quotas that are wrong after the worst phase',
      unit: '%',
      target: { atMost: 0 },
      figure: (day) => worstPhase(day, (one) => (100 * one.wrongQuotas) / Math.max(1, one.quotas)),
    },
  ]
  return measures.map((one, at) => ({
    ...one,
    ...(pods === PODS_OF_TABLE && at === 0 && { mark: 'sidecars' }),
    name: `sidecars-${pods}-${one.name}`,
    measures: `${pods} pods: ${one.measures}`,
  }))
}

function dayTable(day: Day, floor: Day): string[] {
  const rows = (Object.keys(day) as (keyof Day)[]).map((name) => {
    const { seconds, failedPercent, wrongQuotas } = day[name]
    const numbers = [seconds, coresOf(day[name]), coresOf(floor[name]), failedPercent, wrongQuotas]
    return [name, ...numbers.map(numberText)]
  })
  const head = ['phase', 'seconds', 'cores', 'cores without a cluster', 'failed checks, %']
  return markdownTable([...head, 'wrong quotas'], rows)
}

function fleetOf(pods: number, failedPercentMax: number): Benchmark {
  const rows = measuresOf(pods, failedPercentMax)
  return {
    name: `sidecars-${pods}`,
    rows,
    async measure() {
      const missing = missingNetworkTools()
      if (missing !== undefined) return missing
      const floor = await playDay({ ...ordinaryDay(pods), isCluster: false })
      const day = await playDay(ordinaryDay(pods)).catch((error: unknown) => {
        if (error instanceof StartError) return error
        throw error
      })
      if (day instanceof StartError) return `the cluster has failed: ${day.message}`
      const results: Results = {}
      for (const { name, figure } of rows) {
        const [value, note] = figure(day, floor)
        results[name] = { ...createFigure([value], note), table: dayTable(day, floor) }
      }
      return results
    },
  }
}

/** The ordinary day of a fleet of sidecars, beside the same pods without a cluster. */
export const sidecars: readonly Benchmark[] = [fleetOf(12, 0), fleetOf(24, 0.1), fleetOf(48, 1)]
