import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { renderError } from '../../../src/base/documents/diagnostic.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

/** The names of tiers, then the warnings. */
function tiersOf(tier: string): string[] {
  const warnings: string[] = []
  const text = `version: 1
tiers: { basic: { limits: [{ rate: 5/s }] }, ${tier}: { limits: [{ rate: 500/s }] } }
rules: [{ name: a, key: "{ip}", tier: "{descriptor.plan}", tier_default: basic }]
`
  const onWarning = (warning: Parameters<typeof renderError>[0]) => {
    warnings.push(renderError(warning))
  }
  const { definition } = parseRules(text, 'f', { nowMs: 0, onWarning })
  const names = definition.tiers.map(({ name }) => name).filter((name) => name !== 'basic')
  return [...names, ...warnings]
}

describe('the name of a tier that YAML reads as a number', () => {
  it.each(['2026.10', '1.0', '007', '1e3', '0x1f', '10', '"2026.10"'])(
    'is the text: %s',
    (text) => {
      expect(tiersOf(text)).toEqual([text.replaceAll('"', '')])
    },
  )

  it('is equal with and without quotes, and different names stay different', async () => {
    const name = fc.stringMatching(/^[0-9][0-9.ex_-]{0,8}$/)
    await fc.assert(
      fc.property(name, name, (one, other) => {
        expect(tiersOf(one)).toEqual(tiersOf(`"${one}"`))
        expect(tiersOf(one)[0] === tiersOf(other)[0]).toBe(one === other)
      }),
      { numRuns: sampledRuns(100) },
    )
  })
})

describe('a value that YAML reads as a number', () => {
  it.each([
    ['rules: [{ name: 007, limits: unlimited }]', 'not 007 (quote it: "007")'],
    ['rules: [{ name: a, limits: unlimited, description: 1.10 }]', 'not 1.10 (quote it: "1.10")'],
    ['rules: [{ name: a, tier: "{ip}", tier_default: 2026.10 }]', '(quote it: "2026.10")'],
    ['overrides: [{ rule: a, key: 42, limits: unlimited }]', 'not 42 (quote it: "42")'],
    ['overrides: [{ rule: a, key: 0x2A, limits: unlimited }]', '(quote it: "0x2A")'],
    ['overrides: [{ rule: a, key: True, limits: unlimited }]', '(quote it: "True")'],
    ['tiers: { 1.1: { limits: unlimited }, 1.10: { limits: unlimited } }', ': quote both names'],
  ])('needs quotes: %s', (text, message) => {
    expect(() => parseRules(`version: 1\n${text}\n`, 'f')).toThrow(message)
  })
})

describe('a text that should be a number, or has another spelling', () => {
  it.each([
    ['name: a, cost: "2"', '(remove the quotes: 2)'],
    ['name: a, leases: yes', '(write true)'],
    ['name: a, drain_on_deny: "Off"', '(write false)'],
    ['name: Login', '(did you mean "login"?)'],
    ['name: a, match: { method: post }', '(did you mean "POST"?)'],
    ['name: a, block: 5M', '(write 5m for minutes, or 150d for months)'],
    ['name: a, block: 5H', '(did you mean "5h"?)'],
    ['name: a, block: 5 m', '(did you mean "5m"?)'],
    ['name: a, match: { path: login }', '(did you mean "/login"?)'],
    ['name: a, match: { path: "*" }', '(did you mean "/**"?)'],
    ['name: a, match: { path: "https://a.example/login" }', '(did you mean "/login"?)'],
  ])('has a correction: %s', (fields, message) => {
    const text = `version: 1\nrules: [{ ${fields}, limits: unlimited }]\n`
    expect(() => parseRules(text, 'f')).toThrow(message)
  })
})
