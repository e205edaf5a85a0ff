import { type Mistake, quote } from '../../base/documents/diagnostic.ts'
import type { DiagnosticCode } from '../../base/documents/diagnostic-code.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { expandHome } from '../../base/expand-home.ts'
import { NONE } from '../../base/options/option-text.ts'
import { parseTenantKey } from '../../protocols/server/overload/tenant-key.ts'

/** Parses the text of a flag or variable. Throws `OptionError`. */
export type OptionParser<T> = (text: string) => T

/** Says why an option is not valid and how to fix it. */
export class OptionError extends Error implements Mistake {
  override readonly name = 'OptionError'
  readonly code: DiagnosticCode

  constructor(message: string, options: ErrorOptions & { readonly code: DiagnosticCode }) {
    super(message, options)
    this.code = options.code
  }
}

/** Returns the text unchanged if `parse` accepts it as an address. */
export function validatedBy(parse: (text: string) => unknown): OptionParser<string> {
  return (text) => {
    try {
      parse(text)
      return text
    } catch (cause) {
      const message = cause instanceof Error ? cause.message : String(cause)
      throw new OptionError(message, { cause, code: 'address_malformed' })
    }
  }
}

/** A name that is valid in logs, labels and file names. */
export function identifier(lengthMax: number): OptionParser<string> {
  const pattern = /^[A-Za-z0-9][A-Za-z0-9._-]*$/
  return (text) => {
    if (text.length <= lengthMax && pattern.test(text)) return text
    throw new OptionError(
      `${quote(text)} must be letters, digits, ".", "_" and "-", at most ${lengthMax}, beginning with a letter or digit`,
      { code: 'malformed_value' },
    )
  }
}

export function tenantTemplate(text: string): string {
  try {
    parseTenantKey(text)
    return text
  } catch (cause) {
    throw new OptionError((cause as Error).message, { cause, code: 'template_malformed' })
  }
}

export function parseBoolean(text: string): boolean {
  return oneOf(['true', 'false'])(text) === 'true'
}

export function nonEmptyPath(text: string): string {
  if (text !== '') return expandHome(text)
  throw new OptionError(`the path is empty: give a path, or ${NONE} for no file`, {
    code: 'empty_value',
  })
}

/** A literal word, or any value that the other parser accepts. */
export function literalOr<Value extends string, T>(
  word: Value,
  parse: OptionParser<T>,
): OptionParser<Value | T> {
  return (text) => (text === word ? word : parse(text))
}

export function noneOr<T>(parse: OptionParser<T>): OptionParser<T | null> {
  return (text) => (text === NONE ? null : parse(text))
}

/** Comma separated. */
export function listOf<T>(parse: OptionParser<T>): OptionParser<readonly T[]> {
  return (text) => {
    if (text === NONE) return []
    const items = text.split(',').map((item) => item.trim())
    return items.filter((item) => item !== '').map(parse)
  }
}

export function nonEmptyListOf<T>(parse: OptionParser<T>): OptionParser<readonly T[]> {
  const readList = listOf(parse)
  return (text) => {
    const values = readList(text)
    if (values.length > 0) return values
    throw new OptionError(`${quote(text)} must name at least one address`, {
      code: 'empty_value',
    })
  }
}

export function parseWholeNumber(min: number, max: number): OptionParser<number> {
  return (text) => {
    const isNumber = /^\d+$/.test(text)
    const number = isNumber ? Number(text) : Number.NaN
    if (number >= min && number <= max) return number
    const message = `${quote(text)} must be a whole number from ${min} to ${max}`
    throw new OptionError(message, { code: isNumber ? 'out_of_range' : 'wrong_type' })
  }
}

export function oneOf<const Value extends string>(values: readonly Value[]): OptionParser<Value> {
  return (text) => {
    const match = values.find((candidate) => candidate === text)
    if (match !== undefined) return match
    throw new OptionError(`${quote(text)} is unknown ${suggestion(text, values)}`, {
      code: 'unknown_word',
    })
  }
}
