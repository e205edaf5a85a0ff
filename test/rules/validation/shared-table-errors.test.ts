import { expect, test } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'

const load = (limits: readonly object[]) => {
  const overrides = limits.map((limit, at) => ({ rule: 'a', key: `k${at}`, limits: [limit] }))
  const rules = [{ name: 'a', limits: [{ rate: '1/s' }] }]
  const warnings = { nowMs: 0, onWarning: () => undefined }
  return parseRulesValue({ version: 1, rules, overrides }, warnings)
}

test('overrides can have 64 different periods', () => {
  const windows = (count: number) =>
    Array.from({ length: count }, (_, at) => ({ rate: `1/${at + 1}m`, algorithm: 'fixed-window' }))
  expect(load(windows(64)).definition.overrides).toHaveLength(64)
  expect(() => load(windows(65))).toThrow(RulesError)
  expect(() => load(windows(65))).toThrow(
    'the overrides of rule "a" have 65 different periods or refill times, and at most 64 are possible: use fewer',
  )
})

test('overrides can have any number of rates and bursts', () => {
  const buckets = Array.from({ length: 2_000 }, (_, at) => ({ rate: `${at + 1}/h`, burst: 5 }))
  expect(load(buckets).definition.overrides).toHaveLength(2_000)
})
