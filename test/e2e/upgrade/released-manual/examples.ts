import { once } from 'node:events'
import { get } from 'node:http'
import { expect, onTestFinished } from 'vitest'
import { preSharedKeyText } from '../../../../src/cli/commands/keygen.ts'
import { createNode } from '../../../../src/index.ts'
import * as clientModule from '../../../../src/sdk/client/index.ts'
import { freePorts } from '../../../chaos/free-ports.ts'
import { openClient } from '../../../support/http/test-servers.ts'
import { example, lineOf, patternOf } from '../../../support/manual/page-examples.ts'
import { startNode, stopProcess } from '../../../support/processes/real-node.ts'
import { type Bench, RULES } from './bench.ts'
import type { Listed } from './coverage.ts'
import { OF_DEPLOYMENTS } from './deployments.ts'

// The examples in the manual of `PREVIOUS_RELEASE` that the present guides do not have: those that have changed or
// vanished, and those of the reference. After a release, empty `CHANGED`.

const ENVOY = 'docs/applications/envoy.md'
const KUBERNETES = 'docs/operation/kubernetes.md'

/** Runs functions that reserve tokens with the rules of the bench, and returns the result of `call`. */
async function reserving(code: string, { node, files }: Bench, call: string): Promise<unknown> {
  const body = code
    .replace(/^(import|app\.listen|const client =).*|^export /gm, '')
    .replace(/'(?:llm|provider)-(tokens|requests)'/g, "'$1'")
    .replaceAll("'provider-pause'", "'api'")
  const module = `export default (client, console) => {${body}; return ${call}}`
  const { default: run } = await import(files.write('example.ts', module))
  const fail = (error: unknown) => expect.unreachable(String(error))
  return run(openClient([node.url]), { warn: fail })
}

const CHANGED: readonly Listed<Bench>[] = [
  ...(
    [
      ['other-languages', 'java', 'final class Weir'],
      ['other-languages', 'php', 'function retry_after'],
      ['spring-boot', 'java', 'record WeirInterceptor'],
      ['spring-boot', 'java', 'class Limits'],
    ] as const
  ).map(([name, language, text]) => ({
    page: `docs/applications/${name}.md`,
    language,
    text,
    // The code needs Java or PHP. This is the request that it sends to a sidecar.
    async run(_code: string, { node }: Bench) {
      const query = new URLSearchParams({ rule: 'requests', key: text, 'descriptor.plan': 'pro' })
      const request = get(`${node.url}/v1/gate?${query}`, { headers: { 'Weir-Timeout-Ms': 5000 } })
      const [response] = await once(request, 'response')
      expect(response.resume().statusCode).toBe(204)
    },
  })),
  ...[
    'README.md',
    'docs/applications/go.md',
    'docs/applications/node.md',
    'docs/applications/python.md',
    'docs/applications/stores.md',
    'docs/tasks/plans.md',
    'docs/tasks/recipes.md',
    'docs/tasks/simulations.md',
  ].map((page) => ({
    page,
    language: 'yaml',
    text: 'on_partition: fair',
    async run(code: string, bench: Bench) {
      bench.files.write('fair.yaml', code)
      expect(await bench.shell('weir rules check fair.yaml')).toMatch(/enforce +fair/)
    },
  })),
  {
    page: 'docs/tasks/simulations.md',
    language: 'text',
    text: 'refusal by debt',
    // The simulated figures follow the core. The columns and the advice stay.
    async run(code, bench) {
      const rules = '{ version: 1, rules: [{ name: api, limits: [{ rate: 100/m }] }] }'
      bench.files.write('api.yaml', rules)
      const printed = await bench.shell('weir sim overshoot --rules api.yaml --nodes 2-3')
      const lines = code.trim().split('\n')
      for (const line of [lines[0], lines.at(-1)]) expect(printed).toContain(line)
    },
  },
  {
    page: 'docs/start/first-limit.md',
    language: 'text',
    text: '=> DENY',
    // The output has further lines, and still these.
    async run(code, bench) {
      const client = openClient([bench.node.url])
      for (const cost of [3, 1]) await client.check({ rule: 'exports', key: 'alice', cost })
      const explain = 'weir explain --rule exports --key alice'
      const printed = await bench.shell(explain, `--url ${bench.node.url}`)
      const lines = printed.split(/(?<=\n)/)
      for (const line of code.split(/(?<=\n)/))
        expect(lines).toContainEqual(expect.stringMatching(patternOf(line)))
    },
  },
  {
    page: 'docs/tasks/recipes.md',
    language: 'ts',
    text: 'function summarise',
    async run(code, bench) {
      const model = 'const answer = (text: string) => ({ text, tokens: 9 })\n'
      expect(await reserving(model + code, bench, "summarise('ada', 'short')")).toBe('short')
    },
  },
  {
    page: 'docs/tasks/provider-limits.md',
    language: 'ts',
    text: 'function callProvider',
    async run(code, bench) {
      const result = { usage: { total_tokens: 9 } }
      const call = `callProvider(50, () => Response.json(${JSON.stringify(result)}))`
      expect(await reserving(code, bench, call)).toEqual(result)
    },
  },
  ...['--until 90d', '--until 1s'].map((text) => ({
    page: 'docs/tasks/support.md',
    language: 'sh',
    text,
    async run(code: string, bench: Bench) {
      const line = code.replace('acme', 'suspended')
      expect(await bench.shell(line, `--admin ${bench.node.admin}`)).toMatch(
        /"suspended".*(until|expiry)/,
      )
    },
  })),
  {
    page: 'docs/operation/logs.md',
    language: 'sh',
    text: 'key_hash',
    step: {
      changelog: '`refusals.logHashes`',
      from: `id=$(curl -s 'localhost:9090/api/v1/rate-limits?rule=per-user&key=acme' | jq -r .id)
grep -F "\\"key_hash\\":\\"$id." weir.log`,
      to: `hashes=$(curl -s 'localhost:9090/api/v1/debug?rule=per-user&key=acme' | jq -r '.refusals.logHashes[]')
grep -F -e "$hashes" weir.log`,
      failure: /fails/,
    },
    // The node has no secret file.
    async run(code, bench) {
      const flags = ['--rules', bench.files.write('rules.yaml', RULES), '--peer-listen', 'none']
      const node = await startNode('n', [
        ...flags,
        '--listen',
        '127.0.0.1:0',
        '--admin',
        '127.0.0.1:0',
      ])
      onTestFinished(() => stopProcess(node.process, 'SIGKILL'))
      const client = openClient([node.url])
      for (const cost of [3, 1]) await client.check({ rule: 'per-user', key: 'acme', cost })
      await expect.poll(() => node.log.join('\n')).toContain('key_hash')
      bench.files.write('weir.log', node.log.join('\n'))
      await bench.shell(code.replace('localhost:9090', new URL(node.admin).host))
    },
  },
  {
    page: ENVOY,
    language: 'sh',
    text: 'weir serve --rls',
    step: {
      changelog: '--open-access',
      from: ' --rls-config',
      to: ' --open-access --rls-config',
      failure: /data_token_missing/,
    },
    async run(code, bench) {
      const limits = bench.files.write('limits.yaml', bench.block(ENVOY, 'yaml', 'descriptors:'))
      const [, , ...flags] = code
        .trim()
        .replace(':8081', ':0')
        .replace('limits/', limits)
        .split(' ')
      const listeners = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
      const node = await startNode('n', [...flags, ...listeners, '--peer-listen', 'none'])
      onTestFinished(() => stopProcess(node.process, 'SIGKILL'))
      expect(node.rls).toContain('0.0.0.0')
    },
  },
  {
    page: ENVOY,
    language: 'yaml',
    text: 'name: envoy.filters.http.ratelimit',
    // The present filter, which a real Envoy runs, has only the token in addition.
    async run(code) {
      const present = example(ENVOY, 'yaml', 'name: envoy.filters.http.ratelimit')
      expect(present.replace(/ *initial_metadata:.*\n/, '').trim()).toBe(code.trim())
    },
  },
  {
    page: KUBERNETES,
    language: 'sh',
    text: 'weir rules check weir.yaml',
    step: {
      changelog: '| weir rules check -',
      from: 'weir rules check weir.yaml && ',
      to: 'helm template weir deploy/chart --values weir.yaml | weir rules check - &&\n  ',
      failure: /helm template .*\| weir rules check -/,
    },
    // The other commands need a cluster of Kubernetes.
    async run(code, bench) {
      bench.files.write('weir.yaml', bench.block(KUBERNETES, 'yaml', '# weir.yaml'))
      await bench.shell(lineOf(code, 'weir rules check').replace(/ &&.*/, ''))
    },
  },
]

const reference = (name: string, language: string, text = '') => {
  return { page: `docs/reference/${name}.md`, language, text }
}

/** A request whose answer has these fields. */
function posted(path: string, fields: object) {
  return async (code: string, bench: Bench) => {
    expect(await bench.post(path, code)).toMatchObject(fields)
  }
}

/** A line with a request, and one with its answer, in which `…` stands for anything. */
function answered(path: string) {
  return async (code: string, bench: Bench) => {
    const [request = '', answer = ''] = code.split('\n')
    const json = answer.replaceAll(',…', '').replaceAll('[…]', '"…"')
    const fields = JSON.parse(json, (_, value) => (value === '…' ? expect.anything() : value))
    await posted(path, fields)(request, bench)
  }
}

const OF_REFERENCE: readonly Listed<Bench>[] = [
  { ...reference('client', 'ts', 'callModel'), readBy: 'test/e2e/packaging/package.slow.test.ts' },
  {
    ...reference('client', 'ts', 'checkAll'),
    async run(code, { node, files }) {
      const body = code
        .replace(/^import.*/m, '')
        .replace('createClient({', `createClient({ url: '${node.url}', deadlineMs: 5000,`)
        .replace(/'(alice|bob)'/g, "'client-$1'")
      const module = `export default async ({ createClient, WeirRequestError }, console) => {${body}}`
      const { default: run } = await import(files.write('example.ts', module))
      const lines: unknown[] = []
      await run(clientModule, { log: (line: unknown) => lines.push(line) })
      expect(lines).toEqual(['2 left', 2, ['client-bob']])
    },
  },
  {
    ...reference('library', 'ts'),
    async run(code, { files }) {
      const rules = files.write('rules.yaml', RULES)
      const secretFile = files.write('secret.key', preSharedKeyText())
      await using seed = await createNode({ rules, cluster: { secretFile } })
      const body = code
        .replace(/^import.*/, '')
        .replace(/'(rules.yaml|secret.key)'/g, `'${files.folder}/$1'`)
        .replace('0.0.0.0:4001', '127.0.0.1:0')
        .replace(/seeds: .*/, `seeds: ${JSON.stringify(seed.peerAddresses)},`)
      const module = files.write('example.mjs', `export default async (createNode) => {${body}}`)
      await (await import(module)).default(createNode)
      expect(await seed.check({ rule: 'per-user', key: 'alice' })).toMatchObject({ remaining: 1 })
    },
  },
  {
    page: 'docs/operation/deploy.md',
    language: 'js',
    text: 'readiness',
    async run(code, { files }) {
      await using node = await createNode({ rules: RULES })
      const module = files.write('example.mjs', `export default async (node) => {${code}}`)
      await (await import(module)).default(node)
      expect(node.readiness().ready).toBe(true)
    },
  },
  { ...reference('http', 'http'), readBy: 'test/protocols/http/examples.test.ts' },
  {
    ...reference('http', 'json', '"name"'),
    async run(code, bench) {
      bench.files.write('rules.json', `{ "version": 1, "rules": ${code} }`)
      expect(await bench.shell('weir rules check rules.json')).toMatch(/^login/m)
    },
  },
  { ...reference('rules', 'yaml', 'requests:'), readBy: 'test/cli/commands/rules/rules.test.ts' },
  {
    ...reference('rules', 'yaml', 'yaml-language-server'),
    async run(code, bench) {
      bench.files.write('rules.yaml', code)
      expect(await bench.shell('weir rules check rules.yaml')).toMatch(/enforce +fair/)
    },
  },
  { ...reference('tracing', 'sh'), readBy: 'test/e2e/manual/guide-commands.nightly.test.ts' },
  {
    ...reference('cli', '', 'weir check'),
    async run(code, bench) {
      expect(await bench.shell(code, `--url ${bench.node.url}`)).toMatch(/^welcome$/m)
    },
  },
  {
    ...reference('cli', '', 'weir explain'),
    async run(code, bench) {
      expect(await bench.shell(code, `--url ${bench.node.url}`)).toMatch(/1000\/month.*5\/10s/s)
    },
  },
  {
    ...reference('errors', ''),
    async run(code, bench) {
      const limits = '{ limits: [{ rate: 1/s }] }'
      const head = ['version: 1', 'tiers:', `  free: ${limits}`, `  premium: ${limits}`]
      const rule = ['rules:', '  - name: api', '    tier_default: free', '    tier: gold']
      bench.files.write('rules.yaml', [...head, '', '', '', '', ...rule].join('\n'))
      await expect(bench.shell('weir rules check rules.yaml')).rejects.toThrow(code)
    },
  },
  {
    ...reference('http', 'json', '"renews"'),
    async run(code, bench) {
      const fields = JSON.parse(code, (name, value) => {
        const isFixed = typeof value === 'object' || ['rule', 'rate', 'limit'].includes(name)
        return isFixed ? value : expect.any(value.constructor)
      })
      await posted('/v1/check', fields)('{ "rule": "api", "key": "42", "usage": true }', bench)
    },
  },
  {
    ...reference('http', 'json', 'team-7'),
    run: posted('/v1/check', { allowed: true, steps: [{}, { rule: 'login', remaining: 2 }] }),
  },
  {
    ...reference('http', 'sh'),
    async run(code, bench) {
      expect(JSON.parse(await bench.shell(code))).toMatchObject({ allowed: true, rule: 'per-user' })
    },
  },
  { ...reference('http', 'json', '"descriptors"'), run: posted('/v1/check', { allowed: true }) },
  { ...reference('http', 'json', '"checks"'), run: answered('/v1/check') },
  { ...reference('http', 'json', '["44"'), run: answered('/v1/check') },
  { ...reference('http', 'json', '["42"]'), run: answered('/v1/usage') },
  {
    ...reference('http', 'json', '"costs"'),
    async run(code, bench) {
      const [request = '', settlement = ''] = code.split('\n')
      const { reservation } = await bench.post('/v1/reserve', request)
      await posted('/v1/settle', { again: false })(settlement.replace('…', `${reservation}`), bench)
      const left = await bench.post('/v1/check', '{ "rule": "tokens", "key": "acme", "cost": 0 }')
      expect(left.remaining).toBeGreaterThanOrEqual(10_000 - 1_250)
    },
  },
  { ...reference('rules', 'json'), run: posted('/v1/check', { allowed: true, limit: 500 }) },
  {
    ...reference('http', 'json', '"reason": "new plan"'),
    run: posted('/api/v1/rate-limits', { key: 'acme', limits: [{ rate: '5000/m', burst: 500 }] }),
  },
  {
    ...reference('options', 'yaml'),
    async run(code, bench) {
      const { folder, write } = bench.files
      write('rules.yaml', RULES)
      await bench.shell('weir keygen --out secret.key')
      // The node is its own seed.
      const [port] = await freePorts(1)
      const config = code
        .replaceAll('/etc/weir', folder)
        .replace(/(0\.0\.0\.0|weir-peers):4001/g, `127.0.0.1:${port}`)
      const listeners = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
      const node = await startNode('n', ['--config', write('weir.yaml', config), ...listeners])
      onTestFinished(() => stopProcess(node.process, 'SIGKILL'))
      expect(node.peer).toEqual([expect.stringContaining(`/tcp/${port}`)])
    },
  },
]

export const EXAMPLES = [...CHANGED, ...OF_DEPLOYMENTS, ...OF_REFERENCE]
