import { quote } from '../../../base/documents/diagnostic.ts'
import { parseRate } from '../../../rules/values/rate.ts'
import { MINUTE_OR_MONTH } from '../../../rules/values/rate-correction.ts'
import { isOfOneKey, type LimitEntry } from '../limit-entry.ts'
import { cellValue, renderCell, SHORTENED_NUMBER } from './csv-record.ts'

/** The columns of limits in a spreadsheet. */
export const COLUMNS = [
  'rule',
  'key',
  'tier',
  'limits',
  'burst',
  'expires',
  'reason',
  'author',
  'changed',
  'key_hash',
  'billing_day',
  'afterwards',
] as const
type Column = (typeof COLUMNS)[number]

/** One row of a spreadsheet. Empty cells are missing. */
export type Row = Readonly<Partial<Record<Column, string>>>

export interface EntryDetails {
  readonly reason: string
  readonly author: string
  readonly changed: string
}

/**
 * The limits cell has a rate such as `5000/m`, the word `unlimited`, or JSON: a list of limits, or
 * the properties of a complete rule.
 */
export function renderRow(entry: LimitEntry, details: EntryDetails): string {
  const row: Row = { ...subjectOf(entry), ...limitsOf(entry), ...details }
  return COLUMNS.map((column) => renderCell(row[column] ?? '')).join()
}

function subjectOf(entry: LimitEntry): Row {
  if (isOfOneKey(entry)) {
    const { rule, limits: _, afterwards, ...others } = entry
    return { rule, ...others, ...(afterwards && { afterwards: JSON.stringify(afterwards) }) }
  }
  if ('name' in entry) return { rule: entry.name }
  return 'rule' in entry ? { rule: entry.rule } : { tier: entry.tier }
}

function limitsOf(entry: LimitEntry): Row {
  if ('name' in entry) {
    const { name: _, ...properties } = entry
    return { limits: JSON.stringify(properties) }
  }
  const { limits } = entry
  if (typeof limits === 'string') return { limits }
  const [first, ...others] = limits
  const { rate, burst, ...settings } = first ?? {}
  const isPlain = others.length === 0 && Object.keys(settings).length === 0
  if (!isPlain || typeof rate !== 'string') return { limits: JSON.stringify(limits) }
  return { limits: rate, ...(burst !== undefined && { burst: `${burst}` }) }
}

/** Returns why a row would be misunderstood. */
export function findRowError(
  cells: readonly string[],
  columns: readonly string[],
): string | undefined {
  const unnamed = cells.findIndex((cell, index) => cell !== '' && !columns[index])
  if (unnamed >= 0) {
    const fix =
      unnamed < columns.length
        ? 'name it in the first line, or empty the cell'
        : 'put quotes around cells that contain the separator'
    return `the cell ${quote(cells[unnamed] ?? '')} has no column: ${fix}`
  }
  const repeated = columns.find((column, index) => {
    const [first, second] = [cells[columns.indexOf(column)], cells[index]]
    return first !== second && (first ?? '') !== '' && (second ?? '') !== ''
  })
  if (repeated !== undefined) return `two columns have ${repeated}: empty one of the cells`
  for (const name of ['rule', 'key', 'burst'] satisfies Column[]) {
    const cell = cells[columns.indexOf(name)] ?? ''
    if (!SHORTENED_NUMBER.test(cell)) continue
    return `a spreadsheet has shortened the ${name} ${quote(cell)}: format the column as text, and enter the complete number again`
  }
  const burst = cells[columns.indexOf('burst')] ?? ''
  const hasLimits = cells.some((cell, index) => cell !== '' && columns[index] === 'limits')
  if (burst !== '' && !hasLimits)
    return 'the row has a burst but no rate: enter one, or remove the row'
  if (SEPARATED_NUMBER.test(burst)) {
    return `the burst ${quote(burst)} has separators: write only digits, such as ${burst.replace(/\D/g, '')}`
  }
  if (burst === '' || WHOLE_NUMBER.test(burst)) return undefined
  return `the burst ${quote(burst)} is not a whole number of tokens: write only digits, such as 500`
}

/** `500`, or `500.0` and `500,00` from a column that has a format with decimals. */
const WHOLE_NUMBER = /^\d+(?:[.,]0+)?$/

/** `1,000`, `1.000` or `1 000`, as spreadsheets display numbers. */
const SEPARATED_NUMBER = /^\d{1,3}(?:[.,'\s]\d{3})+$/

/** Spreadsheets keep 15 digits of a number. */
const ROUNDED_NUMBER = /^[1-9]\d{14}0{2,}$/

/** Returns why a valid row may be about another key. */
export function findRowWarning(
  cells: readonly string[],
  columns: readonly string[],
): string | undefined {
  const key = cells[columns.indexOf('key')] ?? ''
  if (!ROUNDED_NUMBER.test(key)) return undefined
  return `key ${quote(key)} may be rounded, because spreadsheets keep 15 digits: if it is, format the column as text, and enter the complete number again`
}

/** The limits in a row that `findRowError` accepts, not validated. */
export function parseRow(cells: readonly string[], columns: readonly string[]): unknown {
  const row = new Map<string, string>()
  for (const [index, column] of columns.entries()) {
    const value = cellValue(cells[index] ?? '')
    if (value !== '') row.set(column, value)
  }
  const { limits: text, burst: burstText, afterwards, ...texts } = Object.fromEntries(row)
  const others: Record<string, unknown> = texts
  if (afterwards !== undefined) others.afterwards = parseLimits(afterwards)
  const burst = burstText === undefined ? undefined : Number.parseInt(burstText, 10)
  const ofBurst = burst !== undefined && { burst }
  const limits = parseLimits(text)
  if (typeof limits === 'object' && !Array.isArray(limits)) {
    const { rule: name, ...rest } = others
    return { name, ...limits, ...rest, ...ofBurst }
  }
  return typeof limits === 'string' && limits !== 'unlimited'
    ? { ...others, limits: [{ rate: limits, ...ofBurst }] }
    : { ...others, ...(limits !== undefined && { limits }), ...ofBurst }
}

function parseLimits(text: string | undefined): object | string | undefined {
  if (text === undefined) return undefined
  if (!/^[[{]/.test(text)) {
    const compact = text.replace(/\s/g, '')
    const plain = MINUTE_OR_MONTH.test(compact) ? text : compact.toLowerCase()
    return plain === 'unlimited' || !('code' in parseRate(plain)) ? plain : text
  }
  try {
    return JSON.parse(text) as object
  } catch {
    return text
  }
}
