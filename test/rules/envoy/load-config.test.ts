import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { renderError } from '../../../src/base/documents/diagnostic.ts'
import { loadConfig } from '../../../src/rules/envoy/load-config.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

let folder: string
let write: (name: string, text: string | Uint8Array) => string
beforeEach(() => {
  const created = folderOfTest()
  folder = created.folder
  write = created.write
})

/** Returns the warnings, or the errors with their places. */
async function messages(path = folder, mergesDomains = false): Promise<string[]> {
  const warnings: string[] = []
  try {
    await loadConfig(
      path,
      { mergesDomains },
      { nowMs: 0, onWarning: (warning) => warnings.push(renderError(warning)) },
    )
    return warnings.map((text) => text.replace(`${folder}/`, ''))
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    return error.message.replaceAll(`${folder}/`, '').split('\n')
  }
}

async function domainsOf(path = folder): Promise<string[]> {
  const { domains } = await loadConfig(path, { mergesDomains: false })
  return [...domains.levels.keys()]
}

const domain = (name: string) => `domain: ${name}\ndescriptors: [{ key: k }]\n`
const LIMIT = 'rate_limit: { unit: hour, requests_per_unit: 5 }'

describe('the files of a configuration', () => {
  it('are all files of a folder, also in other folders', async () => {
    write('b.yaml', domain('b'))
    write('a.yml', domain('a'))
    write('more/c.yaml', domain('c'))
    write('more/d', domain('d'))
    write('more/e.json', '{ "descriptors": [],\n  "domain": "e" }')
    expect(await domainsOf()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  it('are reported if they have errors, whatever their names are', async () => {
    write('shop', 'domain: shop\ndescriptors: [\n')
    expect(await messages()).toEqual([expect.stringMatching(/^shop:.*\[yaml_syntax\]$/)])
  })

  it('do not include notes and the copies of editors', async () => {
    write('a.yaml', domain('a'))
    write('NOTES', 'limits: [')
    write('README.md', domain('example'))
    for (const name of ['a.yaml~', 'a.yaml.bak', '.a.yaml.swp', '.#a.yaml', '#a.yaml#', 'b.orig']) {
      write(name, domain('a'))
    }
    expect([await domainsOf(), await messages()]).toEqual([['a'], []])
  })

  it('must not have an ending after .yaml, because it is unclear whether they apply', async () => {
    write('a.yaml', domain('a'))
    write('b.yaml.txt', domain('b'))
    await expect(domainsOf()).rejects.toThrow()
    expect(await messages()).toEqual([
      expect.stringMatching(/^b\.yaml\.txt.* rename it to "b\.yaml".*\[file_skipped\]$/),
    ])
  })

  it.each([false, true])(
    'must not repeat limits in another format, with merged domains: %s',
    async (mergesDomains) => {
      write('limits.json', '{ "domain": "a", "descriptors": [{ "key": "k" }, { "key": "j" }] }')
      write('limits.yaml', domain('a'))
      expect(await messages(folder, mergesDomains)).toEqual([
        expect.stringMatching(/^limits\.yaml.* "a" is already in .*\[descriptor_repeated\]$/),
      ])
      await expect(loadConfig(folder, { mergesDomains })).rejects.toThrow('[descriptor_repeated]')
    },
  )

  it.each(['utf8', 'utf16le'] as const)(
    'can lack an ending, in %s with a mark',
    async (encoding) => {
      write('limits', Buffer.from(`\ufeff${domain('a')}`, encoding))
      expect(await domainsOf()).toEqual(['a'])
    },
  )

  it('can add descriptors in another format to a merged domain', async () => {
    write('limits.json', '{ "domain": "a", "descriptors": [{ "key": "j" }] }')
    write('limits.yaml', domain('a'))
    expect(await messages(folder, true)).toEqual([])
  })

  it('are read once from the links of a ConfigMap', async () => {
    write('..2026_12_20/a.yaml', domain('a'))
    symlinkSync('..2026_12_20', join(folder, '..data'))
    symlinkSync('..data/a.yaml', join(folder, 'a.yaml'))
    expect(await domainsOf()).toEqual(['a'])
  })

  it('can be a single one', async () => {
    write('limits.conf', domain('a'))
    expect(await domainsOf(join(folder, 'limits.conf'))).toEqual(['a'])
  })

  it('must have a name that says what they are', async () => {
    expect(await messages()).toEqual([])
    write('limits.yaml.bak', domain('a'))
    expect(await messages()).toEqual([
      expect.stringContaining(
        ' has no file with limits: "limits.yaml.bak" needs a name such as limits.yaml, and a line such as "domain: shop" [',
      ),
    ])
  })

  it('can be a thousand at most', async () => {
    for (let index = 0; index <= 1_000; index++) write(`${index}.yaml`, '')
    expect(await messages()).toEqual([expect.stringContaining('has more than 1000 files')])
  })

  it('must exist', async () => {
    expect(await messages(join(folder, 'missing'))).toEqual([
      expect.stringMatching(
        /^missing cannot be read: ENOENT.*: check the path \[file_unreadable\]$/,
      ),
    ])
  })
})

describe('a configuration', () => {
  it('can have a name', async () => {
    write('a.yaml', 'name: default/gateway\ndomain: a\ndescriptors: [{ key: k }]\n')
    expect(await messages()).toEqual([])
  })

  it('can have the words and numbers of YAML 1.1, and an empty end', async () => {
    const limit = 'rate_limit: { unit: Hour, requests_per_unit: 1_000 }'
    write('a.yaml', `---\ndomain: 7\ndescriptors: [{ key: on, shadow_mode: yes, ${limit} }]\n---\n`)
    const { shape } = await loadConfig(folder, { mergesDomains: false })
    expect(shape.rules).toMatchObject([
      { name: '7.on.hour', mode: 'shadow', limits: [{ rate: '1000/h' }] },
    ])
  })
})

describe('an error in a configuration', () => {
  it('is reported with all others, each with its file and line', async () => {
    write('a.yaml', `domain: a\ndescriptors:\n  - key: k\n    ratelimit: {}\n  - value: v\n`)
    write('b.yaml', `domain: b\ndescriptors:\n  - { key: k, rate_limit: { unit: minutes } }\n`)
    write('c.yaml', 'domain: c\n\tdescriptors: []\n')
    expect((await messages()).slice(0, 5)).toEqual([
      'a.yaml:4:5 unknown property "ratelimit" (did you mean "rate_limit"?) [unknown_property]',
      'a.yaml:5:5 missing property "key", such as {"key":"remote_address"} [missing_property]',
      'b.yaml:3:27 missing property "requests_per_unit": add it, or write unlimited: true [missing_property]',
      'b.yaml:3:35 unit must be one of second, minute, hour, day, week, month, year, not "minutes" (did you mean "minute"?) [unknown_word]',
      expect.stringContaining('c.yaml:2:1 a tab in the indentation: use spaces'),
    ])
  })

  it.each([
    ['{ key: k, value: 1.5 }', 'value must be text, not 1.5 (quote it: "1.5") [wrong_type]'],
    [`{ key: k, unit: hour, ${LIMIT} }`, 'unknown property "unit"'],
    [
      '{ key: k, rate_limit: { unit: hour, requests_per_unit: 5, shadow_mode: true } }',
      'property "shadow_mode" has no effect here: move it into a descriptor, beside "key"',
    ],
    [
      '{ key: k, rate_limit: { unit: hour, requests_per_unit: 5, unit_multiplier: 2 } }',
      'unknown property "unit_multiplier"',
    ],
    [
      '{ key: k, rate_limit: { unlimited: true, unit: hour } }',
      'unit has no meaning with unlimited',
    ],
    [
      `{ key: k, value: v, share_threshold: true, ${LIMIT} }`,
      'share_threshold needs a value with a *: add the *, or remove it',
    ],
    [`{ key: k }, { key: k, ${LIMIT} }`, 'descriptor "k" is already descriptors[0]: keep one'],
  ])('%s', async (descriptor, message) => {
    write('a.yaml', `domain: a\ndescriptors: [${descriptor}]\n`)
    const [first, ...others] = await messages()
    expect(first).toContain(message)
    expect(others).toEqual([])
  })

  it('is a domain in two files, unless they are merged', async () => {
    write('a.yaml', `domain: a\ndescriptors: [{ key: a, ${LIMIT} }]\n`)
    write('b.yaml', `domain: a\ndescriptors: [{ key: b, ${LIMIT} }]\n`)
    expect(await messages()).toEqual([
      `b.yaml:1:9 domain "a" is already in a.yaml: put its descriptors into one file, or set MERGE_DOMAIN_CONFIG=true [descriptor_repeated]`,
    ])
    expect(await messages(folder, true)).toEqual([])
  })
})

describe('a message about a configuration', () => {
  it('names typographic quotes and invisible characters, except in metadata', async () => {
    const inner = `[{ key: a\u200bb, value: »pro«, ${LIMIT} }]`
    const lines = ['key: ‘plan’', 'value: “free"', 'metadata: { a: “b” }', `descriptors: ${inner}`]
    write('a.yaml', `domain: shop\ndescriptors:\n  - ${lines.join('\n    ')}\n`)
    expect(await messages()).toEqual([
      'a.yaml:3:10 key "‘plan’" has typographic quotes: write "plan" [odd_character]',
      expect.stringMatching(/^a.yaml:4:12 .* typographic quotes: write "free"/),
      expect.stringMatching(/^a.yaml:6:26 .* invisible character \(U\+200B\)/),
      expect.stringMatching(/^a.yaml:6:38 .* typographic quotes: write "pro"/),
    ])
  })

  it('names values that never match', async () => {
    const values = ['/api/*', '/api/admin/*', '/v1/*/items', '/v1/a/*/items', '/v1/*']
    const descriptors = values.map((value) => `{ key: path, value: ${value}, ${LIMIT} }`)
    write('a.yaml', `domain: a\ndescriptors:\n  - ${descriptors.join('\n  - ')}\n`)
    expect(await messages()).toEqual([
      'a.yaml:4:25 warning: "/api/admin/*" never matches, because "/api/*" above it comes first: move it up [descriptor_shadowed]',
      'a.yaml:6:25 warning: "/v1/a/*/items" never matches, because "/v1/*/items" above it comes first: move it up [descriptor_shadowed]',
    ])
  })
})
