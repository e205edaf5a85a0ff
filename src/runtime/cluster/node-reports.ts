import { QUERY_BODY_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'

type Test = (value: unknown) => boolean

/**
 * Returns a test for an object in a question or a report. Each field of `Value` needs a test. Other
 * fields are ignored, because a later release may add some.
 */
export function withFields<Value>(
  tests: { readonly [Name in keyof Value]-?: Test },
): (value: unknown) => value is Value {
  const fields = Object.entries(tests) as [string, Test][]
  return (value): value is Value => {
    if (typeof value !== 'object' || value === null) return false
    return fields.every(([name, test]) => test(Reflect.get(value, name)))
  }
}

export function listOf<Item>(
  test: (value: unknown) => value is Item,
): (value: unknown) => value is readonly Item[] {
  return (value) => Array.isArray(value) && value.every(test)
}

export function optional(test: Test): Test {
  return (value) => value === undefined || test(value)
}

export function orNull<Value>(
  test: (value: unknown) => value is Value,
): (value: unknown) => value is Value | null {
  return (value) => value === null || test(value)
}

export function oneOf(values: readonly unknown[]): Test {
  return (value) => values.includes(value)
}

export const isText = (value: unknown): value is string => typeof value === 'string'
export const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean'
export const isNumber = (value: unknown): value is number => Number.isFinite(value)
export const isUint32 = (value: unknown): value is number =>
  isNumber(value) && value === value >>> 0
export const isCount = (value: unknown): value is number => typeof value === 'number' && value >= 0

/** Milliseconds since 1970 that a `Date` can hold. With other numbers, `toISOString` throws. */
export function isTimeMs(value: unknown): value is number {
  return typeof value === 'number' && !Number.isNaN(new Date(value).getTime())
}

/** Halves the number of keys until the report fits into a message to another node. */
export function fittingReport<Report>(keys: number, reportOf: (keys: number) => Report): Report {
  const report = reportOf(keys)
  const fits = keys === 0 || Buffer.byteLength(JSON.stringify(report)) <= QUERY_BODY_BYTES_MAX
  return fits ? report : fittingReport(Math.floor(keys / 2), reportOf)
}
