import type { ApplicationTurn } from '../../processes/application.ts'
import { median, ratios, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { targetCells } from '../../results/report.ts'
import { countText, numberText, type Target } from '../../results/row.ts'
import {
  type ApplicationFindings,
  LOADS,
  type LoadName,
  type LoadTurns,
  ROUTES,
  type RouteName,
  type RouteTurns,
  TYPICAL_ROUTES,
  type TypicalFinding,
  type TypicalRoute,
} from './findings.ts'

type Metric = (turn: ApplicationTurn) => number

const allUs: Metric = (turn) => turn.applicationUs + turn.serversUs
const p50Ms: Metric = (turn) => turn.p50Us / 1_000
const p99Ms: Metric = (turn) => turn.p99Us / 1_000
const irregular: Metric = (turn) => turn.irregular

const ROUTE_NAMES = Object.keys(ROUTES) as RouteName[]

function sumOf(turns: readonly ApplicationTurn[], metric: Metric): number {
  return turns.reduce((sum, turn) => sum + metric(turn), 0)
}

/** The median, and for Weir the ratio to Redis. */
function comparedCell(
  metric: Metric,
  own: readonly ApplicationTurn[],
  redis: readonly ApplicationTurn[],
): string {
  const text = numberText(median(own.map(metric)))
  return own === redis ? text : `${text} ${ratioText(own.map(metric), redis.map(metric))}`
}

function latencyCells(turns: readonly ApplicationTurn[]): string[] {
  return [p50Ms, p99Ms].map((metric) => numberText(median(turns.map(metric))))
}

/** The turns of each load with its title, first on one host and then over the network. */
function loadsOf({ local, remote }: ApplicationFindings): (readonly [string, RouteTurns])[] {
  const titled = (turns: LoadTurns, suffix: string) =>
    (Object.keys(LOADS) as LoadName[]).map((load) => [`${load}${suffix}`, turns[load]] as const)
  return [...titled(local, ''), ...titled(remote, ', remote')]
}

/** The processor time of each route. Ratios are relative to Redis on the same network. */
export function applicationTable(findings: ApplicationFindings): string[] {
  const rows = loadsOf(findings).map(([load, turns]) => [
    load,
    ...ROUTE_NAMES.map((route) => comparedCell(allUs, turns[route], turns.redis)),
    countText(sumOf(Object.values(turns).flat(), irregular)),
  ])
  return markdownTable(['load', ...Object.values(ROUTES), 'degraded or failed'], rows)
}

/** What the application itself sees of each route. */
export function latencyTable(findings: ApplicationFindings): string[] {
  const rows = loadsOf(findings).flatMap(([load, turns]) =>
    ROUTE_NAMES.map((route) => [
      ...[load, ROUTES[route]],
      countText(median(turns[route].map((turn) => turn.checksPerSecond))),
      numberText(median(turns[route].map((turn) => turn.applicationUs))),
      ...latencyCells(turns[route]),
      countText(sumOf(turns[route], irregular)),
    ]),
  )
  const head = ['load', 'route', 'checks/s', 'µs of the application', 'p50, ms', 'p99, ms']
  return markdownTable([...head, 'degraded or failed'], rows, 2)
}

export function typicalTable(findings: readonly TypicalFinding[]): string[] {
  const rows = findings.flatMap(({ nodes, load, turns, memory }) =>
    (Object.keys(TYPICAL_ROUTES) as TypicalRoute[]).map((route) => {
      const own = turns[route]
      const refusedShare = sumOf(own, (turn) => turn.refused) / sumOf(own, (turn) => turn.checks)
      return [
        ...[`${nodes}`, load, TYPICAL_ROUTES[route]],
        ...[allUs, p50Ms, p99Ms].map((metric) => comparedCell(metric, own, turns.redis)),
        `${memory[route].private.toFixed(0)} of ${memory[route].resident.toFixed(0)}`,
        (100 * refusedShare).toFixed(1),
        countText(sumOf(own, irregular)),
      ]
    }),
  )
  const head = ['pods', 'load', 'route', 'processor time, µs', 'p50, ms', 'p99, ms']
  const rest = ['private of resident memory, MB', 'refused, %', 'degraded or failed']
  return markdownTable([...head, ...rest], rows, 3)
}

const METRICS = {
  'processor time of all processes': allUs,
  "checks per second of a node's own processor time": (turn) => 1e6 / turn.serversUs,
  p99: p99Ms,
} satisfies Record<string, Metric>

/** Each target is for the ratio of a metric to that of Redis. */
const TARGETS: readonly (readonly [keyof typeof METRICS, LoadName, RouteName, Target])[] = [
  ['processor time of all processes', '64 in flight', 'list', { atMost: 0.8 }],
  ['processor time of all processes', '64 in flight', 'sidecar', { atMost: 1.3 }],
  ['processor time of all processes', '1 in flight', 'list', { atMost: 1.1 }],
  ['processor time of all processes', '1 in flight', 'sidecar', { atMost: 2.6 }],
  ['processor time of all processes', '100/s', 'list', { atMost: 1.4 }],
  ['processor time of all processes', '100/s', 'sidecar', { atMost: 2.2 }],
  ["checks per second of a node's own processor time", '64 in flight', 'list', { atLeast: 1.5 }],
  ['p99', '64 in flight', 'list', { atMost: 1 }],
  ['p99', '64 in flight', 'sidecar', { atMost: 1 }],
]

export function targetsTable(turns: LoadTurns): string[] {
  const rows = TARGETS.map(([name, load, route, target]) => {
    const valuesOf = (of: RouteName) => turns[load][of].map(METRICS[name])
    const ratio = median(ratios(valuesOf(route), valuesOf('redis')))
    return [name, load, ROUTES[route], ...targetCells(ratio, target)]
  })
  return markdownTable(['what', 'load', 'route', '÷ Redis', 'target', 'verdict'], rows, 3)
}
