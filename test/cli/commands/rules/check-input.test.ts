import { readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import { YAML_BYTES_MAX } from '../../../../src/base/documents/yaml-document.ts'
import { NODE_RULES_PATH } from '../../../../src/cli/commands/rules/check-input.ts'
import { run } from '../../../../src/cli/program.ts'
import { loadRules } from '../../../../src/rules/loading/load.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

const { folder, write } = temporaryFolder()

async function weir(...words: string[]) {
  const terminal = new RecordedTerminal()
  const exit = await run(words, terminal)
  const [printed, errors] = [terminal.printed, terminal.errors].map((lines) =>
    lines.join('\n').replaceAll(`${folder}/`, ''),
  )
  return { exit, printed, errors }
}

const check = (content: string | Uint8Array, ...flags: string[]) =>
  weir('rules', 'check', write('in.yaml', content), ...flags)

function pipeIn(text: string): void {
  const stream = Readable.from([Buffer.from(text)]) as typeof process.stdin
  const spy = vi.spyOn(process, 'stdin', 'get').mockReturnValue(stream)
  onTestFinished(() => spy.mockRestore())
}

const RULES = `version: 1
rules:
  - name: per-user
    key: "größe😀-{ip/32,64}"

    limits: [{ rate: 100/m }]
`
const withTypo = (text: string) => text.replaceAll('100/m', '100/mins')
const under = (key: string, text: string) => `${key}\n${text.replace(/^(?=.)/gm, '  ')}`
const configMap = (data: string, name = 'weir') =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: limits, labels: { app.kubernetes.io/name: ${name} } }\n${under('data:', data)}`
const application = (helm: string) =>
  `apiVersion: argoproj.io/v1alpha1\nkind: Application\n${under('spec:', under('source:', under('helm:', helm)))}`

const VALUES = `mode: sidecar\n${under('rules:', RULES)}`
const BLOCK = configMap(under('rules.yaml: |2 # a comment', RULES))
const HOOK = configMap(`rules.yaml: ${JSON.stringify(RULES).replace('ö', '\\u00f6')}\n`)
const OTHERS = `---
# Source: shop/templates/empty.yaml
---
apiVersion: networking.k8s.io/v1
kind: Ingress
spec: { rules: [{ host: shop.example }] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
rules:
  - verbs: [get]
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
spec: { groups: [{ name: weir, rules: [{ record: "job:rate:5m" }] }] }
---
${configMap(under('rules.yaml: |', 'groups:\n  - rules:\n      - record: job:rate:5m\n'), 'prometheus')}---
`
const quoted = (defaultStringType: 'QUOTE_DOUBLE' | 'QUOTE_SINGLE' | 'BLOCK_FOLDED') =>
  configMap(stringify({ 'rules.yaml': RULES }, { defaultStringType, lineWidth: 30 }))

const FILES: Readonly<Record<string, string>> = {
  'a manifest': `${OTHERS}${BLOCK}${OTHERS}`,
  'a manifest with the hook': `${BLOCK}---\n${HOOK}`,
  'the hook alone': HOOK,
  'a ConfigMap without the label': configMap(under('rules.yaml: |', RULES), 'shop'),
  'a ConfigMap with folded double quotes': quoted('QUOTE_DOUBLE'),
  'a ConfigMap with single quotes': quoted('QUOTE_SINGLE'),
  'a ConfigMap with a folded block': quoted('BLOCK_FOLDED'),
  'a list of kubectl': `apiVersion: v1\nkind: List\nitems:\n${under('-', BLOCK)}`,
  'a list of kubectl in JSON': JSON.stringify(
    { apiVersion: 'v1', kind: 'List', items: [parse(BLOCK)] },
    null,
    4,
  ),
}

describe.each(Object.entries(FILES))('weir rules check with %s', (_, text) => {
  it('prints what it prints for the rules file', async () => {
    const { exit, printed } = await check(text)
    expect({ exit, printed }).toEqual({ exit: 'ok', printed: (await check(RULES)).printed })
  })

  it('reports an error once, with its resource and path', async () => {
    const { exit, errors } = await check(withTypo(text))
    expect(exit).toBe('configuration')
    expect(errors?.split('\n')).toEqual([
      'weir: the rules are not valid',
      expect.stringMatching(
        /^configmap\/limits rules\[0\]\.limits\[0\]\.rate .*100\/mins.*\[rate_malformed\]$/,
      ),
    ])
  })
})

describe('weir rules check', () => {
  it('shows warnings at their place, and --strict refuses them', async () => {
    const rules = `${RULES}tiers: { gold: { limits: [{ rate: 1/s }] } }\n`
    const { exit, errors } = await check(configMap(under('rules.yaml: |', rules)), '--strict')
    expect(errors).toContain('configmap/limits tiers.gold warning:')
    expect(exit).toBe('configuration')
  })

  it('checks the rules of each release in a manifest', async () => {
    const other = BLOCK.replace('per-user', 'other').replace('name: limits', 'name: second')
    const { printed } = await check(`${BLOCK}---\n${other}`)
    expect(printed).toMatch(
      /^\*\*configmap\/limits\*\*\n.*per-user.*\n\n\*\*configmap\/second\*\*\n.*other/s,
    )
    const { errors } = await check(withTypo(`${BLOCK}---\n${other}`))
    expect(errors?.match(/rate_malformed/g)).toHaveLength(2)
    expect((await check(`${BLOCK}---\n${withTypo(other)}`)).exit).toBe('configuration')
  })

  const billions = Array.from(
    { length: 30 },
    (_, at) => `a${at + 1}: &a${at + 1} [*a${at}, *a${at}]`,
  )

  it.each([
    ['an empty ConfigMap', configMap('rules.yaml: ""\n'), 'wrong_type'],
    ['values in a ConfigMap', configMap(under('rules.yaml: |', VALUES)), 'unknown_property'],
    ['a syntax error in the text', configMap(under('rules.yaml: |', `${RULES}[`)), 'yaml_syntax'],
    ['a syntax error around it', `${BLOCK}[`, 'yaml_syntax'],
    ['an alias without an anchor', 'data: *rules', 'yaml_unsupported'],
    ['a merge key without a mapping', 'data: { <<: 1 }', 'yaml_unsupported'],
    ['aliases for billions of values', `a0: &a0 x\n${billions.join('\n')}`, 'yaml_unsupported'],
    ['deep nesting', `data: ${'['.repeat(5000)}`, 'nested_too_deep'],
  ])('does not let valid rules hide %s', async (_, text, code) => {
    const { exit, errors } = await check(`${BLOCK}---\n${text}`)
    expect(errors).toContain(`[${code}]`)
    expect(exit).toBe('configuration')
  })

  it.each([
    ['values of the chart', VALUES],
    ['the default values of the chart', readFileSync('deploy/chart/values.yaml', 'utf8')],
    ['the values of the example', readFileSync('deploy/sidecar/values.yaml', 'utf8')],
    ['values with only rules', under('rules:', RULES)],
    ['values with rules as text', under('rules: |', RULES)],
    ['values in JSON', JSON.stringify(parse(VALUES))],
    [
      'values of a parent chart',
      `version: 1.2.3\nrules: [{ verbs: [get] }]\n${under('weir:', VALUES)}`,
    ],
    ['values under an alias of the chart', under('limiter:', VALUES)],
    ['values with an anchor', `${under('shared: &rules', RULES)}weir: { rules: *rules }\n`],
    ['values with a domain, as in limits for Envoy', 'domain: shop.example\nreplicas: 3'],
    ['an Application of Argo CD', application(under('valuesObject:', under('weir:', VALUES)))],
    ['manifests with the rules of others', OTHERS],
  ])('refuses %s, and names the pipe from Helm', async (_, text) => {
    const { exit, errors } = await check(text)
    expect(errors).toMatch(
      /valid\nin.yaml .*"helm template .* \| weir rules check -" \[rules_not_found\]$/m,
    )
    expect(exit).toBe('configuration')
  })

  it('names the mistakes of a rules file that looks like values', async () => {
    const { errors } = await check('verson: 1\nrule: [{ name: a, limits: [{ rate: 1/s }] }]\n')
    expect(errors).toMatch(
      /in.yaml:1:1 .*did you mean "version".*in.yaml:2:1 .*unknown property "rule"/s,
    )
  })

  it.each([
    '{}',
    '[1, 2]',
    'version: 2',
    'version: 1\nrulse: [{ name: a, limits: [{ rate: 1/s }] }]',
    'verson: 1\nrules: [{ name: a, limits: [{ rate: 1/s }] }]',
    'rules:\n  name: a\n  limits: [{ rate: 1/s }]',
    'rules:\n  name: a\n\tlimits: [{ rate: 1/s }]',
    'rules: [{ name: a }]',
    `version: 1\n${under('rules:', RULES)}`,
    JSON.stringify({ version: 1, rules: parse(RULES) }),
    `${RULES}${under('weir:', VALUES)}`,
    `${RULES}---\n${BLOCK}`,
    RULES.replace('per-user', '&a a\n    key: *a'),
  ])('refuses a rules file as a node does: %j', async (text) => {
    const { errors } = await check(text)
    const message = await loadRules(`${folder}/in.yaml`).catch((error) => error.message)
    expect(errors).toBe(`weir: the rules are not valid\n${message.replaceAll(`${folder}/`, '')}`)
  })
})

describe('the input of weir rules check', () => {
  it('reads a manifest that is deeper than a rules file may be', async () => {
    const deep = `kind: CustomResourceDefinition # of weir\nspec: ${'{ rules: '.repeat(60)}1${' }'.repeat(60)}\n`
    const { errors } = await check(`${deep}---\n${withTypo(BLOCK)}`)
    expect(errors).toMatch(/valid\nconfigmap\/limits .*\[rate_malformed\]$/)
  })

  it('still reads limits for Envoy without descriptors', async () => {
    expect((await check('name: shop\ndomain: shop\n')).exit).toBe('ok')
  })

  it('reads UTF-16, which PowerShell writes', async () => {
    expect((await check(Buffer.from(`\ufeff${BLOCK}`, 'utf16le'))).exit).toBe('ok')
  })

  it.each([
    ['a manifest', BLOCK, 'ok', ''],
    ['a rules file', RULES, 'ok', ''],
    ['a typo', withTypo(BLOCK), 'configuration', 'configmap/limits rules[0]'],
    ['a typo in a rules file', withTypo(RULES), 'configuration', 'stdin:6:22 '],
    ['values', VALUES, 'configuration', '| weir rules check -'],
    ['too much', ' '.repeat(YAML_BYTES_MAX + 1), 'configuration', '[file_too_large]'],
    ['nothing, because Helm has failed', '', 'configuration', 'stdin is empty'],
    ['an empty line', '\n', 'configuration', 'stdin is empty'],
    ['empty documents', '---\n# Source: a.yaml\n---\n', 'configuration', 'stdin:'],
  ])('reads standard input with %s', async (_, text, exit, error) => {
    pipeIn(text)
    const errors = expect.stringContaining(error)
    expect(await weir('rules', 'check', '-')).toMatchObject({ exit, errors })
  })

  it("knows the path that the chart's Job checks", () => {
    const job = readFileSync('deploy/chart/templates/rules-check.yaml', 'utf8')
    expect(job).toContain(`[rules, check, ${NODE_RULES_PATH}]`)
  })
})

describe('weir rules check with variables', () => {
  const pod = (variable: string, container = 'name: weir, args: [serve]') =>
    `${BLOCK}---\napiVersion: v1\nkind: Pod\nmetadata: { name: shop }\nspec: { initContainers: [{ ${container}, env: [\n  { ${variable} } ] }] }\n`
  const LOTS = 'name: WEIR_KEYS_MAX, value: lots'

  const lines = `spec: { template: { spec: { containers: [{ name: weir, args: [serve], env: [{ ${LOTS} }] }] } } }`

  it.each([
    ['pod/shop', pod(LOTS)],
    [
      'deployment/shop',
      `${BLOCK}---\napiVersion: apps/v1\nkind: Deployment\nmetadata: { name: shop }\n${lines}`,
    ],
    ['configmap/limits', `${BLOCK}  sidecar.yaml: ${JSON.stringify(lines)}`],
  ])('refuses what a node refuses in %s', async (resource, text) => {
    const { exit, errors } = await check(text)
    expect(errors?.split('\n')).toEqual([
      'weir: the options are not valid',
      expect.stringMatching(`^${resource} WEIR_KEYS_MAX: "lots" must be .*\\[wrong_type\\]$`),
    ])
    expect(exit).toBe('configuration')
  })

  it.each([
    'value: "5000"',
    'value: "$(KEYS)"',
    'valueFrom: { secretKeyRef: { name: a, key: b } }',
  ])('refuses a misspelled variable with %s, which a node would only log', async (value) => {
    const { exit, errors } = await check(pod(`name: WEIR_KEY_MAX, ${value}`))
    expect(errors).toMatch(/pod\/shop WEIR_KEY_MAX: .*did you mean WEIR_KEYS_MAX/)
    expect(exit).toBe('configuration')
  })

  it.each([
    ['the address for clients', pod('name: WEIR_URL, value: "http://127.0.0.1:8080"')],
    ['a valid value', pod('name: WEIR_KEYS_MAX, value: " 1000 "')],
    ['an empty value', pod('name: WEIR_KEYS_MAX, value: ""')],
    ['a value of the pod', pod('name: WEIR_PEER_LISTEN, value: "[$(POD_IP)]:4001"')],
    ['valueFrom', pod('name: WEIR_KEYS_MAX, valueFrom: { secretKeyRef: { name: a, key: b } }')],
    ['the container of an application', pod(LOTS, 'name: shop, args: [serve]')],
    ['the container of another command', pod(LOTS, 'name: weir, args: [backup]')],
  ])('accepts %s', async (_, text) => {
    expect(await check(text)).toMatchObject({ exit: 'ok' })
  })
})
