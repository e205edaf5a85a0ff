import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { stringify } from 'yaml'
import { parseLargeJson } from '../../../src/base/documents/large-json.ts'
import { parseLargeYaml } from '../../../src/base/documents/large-yaml.ts'
import { parseYaml, YAML_NESTING_MAX } from '../../../src/base/documents/yaml-document.ts'
import type { YamlDocument } from '../../../src/base/documents/yaml-value.ts'
import { anyCodePoint } from '../../support/any-code-point.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

// Large files are read by another parser. Small ones show that both give the same.

/** Characters that only the parser for small files accepts. */
const UNPRINTABLE = /[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u

const word = fc.oneof(
  fc.string({ maxLength: 6 }),
  fc.string({ unit: anyCodePoint, maxLength: 4 }),
  fc.constantFrom('1.10', '0o17', '1_000', 'yes', '~', '2026-12-31', '__proto__', 'a: b', ' x'),
)
const { value } = fc.letrec((tie) => ({
  value: fc.oneof({ maxDepth: 4 }, word, fc.double(), fc.boolean(), tie('list'), tie('map')),
  list: fc.array(tie('value'), { maxLength: 4 }),
  map: fc.dictionary(word, tie('value'), { maxKeys: 4 }),
}))

function pathsOf(item: unknown, path: readonly string[] = []): (readonly string[])[] {
  if (typeof item !== 'object' || item === null) return [path]
  return [path, ...Object.entries(item).flatMap(([name, inner]) => pathsOf(inner, [...path, name]))]
}

function expectSame(large: YamlDocument | undefined, text: string): void {
  const expected = parseYaml(text)
  expect(large?.value).toEqual(expected.value)
  for (const path of pathsOf(expected.value)) {
    for (const at of ['key', 'value'] as const) {
      expect(large?.locate(path, at), `${path} in ${text}`).toEqual(expected.locate(path, at))
      expect(large?.textAt(path, at)).toBe(expected.textAt(path, at))
    }
  }
}

test('a document has the same values and positions', async () => {
  await fc.assert(
    fc.property(fc.dictionary(word, value, { minKeys: 1 }), fc.boolean(), (written, isFlow) => {
      const text = stringify(written, {
        collectionStyle: isFlow ? 'flow' : 'block',
        blockQuote: false,
      })
      fc.pre(!UNPRINTABLE.test(text))
      expectSame(parseLargeYaml(text, YAML_NESTING_MAX), text)
    }),
    { numRuns: sampledRuns(1_000) },
  )
})

test('JSON has the same values and positions as in YAML', async () => {
  await fc.assert(
    fc.property(fc.dictionary(word, value), fc.constantFrom(0, 2), (written, indent) => {
      const text = JSON.stringify(written, undefined, indent)
      fc.pre(!UNPRINTABLE.test(text))
      expectSame(parseLargeJson(text, YAML_NESTING_MAX), text)
    }),
    { numRuns: sampledRuns(1_000) },
  )
})

test('a value as people write it is the same', () => {
  const text = `a: 0o14\nb: 1_000\nc: 0x1F\nd: .5\ne: +12\nf: 1e3\ng: ~\nh: Null\ni: yes # c\nj: 012
k: .inf\nl: -0\nm: 2026-12-31T00:00:00Z\nn: |\n  text\n  more\no: >-\n  a\n  b\n1.10: x\np:\n`
  expect(parseLargeYaml(text, YAML_NESTING_MAX)?.value).toEqual(parseYaml(text).value)
})

test.each([
  ['an alias', 'a: &x 1\nb: *x\n'],
  ['a tag', 'a: !!str 1\n'],
  ['a directive', '%YAML 1.2\n---\na: 1\n'],
  ['a repeated name', 'a: 1\na: 2\n'],
  ['two documents', 'a: 1\n---\nb: 1\n'],
  ['a mistake', 'a: [1\n'],
  ['many levels', `a: ${'['.repeat(40)}${']'.repeat(40)}\n`],
  ['nothing', '# only a comment\n'],
])('a document with %s is left to the parser with better messages', (_, text) => {
  expect(parseLargeYaml(text, YAML_NESTING_MAX)).toBeUndefined()
})
