import { expect, it } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

function warningsFor(key: string): string[] {
  const warnings: string[] = []
  const rules = [{ name: 'a', description: '“a\u200b”', limits: 'unlimited' }]
  const overrides = [{ rule: 'a', key, limits: 'unlimited', reason: key }]
  parseRulesValue(
    { rules, overrides },
    { nowMs: 0, onWarning: ({ place, message }) => warnings.push(`${place} ${message}`) },
  )
  return warnings
}

it.each([
  ['“zoë”', 'has typographic quotes: write "zoë"'],
  ['«zoë»', 'has typographic quotes: write "zoë"'],
  ['zoë\u200b', 'has an invisible character (U+200B)'],
  ['a\u00a0b', 'has an invisible character (U+00A0)'],
  ['ann\n', 'has an invisible character (U+000A): write the text again without it, unless clients'],
  ['a\u2066b', 'has an invisible character (U+2066)'],
  ['zoë'.normalize('NFD'), 'has accents as separate characters'],
])('a key that no request has causes a warning: %j', (key, message) => {
  expect(warningsFor(key)).toEqual([expect.stringContaining(message)])
})

it.each(['zoë', 'l’été', '"a"', 'a\\nb', '👩‍🔧', 'می‌خواهم', '日本'])(
  '%s is an ordinary key',
  (key) => {
    expect(warningsFor(key)).toEqual([])
  },
)
