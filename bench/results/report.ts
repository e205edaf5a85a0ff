import type { Sections } from './documents.ts'
import { createFigure, isMet, numberText, type Row, type RowResult, type Target } from './row.ts'

export interface Result {
  readonly row: Row
  readonly reading: RowResult
}

const NO_TARGET = '-'

/**
 * For people: one line a row with value, rounds, target and verdict; below it what is behind it.
 */
export function table(results: readonly Result[]): string {
  const cells = results.map(({ row, reading }) => [
    row.name,
    valueText(row, reading),
    reading.type === 'figure' ? `${numberText(reading.min)} .. ${numberText(reading.max)}` : '',
    targetText(row),
    verdict(row, reading),
  ])
  const head = ['row', 'value', 'rounds', 'target', 'verdict']
  const widths = head.map((title, column) =>
    Math.max(title.length, ...cells.map((line) => line[column]?.length ?? 0)),
  )
  const line = (texts: readonly string[]) =>
    texts
      .map((text, column) => text.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd()
  const lines = results.flatMap(({ row, reading }, index) => [
    line(cells[index] ?? []),
    `    ${row.measures}`,
    `    ${reading.type === 'figure' ? reading.note : `skipped: ${reading.reason}`}`,
  ])
  return [line(head), ...lines].join('\n')
}

/** For machines: one line of JSON. `value` and `met` are null where there is nothing to say. */
export function jsonLine(results: readonly Result[]): string {
  const rows = results.map(({ row, reading }) => ({
    name: row.name,
    value: reading.type === 'figure' ? Number(reading.median.toPrecision(4)) : null,
    target: targetText(row),
    met: isMet(row, reading),
  }))
  return JSON.stringify({ rows })
}

/** How many targets are met, missed, and could not be looked at. */
export function summary(results: readonly Result[]): string {
  const verdicts = results.filter(({ row }) => row.target).map((one) => isMet(one.row, one.reading))
  const count = (wanted: boolean | null) => verdicts.filter((met) => met === wanted).length
  return `${count(true)} targets met, ${count(false)} missed, ${count(null)} skipped`
}

/** The tables of the rows that have a place in a document. */
export function tablesOf(results: readonly Result[]): Sections {
  const tables = results.flatMap(({ row: { mark }, reading }) =>
    mark !== undefined && reading.type === 'figure' && reading.table ? [[mark, reading.table]] : [],
  )
  return Object.fromEntries(tables)
}

/** For a table of targets: a ratio, its target and the verdict. */
export function targetCells(ratio: number, target: Target): string[] {
  const row: Row = { name: '', measures: '', unit: '×', target }
  return [
    ratio.toFixed(2),
    targetText(row),
    isMet(row, createFigure([ratio], '')) ? 'met' : 'missed',
  ]
}

/** `≥ 0.8`, `≤ 250`, or `-`. */
function targetText({ target }: Row): string {
  if (target === undefined) return NO_TARGET
  return 'atLeast' in target ? `≥ ${target.atLeast}` : `≤ ${target.atMost}`
}

function valueText(row: Row, reading: RowResult): string {
  return reading.type === 'figure' ? `${numberText(reading.median)} ${row.unit}` : NO_TARGET
}

function verdict(row: Row, reading: RowResult): string {
  if (reading.type === 'skipped') return 'skipped'
  const met = isMet(row, reading)
  return met === null ? '' : met ? 'met' : 'MISSED'
}
