import { expect, test } from 'vitest'
import { QUERY_BODY_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { ComparedAnswer } from '../../../../src/insight/keys/comparison/compared-decisions.ts'
import { DIFFERING_KEYS_MAX } from '../../../../src/insight/keys/comparison/differing-keys.ts'
import { NodeComparison } from '../../../../src/insight/keys/comparison/node-comparison.ts'

const ALLOWED = { rule: 'api', allowed: true, reason: 'under_limit', limit: 9, remaining: 4 }
const DENIED = { ...ALLOWED, allowed: false, reason: 'over_limit', remaining: 0 }

function world() {
  const state = { version: 'a', definitions: [{ name: 'api' }], nowMs: 1_000 }
  const comparison = new NodeComparison({
    nodeName: 'n1',
    nameOf: (_rule, key) => key,
    nowMs: () => state.nowMs,
    book: () => state,
  })
  const add = (key: string, answer: object, other: 'allowed' | 'denied') =>
    comparison.add(key, answer as ComparedAnswer, other)
  return { state, comparison, add }
}

test('a change of the rules starts a new comparison, but not new totals', () => {
  const { state, comparison, add } = world()
  add('ann', DENIED, 'allowed')
  Object.assign(state, { version: 'b', nowMs: 2_000 })
  expect(comparison.report(undefined, 10)).toEqual([])
  add('ann', ALLOWED, 'allowed')
  const counts = { bothAllow: 1, bothDeny: 0, onlyWeirDenies: 0, onlyOtherDenies: 0 }
  expect(comparison.report(undefined, 10)).toEqual([
    { rule: 'api', sinceMs: 2_000, counts, keys: [] },
  ])
  expect(comparison.totals.get('api')).toEqual({ ...counts, onlyWeirDenies: 1 })
})

test('the totals of a removed rule are forgotten, and those of requests without a rule stay', () => {
  const { state, comparison, add } = world()
  add('ann', ALLOWED, 'allowed')
  add('', { ...ALLOWED, rule: '' }, 'allowed')
  Object.assign(state, { version: 'b', definitions: [{ name: 'other' }] })
  expect([...comparison.totals.keys()]).toEqual([''])
})

test('keys with many differences stay when very many keys differ once', () => {
  const { comparison, add } = world()
  for (let n = 0; n < 20 * DIFFERING_KEYS_MAX; n++) {
    add(`rare-${n}`, DENIED, 'allowed')
    if (n % 100 === 0)
      add('often', n % 200 === 0 ? DENIED : ALLOWED, n % 200 ? 'denied' : 'allowed')
  }
  const [report] = comparison.report('api', 2)
  expect(report?.keys).toMatchObject([
    { key: 'often', onlyWeirDenies: 100, onlyOtherDenies: 100 },
    { onlyWeirDenies: 1, onlyOtherDenies: 0 },
  ])
  expect(report?.counts.onlyWeirDenies).toBe(20 * DIFFERING_KEYS_MAX + 100)
  expect(comparison.report('api', 1e6)[0]?.keys.length).toBeLessThanOrEqual(DIFFERING_KEYS_MAX)
})

test('a report fits into a message, also with many rules and the longest keys', () => {
  const { comparison, add } = world()
  for (let rule = 0; rule < 200; rule++) {
    for (let key = 0; key < 20; key++) {
      add(`${key}`.padEnd(256, '\u0001'), { ...DENIED, rule: `rule-${rule}` }, 'allowed')
    }
  }
  const report = comparison.report(undefined, 100)
  expect(Buffer.byteLength(JSON.stringify(report))).toBeLessThanOrEqual(QUERY_BODY_BYTES_MAX)
  expect(report).toHaveLength(200)
})
