import { QUERY_BODY_BYTES_MAX } from '../../../cluster/resource-limits.ts'

type Test = (value: unknown) => boolean

/**
 * Returns a test for a question or a report of another node, which may be of a later release and
 * send something else. Fields without a test are ignored.
 */
export function withFields<Value>(
  tests: { readonly [Name in keyof Value]?: Test },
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

export const isText = (value: unknown): value is string => typeof value === 'string'
export const isOptionalText: Test = (value) => value === undefined || isText(value)
export const isNumber = (value: unknown): value is number => Number.isFinite(value)
export const isCount = (value: unknown): value is number => typeof value === 'number' && value >= 0

/** Halves the number of keys until the report fits into a message to another node. */
export function fittingReport<Report>(keys: number, reportOf: (keys: number) => Report): Report {
  const report = reportOf(keys)
  const fits = keys === 0 || Buffer.byteLength(JSON.stringify(report)) <= QUERY_BODY_BYTES_MAX
  return fits ? report : fittingReport(Math.floor(keys / 2), reportOf)
}
