import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { RuleBook } from '../../../src/rules/book/rule-book.ts'
import { compileRules } from '../../../src/rules/loading/compile.ts'
import { findShadowedOverrides } from '../../../src/rules/validation/shadowed-overrides.ts'

const NOW_MS = Date.UTC(2026, 0, 1)

function definitionOf(overrides: readonly string[]) {
  const list = overrides.map((one) => `{ rule: a, limits: unlimited, ${one} }`)
  const rules = 'rules: [{ name: a, limits: [{ rate: 1/s }] }]'
  return compileRules(parse(`version: 1\n${rules}\noverrides: [${list}]\n`))
}

function overridesOf(...overrides: string[]): string[] {
  const errors = findShadowedOverrides(definitionOf(overrides).overrides)
  return errors.map(({ code, path }) => `${path.join('.')} ${code}`)
}

describe('the error about a shadowed override', () => {
  it.each([
    [['key: "*a*"', 'key: "a*"']],
    [['key: "a*"', 'key: "a**"']],
    [['key: "*a*b*"', 'key: "a*b"']],
    [['key: "*a*"', 'key: "*a", expires: 2027-01-01T00:00:00Z']],
  ])('appears after a wider override: %j', (overrides) => {
    expect(overridesOf(...overrides)).toEqual(['overrides.1.key override_shadowed'])
  })

  it.each([
    [['key: "a*"', 'key: "*a*"']],
    [['key: "*"', 'key: "a*"']],
    [['key: "a*"', 'key: "*a"']],
    [['key: "*a"', 'key: a']],
    [['key: "*a*", expires: 2027-01-01T00:00:00Z', 'key: "a*"']],
  ])('does not appear otherwise: %j', (overrides) => expect(overridesOf(...overrides)).toEqual([]))

  it('appears only if no key uses the override', async () => {
    const pattern = fc.string({ unit: fc.constantFrom('a', 'b', '*'), minLength: 1, maxLength: 4 })
    const key = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 6 })
    const patterns = fc.uniqueArray(pattern, { minLength: 2, maxLength: 6 })
    await fc.assert(
      fc.property(patterns, fc.array(key, { maxLength: 50 }), (written, keys) => {
        const definition = definitionOf(written.map((one) => `key: "${one}"`))
        const book = new RuleBook(definition)
        const shadowed = findShadowedOverrides(definition.overrides).map(
          ({ path }) => written[Number(path[1])],
        )
        for (const one of keys) {
          const found = book.named('a', one, () => undefined, NOW_MS)?.override?.key
          if (found !== undefined) expect(shadowed).not.toContain(found)
        }
      }),
    )
  })
})
