import { expect, it } from 'vitest'
import { parseRules } from '../../../src/rules/loading/load.ts'

it.each([
  ['a rule selects the number', '2026.10', '"2026.1"', '2026.1'],
  ['the text is no valid name', '1E3', 'basic', '1000'],
  ['the text is a word of YAML', 'True', 'basic', 'true'],
  ['another tier has the text as its name', '007', '"007"', '7'],
])('a tier without quotes is refused if %s', (_, written, fallback, name) => {
  const other = fallback === `"${written}"` ? fallback : 'basic'
  const text = `version: 1
tiers: { ${written}: { limits: [{ rate: 500/s }] }, ${other}: { limits: [{ rate: 5/s }] } }
rules: [{ name: a, key: "{ip}", tier: "{descriptor.plan}", tier_default: ${fallback} }]
`
  const message = `f:2:10 YAML reads the tier ${written} as "${name}": quote the name that you mean [unquoted_text]`
  expect(() => parseRules(text, 'f')).toThrow(expect.objectContaining({ message }))
})
