import { FEATURES, type Feature, findRefusal } from '../../src/rules/validation/feature-pairs.ts'
import type { Coverage } from '../model/features.ts'

const NAMES = Object.keys(FEATURES) as Feature[]
const COLUMN_WIDTH = 8

/** The number of judged answers for which both features have acted on one key. */
type Cell = number | 'refused'

/** One row for each feature, with a cell for each feature before it. */
export class PairTable {
  readonly #rows: readonly (readonly Cell[])[]

  constructor(coverage: Coverage) {
    this.#rows = NAMES.map((one, at) =>
      NAMES.slice(0, at).map((other) => {
        return findRefusal(one, other) ? 'refused' : coverage.countOfPair(one, other)
      }),
    )
  }

  /** The pairs that are neither drawn nor refused. */
  get emptyCells(): readonly string[] {
    return this.#rows.flatMap((cells, row) =>
      cells.flatMap((cell, column) => (cell === 0 ? `${NAMES[row]} with ${NAMES[column]}` : [])),
    )
  }

  /** Columns have the numbers of the rows. */
  toString(): string {
    const labels = NAMES.map((name, at) => `${String(at + 1).padStart(2)} ${FEATURES[name]}`)
    const width = Math.max(...labels.map(({ length }) => length))
    const line = (label: string, cells: readonly Cell[]) =>
      label.padEnd(width) + cells.map((cell) => `${cell || '-'}`.padStart(COLUMN_WIDTH)).join('')
    const cells = this.#rows.flat()
    const counts = cells.filter((cell) => cell !== 'refused')
    const empty = this.emptyCells.length
    return [
      line('', NAMES.map((_, at) => at + 1).slice(0, -1)),
      ...this.#rows.map((row, at) => line(labels[at] ?? '', row)),
      `${NAMES.length} features, ${cells.length} pairs: ${counts.length - empty} drawn, ` +
        `${cells.length - counts.length} refused, ${empty} empty. ` +
        `The rarest pair has ${Math.min(...counts)} answers.`,
    ].join('\n')
  }
}
