import { expect, it } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

const LIMITS = { limits: 'unlimited' }
const RATE = { limits: [{ rate: '100/m' }] }

it.each([
  [[RATE], {}, ['rules[0].name']],
  [[{ ...RATE, on_partition: 'share' }, RATE, RATE], {}, ['rules[1].name']],
  [[{ ...RATE, on_partition: 'majority' }], {}, []],
  [[RATE], { on_partition: 'fair' }, []],
  [[LIMITS, { ...RATE, mode: 'off' }], {}, []],
  [[{ ...RATE, decided_by: 'local' }], {}, []],
  [[{ ...RATE, regions: 'lease' }], {}, []],
  [[{ limits: [{ rate: '100/m', per: 'region' }] }], {}, []],
])('rules %j with the defaults %j are asked for a policy at %j', (rules, defaults, places) => {
  const found: string[] = []
  parseRulesValue(
    { defaults, rules: rules.map((fields, index) => ({ name: `r${index}`, ...fields })) },
    {
      nowMs: 0,
      onWarning: ({ message }) => expect.fail(message),
      onSuggestion: ({ place, code }) => found.push(`${place} ${code}`),
    },
  )
  expect(found).toEqual(places.map((place) => `${place} partition_policy_unset`))
})

it.each([
  [{ key: '{ip}' }, {}, ['rules[0].key ip_not_grouped']],
  [{ key: '{header.a}', on_missing_key: '{ip}' }, {}, ['rules[0].on_missing_key ip_not_grouped']],
  [{ key: '{ip/32,64}' }, {}, []],
  [{ key: '{rule}', match: { path: '/login' } }, {}, ['rules[0].match.path paths_exact']],
  [{ key: '{rule}', match: { path: '/**' } }, {}, []],
  [{ key: '{rule}', match: { path: '/login' }, loose_paths: false }, {}, []],
  [{ key: '{rule}', match: { path: '/login' } }, { loose_paths: true }, []],
])('rules with %j and the defaults %j have the suggestions %j', (fields, defaults, expected) => {
  const found: string[] = []
  parseRulesValue(
    { defaults, rules: [{ name: 'a', ...LIMITS, ...fields }] },
    {
      nowMs: 0,
      onWarning: ({ message }) => expect.fail(message),
      onSuggestion: ({ place, code }) => found.push(`${place} ${code}`),
    },
  )
  expect(found).toEqual(expected)
})
