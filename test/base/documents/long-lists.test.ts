import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { stringify } from 'yaml'
import { readInParts } from '../../../src/base/documents/long-lists.ts'
import { LARGE_BYTES_MIN, parseYaml } from '../../../src/base/documents/yaml-document.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

// Large files are read in parts. Small ones show that the result is the same.

const word = fc.oneof(
  fc.string({ maxLength: 6 }),
  fc.constantFrom('1.10', 'yes', '~', '__proto__', 'a: b', ' x', '- a', 'a\n\n- b\n', '# c'),
)
const item = fc.oneof(
  word,
  fc.double(),
  fc.array(word, { maxLength: 3 }),
  fc.dictionary(word, fc.oneof(word, fc.array(word, { maxLength: 2 })), { maxKeys: 3 }),
)
const list = fc.array(item, { maxLength: 8 })
const document = fc.dictionary(
  fc.oneof(fc.constantFrom('rules', 'tiers', 'overrides'), word),
  fc.oneof(list, item),
  { minKeys: 1, maxKeys: 5 },
)

function pathsOf(value: unknown, path: readonly string[] = []): (readonly string[])[] {
  if (typeof value !== 'object' || value === null) return [path]
  const items = Object.entries(value)
  return [path, ...items.flatMap(([name, inner]) => pathsOf(inner, [...path, name]))]
}

test('a document in parts has the same values and positions', async () => {
  await fc.assert(
    fc.property(
      document,
      fc.constantFrom(0, 20, 1_000),
      fc.boolean(),
      fc.constantFrom('', '# a comment\n', '---\n'),
      (written, partLengthMin, indentSeq, head) => {
        const text = `${head}${stringify(written, { indentSeq })}`
        const expected = parseYaml(text)
        const parts = readInParts(text, (part) => parseYaml(part), partLengthMin)
        expect(parts.errors).toEqual(expected.errors)
        expect(parts.value, text).toEqual(expected.value)
        for (const path of pathsOf(expected.value)) {
          for (const at of ['key', 'value'] as const) {
            expect(parts.locate(path, at), `${path} in ${text}`).toEqual(expected.locate(path, at))
            expect(parts.textAt(path, at)).toBe(expected.textAt(path, at))
          }
        }
      },
    ),
    { numRuns: sampledRuns(100) },
  )
})

test('a # directly after a colon begins no comment', () => {
  const parts = readInParts('a:#:\n- 1\n', (part) => parseYaml(part), 0)
  expect(parts.value).toEqual({ 'a:#': [1] })
})

test.each([
  ['a bracket that is not closed', '  - [1\n'],
  ['a repeated name', '  - { a: 1, a: 2 }\n'],
  ['an alias', '  - *x\n'],
  ['a second document', '---\nb: 1\n'],
  ['a list that is repeated', 'list:\n  - 1\n'],
])('%s has the same position', (_, mistake) => {
  const text = `a: 1\nlist:\n  - 1 # one\n\n# two\n  - 2\n${mistake}`
  const places = ({ errors }: ReturnType<typeof parseYaml>) =>
    errors.map(({ line, column, code }) => ({ line, column, code }))
  const found = places(readInParts(text, (part) => parseYaml(part), 0))
  expect(found).toEqual(places(parseYaml(text)))
  expect(found).not.toEqual([])
})

test('large JSON is read as YAML is', () => {
  const overrides = Array.from({ length: 3_000 }, (_, index) => ({
    key: `"${index}": \\`,
    x: [{}],
  }))
  const text = JSON.stringify({ version: 1, overrides })
  expect(text.length).toBeGreaterThan(LARGE_BYTES_MIN)
  const document = parseYaml(text)
  expect(document.value).toEqual({ version: 1, overrides })
  const column = text.indexOf('"key":"\\"2999') + 1
  expect(document.locate(['overrides', '2999', 'key'], 'key')).toEqual({ line: 1, column })
  const repeated = text.replace('"version":1', '"version":1,"version":1')
  expect(parseYaml(repeated).errors).toMatchObject([
    { code: 'duplicate_property', column: 2 },
    { code: 'duplicate_property', column: 14 },
  ])
  const deep = text.replace('[{}]', '['.repeat(40) + ']'.repeat(40))
  expect(parseYaml(deep).errors).toMatchObject([{ code: 'nested_too_deep' }])
})
