/** Numbers and times as the page writes them. */

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
// In UTC, as in the log and the terminal.
const UTC = { timeZone: 'UTC' }
const MINUTE = { hour: '2-digit', minute: '2-digit' } as const
const DAY = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', ...MINUTE, ...UTC })
const DATE = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short', ...UTC })

export function wholeNumber(value: number): string {
  return WHOLE.format(value)
}

/** Rounds down, so that 100 % means all. */
export function percent(fraction: number): string {
  return tenthsOfPercent(Math.floor(fraction * 1_000 + 1e-9))
}

export function tenthsOfPercent(count: number): string {
  return `${count / 10}\u00a0%`
}

/** Of the last weeks: without the year. */
export function dayAndTime(text: string): string {
  return DAY.format(Date.parse(text))
}

export function dateAndTime(text: string): string {
  const timeMs = Date.parse(text)
  return Number.isNaN(timeMs) ? text : `${DATE.format(timeMs)} UTC`
}

export function plural(count: number, noun: string): string {
  return `${wholeNumber(count)} ${noun}${count === 1 ? '' : 's'}`
}

/** `a`, `a and b`, `a, b and c`. */
export function listed(names: readonly string[]): string {
  const last = names.at(-1) ?? ''
  return names.length < 2 ? last : `${names.slice(0, -1).join(', ')} and ${last}`
}

/** The names of a few nodes, or the number of many. */
export function nodesText(names: readonly string[]): string {
  return names.length > 3 ? plural(names.length, 'node') : listed(names.toSorted())
}

/** Which nodes a sum covers. */
export function whereText(missing: readonly string[]): string {
  return missing.length === 0 ? 'on all nodes' : `without ${nodesText(missing)}`
}
