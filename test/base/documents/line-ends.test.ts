import { describe, expect, test } from 'vitest'
import { LARGE_BYTES_MIN, parseYaml } from '../../../src/base/documents/yaml-document.ts'
import { readYamlFile } from '../../../src/base/documents/yaml-file.ts'
import { readRules } from '../../../src/rules/loading/load.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()

const item = (name: string) => `  - name: ${name}\n    text: |\n      ${'x'.repeat(999)}\n      y\n`
const SMALL = `# A comment\nitems:\n${item('a')}${item('b')}last: 1\n`
const LARGE = SMALL.replace(item('a'), item('a').repeat(LARGE_BYTES_MIN / 500))

const FILES = {
  'a small file': SMALL,
  'a large file': LARGE,
  'a large file of JSON': JSON.stringify(parseYaml(LARGE).value, null, 2),
  'a small file with an error': `${SMALL}last: 2\n`,
  'a large file with an error': LARGE.replace('name: b', 'name: [b'),
}

function read(text: string, origin: 'own' | 'foreign') {
  const { value, errors, locate } = parseYaml(text, origin)
  return {
    value,
    errors,
    places: [locate(['items', '1', 'name'], 'value'), locate(['last'], 'key')],
  }
}

describe.for([
  ['CR', (text: string) => text.replaceAll('\n', '\r')],
  ['CR in some lines', (text: string) => text.replace(/\n(?! )/g, '\r')],
] as const)('with the line end %s', ([, convert]) => {
  test.for(Object.entries(FILES))('%s has the same values, errors and places', ([, text]) => {
    for (const origin of ['own', 'foreign'] as const)
      expect(read(convert(text), origin)).toEqual(read(text, origin))
  })

  test('the error about an encoding names the line', async () => {
    const path = write('latin.yaml', Buffer.from(convert('a: 1\nb: ü\nc: 3\n'), 'latin1'))
    expect((await readYamlFile(path)).errors).toMatchObject([
      { line: 2, column: 4, message: expect.stringContaining('not UTF-8') },
    ])
  })

  test('the rules of a program are a text, not a path', async () => {
    const { definition } = await readRules(
      convert('version: 1\nrules: [{ name: a, limits: unlimited }]'),
    )
    expect(definition.rules).toHaveLength(1)
  })
})
