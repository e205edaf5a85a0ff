import { expect, it } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

function load(key: string): void {
  const rules = [{ name: 'a', description: '“a\u200b”', limits: 'unlimited' }]
  parseRulesValue({ rules, overrides: [{ rule: 'a', key, limits: 'unlimited', reason: key }] })
}

it.each([
  ['“zoë”', 'has typographic quotes: write "zoë"'],
  ['«zoë»', 'has typographic quotes: write "zoë"'],
  ['zoë\u200b', 'has an invisible character (U+200B)'],
  ['a\u00a0b', 'has an invisible character (U+00A0)'],
  ['ann\n', 'has an invisible character (U+000A): write the text again without it'],
  ['a\u2066b', 'has an invisible character (U+2066)'],
])('a key that no request has is refused: %j', (key, message) => {
  expect(() => load(key)).toThrow(message)
})

it.each(['zoë', 'zoë'.normalize('NFD'), 'l’été', '"a"', 'a\\nb', '👩‍🔧', 'می‌خواهم', '日本'])(
  '%s is an ordinary key',
  (key) => {
    expect(() => load(key)).not.toThrow()
  },
)
