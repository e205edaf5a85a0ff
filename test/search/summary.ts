import { alignColumns } from '../../src/base/terminal/table.ts'
import type { Played } from './job.ts'
import type { OracleName } from './oracle.ts'

/** Larger clusters use the protocol of fleets. */
const SMALL_NODES_MAX = 8

/** One line for each oracle, and one for all. */
export function summaryLines(oracles: readonly OracleName[], all: readonly Played[]): string[] {
  const rows = oracles.map((name) =>
    rowOf(
      name,
      all.filter(({ oracle }) => oracle === name),
    ),
  )
  const head = ['oracle', 'experiments', `above ${SMALL_NODES_MAX} nodes`, 'seconds', 'failures']
  return alignColumns([head, ...rows, rowOf('all', all)])
}

function rowOf(name: string, played: readonly Played[]): string[] {
  const sizes = played.flatMap(({ nodes }) => nodes ?? [])
  const large = sizes.filter((nodes) => nodes > SMALL_NODES_MAX)
  const percent = Math.round((100 * large.length) / sizes.length)
  return [
    name,
    `${played.length}`,
    sizes.length === 0 ? '-' : `${percent} % of ${sizes.length}`,
    played.reduce((sum, { seconds }) => sum + seconds, 0).toFixed(0),
    `${played.filter(({ failure }) => failure !== undefined).length}`,
  ]
}
