import { spawnSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { loadRules } from '../../src/rules/loading/load.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { CHART, HELM_MS_MAX, helm, manifestsIn, missingHelm, podVariables } from './chart.ts'

// `helm template … | weir rules check -` must say what a node says about its ConfigMap and its variables.

const withRule = (fields: string, rest = '') =>
  `rules:\n  version: 1\n  rules:\n    - { name: a, ${fields} }\n${rest}`
const withField = (field: string, rest = '') => withRule(`limits: [{ rate: 9/s }], ${field}`, rest)
const withBurst = (burst: string) => withRule(`limits: [{ rate: 9/s, burst: ${burst} }]`)
const withKey = (key: string) =>
  withRule(
    'limits: [{ rate: 9/s }]',
    `  overrides: [{ rule: a, key: ${key}, limits: unlimited }]\n`,
  )
const withTier = (name: string, selected: string) =>
  withRule(
    `tier: "{header.plan}", tier_default: "${selected}"`,
    `  tiers: { ${name}: { limits: [{ rate: 9/s }] } }\n`,
  )
const asText = (rule: string) => `rules: |\n  version: 1\n  rules:\n    - { ${rule} }\n`

/** `expected`: a part of the output for valid rules, or the code of the error. */
const CASES: readonly (readonly [name: string, values: string, expected: string])[] = [
  ['the mode off', withField('mode: off'), ' off'],
  ['the mode no in defaults', withField('cost: 1', '  defaults: { mode: no }\n'), ' off'],
  ['the mode on', withField('mode: on'), '[wrong_type]'],
  ['yes for true', withField('leases: yes'), '9/s'],
  ['the key of Norway', withKey('NO'), '[wrong_type]'],
  ['the key of Norway in quotes', withKey('"NO"'), 'for "NO"'],
  ['a tag for text', withKey('!!str 007'), 'for "007"'],
  ['a time of day', withKey('12:30'), 'for "12:30"'],
  ['a date', withKey('2026-01-01'), 'for "2026-01-01"'],
  ['digits with an underscore', withKey('12_34'), '[wrong_type]'],
  ['a short hexadecimal text', withKey('"0x52"'), 'for "0x52"'],
  [
    'a long hexadecimal text',
    withKey('"0x52908400098527886E0F70300698"'),
    'for "0x52908400098527886E0F70300698"',
  ],
  ['a hash that looks like a huge number', withKey('"12e4567"'), 'for "12e4567"'],
  ['a million', withBurst('1000000'), 'burst 1000000'],
  ['an exponent', withBurst('1e6'), 'burst 1000000'],
  ['underscores', withBurst('1_000'), 'burst 1000'],
  ['an octal number', withBurst('010'), 'burst 8'],
  ['a leading zero', withBurst('019'), 'burst 19'],
  ['a binary number', withBurst('0b11'), 'burst 3'],
  ['a number in quotes', withBurst('"10"'), '[wrong_type]'],
  ['null outside of lists', withField('cost: 1', '  defaults: { mode: null }\n'), '[wrong_type]'],
  ['null', withBurst('null'), '[wrong_type]'],
  ['a tier that loses a zero', withTier('2026.10', '2026.10'), '[tier_unknown]'],
  ['a tier that loses digits', withTier('2026.10011', '2026.1001'), 'tier 2026.1001 '],
  ['a tier that becomes true', withTier('y', 'y'), '[tier_unknown]'],
  ['a repeated property', withBurst('5, burst: 6'), 'burst 6'],
  [
    'an alias',
    withRule('limits: &l [{ rate: 7/s }]', '    - { name: b, limits: *l }\n'),
    'b      7/s',
  ],
  ['a merge key before a property', withRule('limits: [{ <<: { rate: 1/s }, rate: 2/s }]'), '2/s'],
  ['a merge key after a property', withRule('limits: [{ rate: 2/s, <<: { rate: 1/s } }]'), '1/s'],
  ['a list to merge', withRule('limits: [{ <<: [{ rate: 3/s }, { rate: 4/s }] }]'), '3/s'],
  ['CRLF and a byte-order mark', `\ufeff${withBurst('5').replaceAll('\n', '\r\n')}`, 'burst 5'],
  ['text with YAML 1.2', asText('name: no, limits: [{ rate: 9/s, burst: 010 }]'), 'burst 10'],
  ['text with yes', asText('name: a, limits: [{ rate: 9/s }], leases: yes'), '[wrong_type]'],
  [
    'text with an alias',
    asText('name: &a a, key: *a, limits: [{ rate: 9/s }]'),
    '[yaml_unsupported]',
  ],
  [
    'text with a byte-order mark and CR',
    'rules: "\\uFEFFversion: 1\\rrules: [{ name: a, limits: [{ rate: 9/s }] }]"',
    '9/s',
  ],
]

const { folder, write } = temporaryFolder()
const EXAMPLE = `${folder}/example`

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
  const dependencies = [{ name: 'weir', version: '>=0.0.0', alias: 'limiter' }]
  const chart = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }
  write('shop/Chart.yaml', JSON.stringify(chart))
  cpSync(CHART, `${folder}/shop/charts/weir`, { recursive: true, dereference: true })
  cpSync(`${CHART}/../sidecar`, EXAMPLE, { recursive: true })
  cpSync(CHART, `${EXAMPLE}/charts/weir`, { recursive: true, dereference: true })
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

async function check(path: string) {
  const terminal = new RecordedTerminal()
  const exit = await run(['rules', 'check', path], terminal)
  return { exit, printed: terminal.printed, codes: terminal.errors.join('\n').match(/\[\w+\]$/gm) }
}

const CHARTS = {
  "Weir's chart": (values: string) => ({ chart: CHART, path: write('values.yaml', values) }),
  'a chart that depends on it': (values: string) => {
    const nested = `limiter:\n${values.replace('\ufeff', '').replace(/^(?=.)/gm, '  ')}`
    return { chart: `${folder}/shop`, path: write('shop/values.yaml', nested) }
  },
}

describe.each(Object.entries(CHARTS))('values of %s, and their manifest', (_, prepare) => {
  function render(values: string) {
    const { chart, path } = prepare(values)
    const flags = chart === CHART ? ['--values', path] : []
    const { status, stdout, stderr } = helm('template', 'weir', chart, ...flags)
    expect(status, stderr).toBe(0)
    return { manifest: write('manifest.yaml', stdout), objects: manifestsIn(stdout) }
  }

  test.for(CASES)('get the verdict of a node: %s', async ([, values, expected]) => {
    const { manifest, objects } = render(values)
    const configMap = objects.find(({ metadata }) => metadata.name === 'weir-rules')
    const mounted = write('rules.yaml', configMap?.data?.['rules.yaml'] ?? '')
    if (expected.startsWith('[')) await expect(loadRules(mounted)).rejects.toThrow(expected)
    else await loadRules(mounted)
    const verdict = await check(mounted)
    if (!expected.startsWith('[')) expect(verdict.printed.join('\n')).toContain(expected)
    expect(await check(manifest)).toEqual(verdict)
  })

  test.for([
    ['WEIR_KEYS_MAX: 1e6', null],
    ['WEIR_MODE: off', null],
    ['WEIR_WAIT_FOR_SEEDS: no', null],
    ['WEIR_KEYS_MAX: lots', ['[wrong_type]']],
    ['WEIR_WAIT_FOR_SEEDS: "no"', ['[unknown_word]']],
  ] as const)('get the verdict of a node: %s', async ([variable, codes]) => {
    const rules =
      'rules: { version: 1, rules: [{ name: a, limits: [{ rate: 1/s }], on_partition: fair }] }'
    const { manifest, objects } = render(`${rules}\nenv: { ${variable} }\n`)
    const nodes = objects.find(({ kind }) => kind === 'StatefulSet')
    const variables = podVariables(nodes?.spec.template.spec.containers[0].env, '10.0.0.1')
    const start = expect(() => loadConfiguration({ flags: {}, variables }))
    if (codes === null) start.not.toThrow()
    else start.toThrow(codes[0])
    const verdict = { exit: codes === null ? 'ok' : 'configuration', codes }
    expect(await check(manifest)).toMatchObject(verdict)
  })
})

/** Runs the pipe of the manual. */
function checkRendered(chart: string, values: string) {
  const script = `node scripts/helm.mjs template shop "$0" --values "$1" | node dist/bin/main.js rules check -`
  const words = ['-c', script, chart, write('piped.yaml', values)]
  return spawnSync('sh', words, { cwd: repository, encoding: 'utf8' })
}

describe.each([
  ['a cluster', CHART, (values: string) => values],
  ['a DaemonSet', CHART, (values: string) => `{ mode: daemonset, ${values.slice(1)}`],
  [
    'sidecars',
    CHART,
    (values: string) => `{ mode: sidecar, sidecar: { applicationPorts: [] }, ${values.slice(1)}`,
  ],
  ['the example', EXAMPLE, (values: string) => `weir: ${values}`],
])('the pipe from Helm for %s', (_, chart, valuesOf) => {
  const rules = (rate: string) =>
    `rules: { version: 1, rules: [{ name: a, limits: [{ rate: ${rate} }] }] }`

  test.for([
    [`{ ${rules('7/m')} }`, 0, /a +7\/m/],
    [`{ ${rules('7/mins')} }`, 3, /configmap\/shop-weir-rules rules\[0\].*\[rate_malformed\]/],
    ['{ env: { WEIR_KEYS_MAX: lots } }', 3, /WEIR_KEYS_MAX: "lots"/],
    ['{ env: { WEIR_KEY_MAX: 5 } }', 3, /did you mean WEIR_KEYS_MAX/],
    ['{ replcias: 3 }', 3, /replcias.*stdin is empty/s],
  ] as const)('with %s ends with %i', ([values, status, output]) => {
    const result = checkRendered(chart, valuesOf(values))
    expect(result.stdout + result.stderr).toMatch(output)
    expect(result.status).toBe(status)
  })
})

describe.each([
  ["Weir's chart", CHART, ''],
  ['the example', EXAMPLE, 'weir.'],
])('%s', (_, chart, prefix) => {
  const withValues = (rules: unknown) => {
    const values = prefix === '' ? { rules } : { weir: { rules } }
    return ['--values', write('given.yaml', stringify(values))]
  }
  const WAYS = {
    values: withValues,
    'text in values': (rules: unknown) => withValues(stringify(rules)),
    '--set-json': (rules: unknown) => ['--set-json', `${prefix}rules=${JSON.stringify(rules)}`],
    '--set-file': (rules: unknown) => withFile(stringify(rules)),
  }
  const withFile = (text: string) => ['--set-file', `${prefix}rules=${write('given.yaml', text)}`]

  function mountedRules(flags: readonly string[]): unknown {
    const { status, stdout, stderr } = helm('template', 'weir', chart, ...flags)
    if (status !== 0) throw new Error(stderr)
    expect(stderr).not.toMatch(/warning/i)
    const configMap = manifestsIn(stdout).find(({ metadata }) => metadata.name === 'weir-rules')
    return parse(configMap?.data?.['rules.yaml'] ?? '')
  }

  const login = { name: 'login', limits: [{ rate: '5/h' }] }
  const overrideOf = (key: string) => ({ rule: 'login', key, limits: 'unlimited' })
  const GIVEN = [
    { version: 1, rules: [login] },
    { version: 1, defaults: { mode: 'shadow' }, rules: [login] },
    { version: 1, rules: [login], overrides: [overrideOf(`0x${'52'.repeat(20)}`)] },
    { version: 1, rules: [login], overrides: [overrideOf('12e4567'), overrideOf('<a&b>')] },
    { version: 1, rulse: [login] },
    { rules: [login] },
  ]

  test.for(Object.entries(WAYS))('gives the nodes exactly the rules of %s', ([, flagsFor]) => {
    for (const rules of GIVEN) expect(mountedRules(flagsFor(rules))).toEqual(rules)
  })

  test('keeps the order of descriptors in text, and refuses values that Helm sorts', () => {
    const match = { domain: 'gateway', descriptor: { user: '*', path: '*' } }
    const rules = { version: 1, rules: [{ ...login, key: '{rule}', match }] }
    expect(JSON.stringify(mountedRules(WAYS['--set-file'](rules)))).toBe(JSON.stringify(rules))
    expect(() => mountedRules(withValues(rules))).toThrow(
      /descriptors of the rule login.*--set-file/,
    )
  })

  test('does not replace an empty file by its own rules', () => {
    expect(() => mountedRules(withFile(''))).toThrow('rules: the text is empty')
  })

  test('has its own rules if it gets none', () => {
    const names = prefix === '' ? ['demo', 'login'] : ['per-user']
    expect(mountedRules([])).toMatchObject({ version: 1, rules: names.map((name) => ({ name })) })
  })
})
