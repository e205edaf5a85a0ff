import { expect, test } from 'vitest'
import { parseYaml } from '../../../src/base/documents/yaml-document.ts'

const LONG_COMMENT = `# ${'x'.repeat(70_000)}\n`

test.each([
  ['a merged alias', 'a: &x { p: 1 }\nb: { <<: *x }\n', { a: { p: 1 }, b: { p: 1 } }],
  ['a merged mapping', 'b: { <<: { p: 1 } }\n', { b: { p: 1 } }],
])('a file for another program can have %s, whatever its size', (_, text, value) => {
  expect(parseYaml(text, 'foreign')).toMatchObject({ value, errors: [] })
  expect(parseYaml(LONG_COMMENT + text, 'foreign')).toMatchObject({ value, errors: [] })
})

test.each([
  ['a merge key without a mapping', 'a: 1\n<<: 2\n', 2, 'merge key (<<)'],
  ['a merge key with an unknown alias', 'a: 1\n<<: *x\n', 2, 'merge key (<<)'],
  ['an alias in its own value', 'a: &x\n  b: [*x]\n', 2, '"*x" is part of its own value'],
  ['a merge key with its own mapping', 'a: &x\n  <<: *x\n', 2, '"*x" is part of its own value'],
])('%s is an error with its place', (_, text, line, message) => {
  expect(parseYaml(text, 'foreign')).toMatchObject({
    value: undefined,
    errors: [{ line, message: expect.stringContaining(message) }],
  })
})

const CONFIG_MAP = 'apiVersion: v1\nkind: ConfigMap\ndata:\n  config.yaml: |\n    domain: shop\n'

test.each([
  ['as kubectl prints it', CONFIG_MAP],
  ['with other resources, as Helm prints it', `---\n# Source: x\n${CONFIG_MAP}---\n${CONFIG_MAP}`],
  ['in JSON', '{ "apiVersion": "v1", "kind": "ConfigMap", "data": {} }'],
  ['of any size', LONG_COMMENT + CONFIG_MAP],
])('a Kubernetes resource is not the file that it contains: %s', (_, text) => {
  for (const origin of ['own', 'foreign'] as const) {
    const { errors } = parseYaml(text, origin)
    expect(errors.map(({ message }) => message)).toEqual([
      'a Kubernetes resource (ConfigMap): save the text that it has under "data" as a file, and use that',
    ])
  }
})

test.each(['own', 'foreign'] as const)(
  'a repeated property is an error in our files, and a warning in those of others: %s',
  (origin) => {
    const problemsOf = (text: string) => {
      const { errors, warnings = [] } = parseYaml(text, origin)
      return origin === 'own' ? errors : [...errors, ...warnings]
    }
    const text = 'domain: shop\nlist: [1]\nlist: [2]\n'
    const message = 'duplicate property "list": keep one'
    expect(problemsOf(text)).toMatchObject([
      { line: 2, message },
      { line: 3, message },
    ])
    const isRead = { domain: 'shop', list: [2] }
    expect(parseYaml(text, origin).value).toEqual(origin === 'own' ? undefined : isRead)
    const large = `list:\n${'  - a\n'.repeat(20_000)}list:\n  - b\n`
    expect(problemsOf(large)).toMatchObject([{ line: 1 }, { line: 20_002 }])
    expect(parseYaml(large, 'foreign').value).toEqual({ list: ['b'] })
    const merged = parseYaml('a: &x { p: 1 }\nb: { <<: *x, <<: *x }\n', 'foreign')
    expect([merged.errors, merged.warnings]).toEqual([[], []])
  },
)
