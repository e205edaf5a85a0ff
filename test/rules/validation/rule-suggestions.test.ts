import { expect, it } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

const LIMITS = { limits: 'unlimited' }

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
