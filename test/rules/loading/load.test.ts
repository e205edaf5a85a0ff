import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import {
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { YAML_BYTES_MAX, YAML_NESTING_MAX } from '../../../src/base/documents/yaml-document.ts'
import { DEMO_RULES } from '../../../src/rules/demo-rules.ts'
import {
  loadRules,
  loadTextOrFile,
  parseRules,
  parseRulesValue,
} from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'

function problemsOf(text: string): string[] {
  try {
    parseRules(text, 'rules.yaml')
  } catch (error) {
    if (error instanceof RulesError) return error.message.split('\n')
    throw error
  }
  return []
}

function oneRule(limits: string): string {
  return `version: 1\nrules:\n  - name: a\n    limits: ${limits}\n`
}

test('customer numbers without quotes are one error, beside which others are visible', () => {
  const override = (key: string, rule = 'a') =>
    `  - { rule: ${rule}, key: ${key}, limits: [{ rate: 1/s }] }\n`
  const numbers = Array.from({ length: 200 }, (_, number) => override(`00${number}`)).join('')
  const text = `${oneRule('[{ rate: 1/s }]')}overrides:\n${numbers}${override('"7"', 'b')}`
  expect(problemsOf(text)).toEqual([
    expect.stringMatching(
      /^rules.yaml:6:21 key must be text.*, not 000 \(quote it: "000"\); 199 more overrides have numbers as keys: quote all of them \[wrong_type\]$/,
    ),
    expect.stringContaining('rule "b" is not defined'),
  ])
  expect(problemsOf(text.replaceAll(/key: (\d+)/g, 'key: "$1"'))).toHaveLength(1)
})

describe('a rules file', () => {
  it('gives rules in whole numbers, with the count as the default burst', () => {
    const text = oneRule('[{ rate: 5000/10s, burst: 20 }, { rate: 7/m }, { rate: 100000/d }]')
    expect(parseRules(text, 'rules.yaml').coreRules).toEqual([
      {
        name: 'a',
        limits: [
          { rate: { count: 5000, periodMs: 10_000 }, burst: 20 },
          { rate: { count: 7, periodMs: 60_000 }, burst: 7 },
          { rate: { count: 100_000, periodMs: 86_400_000 }, burst: 100_000 },
        ],
      },
    ])
  })

  it('can have a byte order mark, CRLF, JSON and comments', () => {
    expect(parseRules(`\uFEFF# limits\r\n${oneRule('[{rate: 1/s}]')}`, 'f').coreRules).toHaveLength(
      1,
    )
    const json = '{"version": 1, "rules": [{"name": "a", "limits": [{"rate": "1/s"}]}]}'
    expect(parseRules(json, 'f').coreRules).toHaveLength(1)
  })

  it.each([
    ['```yaml\nversion: 1\n```\n', 'f:1:1 a code fence'],
    ['version: 1\nrules:\n  - name: a\n\tlimits: x\n', 'f:4:1 a tab in the indentation'],
    ['version:\u00a01\nrules: []\n', 'f:1:9 a special space'],
  ])('has an error with the cause: %j', (text, message) => {
    expect(() => parseRules(text, 'f')).toThrow(message)
  })

  it('has one error for one tab', () => {
    const text = 'version: 1\nrules:\n  - name: a\n\tlimits: x\n'
    expect(() => parseRules(text, 'f')).toThrow(/^f:4:1 a tab in the indentation: use spaces.*$/)
  })

  it.each(['utf-16le', 'utf-16be'])('can be in %s', async (encoding) => {
    const bytes = Buffer.from(`\uFEFF${oneRule('[{ rate: 1/s }]')}`, 'utf16le')
    const path = folderOfTest().write(
      'rules.yaml',
      encoding === 'utf-16le' ? bytes : bytes.swap16(),
    )
    expect((await loadRules(path)).coreRules).toHaveLength(1)
  })

  it('of weir dev is valid', () => {
    expect(parseRules(DEMO_RULES, 'demo').definitions.map((rule) => rule.name)).toEqual([
      'demo',
      'login',
      'plans',
    ])
  })
})

/** Errors beside those in test/base/documents/diagnostics.test.ts, which has one for each code. */
const errors: readonly [what: string, text: string, message: string][] = [
  [
    'an unknown property without a similar one',
    oneRule('[{ rate: 1/s, colour: red }]'),
    'rules.yaml:4:27 unknown property "colour" (known: rate, burst, algorithm',
  ],
  [
    'a missing property',
    'version: 1\nrules:\n  - name: a\n',
    'rules.yaml:3:5 missing property "limits", such as {"limits":[{"rate":"100/s"}]}',
  ],
  [
    'a number instead of a name',
    'version: 1\nrules:\n  - name: 123\n    limits: [{ rate: 1/s }]\n',
    '(quote it: "123")',
  ],
  [
    'an upper-case name',
    'version: 1\nrules:\n  - name: Login\n    limits: [{ rate: 1/s }]\n',
    'rules.yaml:3:11 name must be lower-case letters',
  ],
  [
    'a long name',
    `version: 1\nrules:\n  - name: ${'a'.repeat(RULE_NAME_BYTES_MAX + 1)}\n    limits: [{ rate: 1/s }]\n`,
    `at most ${RULE_NAME_BYTES_MAX}`,
  ],
  ['no rules', 'version: 1\nrules: []\n', 'rules.yaml:2:8 rules must be a list of 1 to 256 rules'],
  ['a rate without a unit', oneRule('[{ rate: 100 }]'), 'rate must be a rate such as 100/s'],
  ['a rate with spaces', oneRule('[{ rate: 5 / s }]'), 'is not valid: write 5/s'],
  ['a fraction', oneRule('[{ rate: 1.5/s }]'), 'write 3/2s'],
  ['a rate below zero', oneRule('[{ rate: -1/s }]'), 'is not valid'],
  ['an empty period', oneRule('[{ rate: 5/0s }]'), 'it must be at least 1ms'],
  ['an infinite burst', oneRule('[{ rate: 5/s, burst: 1e999 }]'), 'not 1e999'],
  [
    'a bucket that is too large',
    oneRule('[{ rate: 4000000000/d, burst: 4000000000 }]'),
    'burst 4000000000 times the period of 86400000 ms is above',
  ],
  [
    'an empty file',
    '',
    'rules.yaml:1:1 the rules must be a mapping with version and rules, not empty',
  ],
  ['a prototype', '__proto__: {}\nversion: 1\nrules: []\n', 'unknown property "__proto__"'],
  [
    'a limit of the wrong type',
    oneRule('[5]'),
    'item 0 of limits must be a mapping with rate and burst',
  ],
]

describe('an error in a rules file has a place, a message and a fix', () => {
  it.each(errors)('%s', (_, text, message) => {
    expect(problemsOf(text).join('\n')).toContain(message)
  })

  it('and appears with all others in the order of the file', () => {
    const text = [
      'version: 1',
      'rules:',
      '  - name: Bad Name',
      '    limits: [{ rate: 5/fortnight }]',
      '  - name: b',
      '    limits: [{ rate: 1/s, brust: 3 }]',
      '  - name: b',
      '    limits: []',
    ].join('\n')
    expect(problemsOf(text).map((line) => line.split(' ', 1)[0])).toEqual([
      'rules.yaml:3:11',
      'rules.yaml:4:22',
      'rules.yaml:6:27',
      'rules.yaml:7:11',
      'rules.yaml:8:13',
    ])
  })
})

describe('a very large rules file', () => {
  const limits = (count: number) => `[${'{ rate: 1/s }, '.repeat(count)}]`
  const rules = (count: number) => {
    const items = Array.from(
      { length: count },
      (_, i) => `  - { name: r${i}, limits: [{ rate: 1/s }] }`,
    )
    return `version: 1\nrules:\n${items.join('\n')}\n`
  }

  it('is valid up to the limits of a message', () => {
    expect(problemsOf(oneRule(limits(RULE_LIMITS_MAX)))).toEqual([])
    expect(problemsOf(rules(RULES_MAX))).toEqual([])
  })

  it('is rejected above these limits', () => {
    expect(problemsOf(oneRule(limits(RULE_LIMITS_MAX + 1)))[0]).toContain('a list of 1 to 8 limits')
    expect(problemsOf(rules(RULES_MAX + 1))[0]).toContain('a list of 1 to 256 rules')
  })

  it('is rejected without parsing if it is too long', () => {
    expect(problemsOf('#'.repeat(YAML_BYTES_MAX + 1))).toEqual([
      `rules.yaml:1:1 has ${YAML_BYTES_MAX + 1} bytes, and at most ${YAML_BYTES_MAX} are allowed: shorten it [file_too_large]`,
    ])
  })

  it.each(['[', '{a: ', '- ', '? ', '- ['])(
    'is rejected if it is nested too deep: %s',
    (opening) => {
      const text = opening.repeat(20_000)
      expect(problemsOf(text)[0]).toContain(`nested deeper than ${YAML_NESTING_MAX} levels`)
    },
  )

  it('is rejected with thousands of nested aliases', () => {
    const bomb = ['a: &a [x, x]', ...Array.from({ length: 20 }, () => 'b: &a [*a, *a, *a]')].join(
      '\n',
    )
    expect(problemsOf(bomb).join('\n')).toContain('alias "*a" is not supported')
  })
})

describe('a rules file on disk', () => {
  const { folder, write } = temporaryFolder()

  it('is loaded', async () => {
    const path = write('rules.yaml', DEMO_RULES)
    expect((await loadRules(path)).coreRules).toHaveLength(3)
  })

  it('can have a line break in its path', async () => {
    const path = write('two\nlines.yaml', DEMO_RULES)
    const book = await loadTextOrFile(path, { nowMs: 0, onWarning: () => undefined })
    expect(book.coreRules).toHaveLength(3)
  })

  it('is rejected with its path if it is missing, a folder, too long, or not UTF-8', async () => {
    const missing = join(folder, 'missing.yaml')
    const long = join(folder, 'long.yaml')
    const bytes = join(folder, 'bytes.yaml')
    await writeFile(long, '#'.repeat(YAML_BYTES_MAX + 1))
    await writeFile(bytes, Buffer.from([0x76, 0xff, 0xfe]))
    for (const path of [missing, folder]) {
      await expect(loadRules(path)).rejects.toThrow(RulesError)
      await expect(loadRules(path)).rejects.toThrow(`${path} cannot be read: `)
    }
    await expect(loadRules(bytes)).rejects.toThrow(`${bytes}:1:2 has bytes that are not UTF-8: `)
    await expect(loadRules(long)).rejects.toThrow(`${long}:1:1 has ${YAML_BYTES_MAX + 1} bytes`)
  })
})

describe('rules from a program', () => {
  const limits = [{ rate: { count: 7, periodMs: 60_000 }, burst: 3 }]

  it('can be a list of rules', () => {
    const rules = [{ name: 'a', limits }]
    expect(parseRulesValue(rules).coreRules).toEqual(rules)
  })

  it('can have the structure of a file', () => {
    const value = { version: 1, rules: [{ name: 'a', limits: [{ rate: '7/m', burst: 3 }] }] }
    expect(parseRulesValue(value).coreRules).toEqual([{ name: 'a', limits }])
  })

  it('are rejected with the path of each error', () => {
    const value = [
      { name: 'a', limits: [{ rate: { count: -1, periodMs: 1000 } }, { rate: 'often' }] },
      { name: 'b', limits: [{ rate: { count: 1, periodms: 5 } }], extra: 1 },
    ]
    expect(() => parseRulesValue(value)).toThrow(RulesError)
    expect(() => parseRulesValue(value)).toThrow(
      /^rules\[0\]\.limits\[0\]\.rate\.count count must be/m,
    )
    expect(() => parseRulesValue(value)).toThrow(
      /^rules\[0\]\.limits\[1\]\.rate rate "often" has no period/m,
    )
    expect(() => parseRulesValue(value)).toThrow(
      /^rules\[1\]\.limits\[0\]\.rate\.periodms unknown property "periodms" \(did you mean "periodMs"\?\)/m,
    )
    expect(() => parseRulesValue(value)).toThrow(/^rules\[1\]\.extra unknown property/m)
  })

  it.each([null, undefined, 5, 'rules.yaml', () => 1, { rules: 'x' }])('cannot be %s', (value) => {
    expect(() => parseRulesValue(value)).toThrow(RulesError)
  })
})
