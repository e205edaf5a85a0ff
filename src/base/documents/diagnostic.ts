import { printable } from '../terminal/printable.ts'
import { DIAGNOSTICS, type DiagnosticCode } from './diagnostic-code.ts'

/** What is wrong, and how to fix it. */
export interface Mistake {
  readonly code: DiagnosticCode
  readonly message: string
}

/** An error with its position in a text. */
export interface Problem extends Mistake {
  /** Steps from the root. They locate values that do not come from a text. */
  readonly path: Path
  /** Starts at 1. 0 if the value does not come from a text. */
  readonly line: number
  readonly column: number
  /** The file, if there are several. */
  readonly source?: string
}

/** Property names, and indexes in decimal. */
export type Path = readonly string[]

/** An error in a value whose position in the text is not known yet. */
export interface UnlocatedError extends Mistake {
  readonly path: Path
  /** Whether the property name or its value is wrong. */
  readonly at: 'key' | 'value'
  /** The message for a value that YAML reads as a number, such as 1.1 for `1.10`. */
  messageFor?(writtenText: string): string
}

export function errorAt(
  code: DiagnosticCode,
  path: Path,
  at: UnlocatedError['at'],
  message: string,
): UnlocatedError {
  return { path, at, code, message }
}

/** An error and its place for messages: `rules.yaml:12:11`, `rules[0].limits[1]`, `--fanout:`. */
export interface PrintableError extends Mistake {
  readonly place: string
}

/** Maximum number of printed errors. The first ones usually explain the others. */
const ERRORS_SHOWN_MAX = 50

/** One line: `rules.yaml:12:11 tier "gold" is not defined (known: free) [tier_unknown]` */
export function renderError({ place, code, message }: PrintableError): string {
  const severity = DIAGNOSTICS[code]
  return printable(`${place} ${severity === 'error' ? '' : `${severity}: `}${message} [${code}]`)
}

/** One line per error. */
export function renderErrors(errors: readonly PrintableError[]): string {
  const lines = errors.slice(0, ERRORS_SHOWN_MAX).map(renderError)
  const rest = errors.length - lines.length
  if (rest > 0) lines.push(`... and ${rest} more`)
  return lines.join('\n')
}

/** From this column on, a place also has the path: programs often write JSON in a single line. */
const LONG_LINE_COLUMN = 500

/**
 * `source` is the name of the text. Without a position in a text, the place is the path, after the
 * source if there are several.
 */
export function toPrintableError(
  source: string,
  { path, line, column, code, message, source: own = '' }: Problem,
): PrintableError {
  const steps = renderPath(path)
  if (line === 0) return { place: `${own} ${steps}`.trim() || source, code, message }
  const suffix = column >= LONG_LINE_COLUMN && steps !== '' ? ` ${steps}:` : ''
  return { place: `${source}:${line}:${column}${suffix}`, code, message }
}

/** `rules[0].limits[1].rate` */
export function renderPath(path: Path): string {
  return path
    .map((step, index) => {
      if (/^\d+$/.test(step)) return `[${step}]`
      return index === 0 ? step : `.${step}`
    })
    .join('')
}

/** Describes a value for a message, in one line and without raw control characters. */
export function describeValue(value: unknown): string {
  if (value === undefined || value === null) return 'empty'
  if (Array.isArray(value)) return `a list of ${value.length}`
  if (typeof value === 'string') return quote(value)
  if (typeof value === 'object') return Object.keys(value).length === 0 ? 'empty' : 'a mapping'
  return String(value)
}

/** Maximum number of characters of a quoted value. */
const QUOTE_CHARS_MAX = 60

export function quote(text: string): string {
  const isLong = text.length > QUOTE_CHARS_MAX
  return JSON.stringify(isLong ? `${startOf(text, QUOTE_CHARS_MAX)}...` : text)
}

/** The first characters of a text. One that has two code units, such as an emoji, is not cut. */
export function startOf(text: string, length: number): string {
  return text.slice(0, length).replace(/[\ud800-\udbff]$/, '')
}
