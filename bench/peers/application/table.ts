import type { ApplicationTurn } from '../../processes/application.ts'
import { median, ratios, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { countText, millisecondsText, numberText, type Target } from '../../results/row.ts'
import {
  type ApplicationFindings,
  LOADS,
  type LoadName,
  type LoadTurns,
  ROUTES,
  type RouteName,
  type RouteTurns,
  type TypicalFinding,
  type TypicalRoute,
} from './findings.ts'

type Metric = (turn: ApplicationTurn) => number

const allUs: Metric = (turn) => turn.applicationUs + turn.serversUs
const p50Us: Metric = (turn) => turn.p50Us
const p99Us: Metric = (turn) => turn.p99Us

const HEAD = [
  ...['load', 'route', 'checks/s'],
  ...['processor time: application', 'all processes', 'p50', 'p99'],
]

/** One row for each load and route. Ratios are relative to Redis on the same network. */
export function applicationTable({ local, remote }: ApplicationFindings): string[] {
  const rowsOf = (turns: LoadTurns, suffix: string) =>
    (Object.keys(LOADS) as LoadName[]).flatMap((load) =>
      (Object.keys(ROUTES) as RouteName[]).map((route) => [
        `${load}${suffix}`,
        ...routeCells(turns[load], route),
      ]),
    )
  return markdownTable(HEAD, [...rowsOf(local, ''), ...rowsOf(remote, ', remote')], 2)
}

function routeCells(turns: RouteTurns, route: RouteName): string[] {
  const own = turns[route]
  const medianOf = (metric: Metric) => median(own.map(metric))
  const irregular = own.reduce((sum, turn) => sum + turn.irregular, 0)
  const warning = irregular > 0 ? `; ${countText(irregular)} refused, degraded or failed` : ''
  return [
    `${ROUTES[route]}${warning}`,
    countText(medianOf((turn) => turn.checksPerSecond)),
    `${numberText(medianOf((turn) => turn.applicationUs))} µs`,
    `${numberText(medianOf(allUs))} µs ${ratioText(own.map(allUs), turns.redis.map(allUs))}`,
    millisecondsText(medianOf(p50Us)),
    millisecondsText(medianOf(p99Us)),
  ]
}

const sumOf = (turns: readonly ApplicationTurn[], metric: Metric) =>
  turns.reduce((sum, turn) => sum + metric(turn), 0)

export function typicalTable(findings: readonly TypicalFinding[]): string[] {
  const rows = findings.flatMap(({ nodes, load, turns }) =>
    (Object.keys(turns) as TypicalRoute[]).map((route) => {
      const own = turns[route]
      const refusedShare = sumOf(own, (turn) => turn.refused) / sumOf(own, (turn) => turn.checks)
      return [
        ...[`${nodes}`, load, ROUTES[route]],
        `${numberText(median(own.map(allUs)))} ${ratioText(own.map(allUs), turns.redis.map(allUs))}`,
        ...[p50Us, p99Us].map((metric) => numberText(median(own.map(metric)) / 1_000)),
        (100 * refusedShare).toFixed(1),
        countText(sumOf(own, (turn) => turn.irregular)),
      ]
    }),
  )
  const head = ['pods', 'load', 'route', 'processor time, µs', 'p50, ms', 'p99, ms']
  return markdownTable([...head, 'refused, %', 'degraded or failed'], rows, 3)
}

const METRICS = {
  'processor time of all processes': allUs,
  "checks per second of a node's own processor time": (turn) => 1e6 / turn.serversUs,
  p99: p99Us,
} satisfies Record<string, Metric>

/** Each target is for the ratio of a metric to that of Redis. */
const TARGETS: readonly (readonly [keyof typeof METRICS, LoadName, RouteName, Target])[] = [
  ['processor time of all processes', '64 in flight', 'list', { atMost: 0.9 }],
  ['processor time of all processes', '64 in flight', 'sidecar', { atMost: 1.3 }],
  ['processor time of all processes', '1 in flight', 'list', { atMost: 1.2 }],
  ['processor time of all processes', '1 in flight', 'sidecar', { atMost: 2 }],
  ['processor time of all processes', '100/s', 'list', { atMost: 1.5 }],
  ['processor time of all processes', '100/s', 'sidecar', { atMost: 2 }],
  ["checks per second of a node's own processor time", '64 in flight', 'list', { atLeast: 1.5 }],
  ['p99', '64 in flight', 'list', { atMost: 1 }],
  ['p99', '64 in flight', 'sidecar', { atMost: 1 }],
]

export function targetsTable(turns: LoadTurns): string[] {
  const rows = TARGETS.map(([name, load, route, target]) => {
    const valuesOf = (of: RouteName) => turns[load][of].map(METRICS[name])
    const ratio = median(ratios(valuesOf(route), valuesOf('redis')))
    const [bound, isMet] =
      'atLeast' in target
        ? [`≥ ${target.atLeast}`, ratio >= target.atLeast]
        : [`≤ ${target.atMost}`, ratio <= target.atMost]
    return [name, load, ROUTES[route], ratio.toFixed(2), bound, isMet ? 'met' : 'missed']
  })
  return markdownTable(['what', 'load', 'route', '÷ Redis', 'target', 'verdict'], rows, 3)
}
