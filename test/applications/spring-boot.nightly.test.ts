import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { findProgram } from '../../bench/harness/program.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { readRepositoryFile } from '../deploy/read-file.ts'
import { sendJson } from '../support/http/json-requests.ts'
import { listenLocally } from '../support/http/test-servers.ts'
import { example, inlineCodeOf } from '../support/manual/page-examples.ts'
import { stopProcess } from '../support/processes/real-node.ts'
import { clusterOfTest } from '../support/processes/test-clusters.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { runIn } from './install.ts'

const docs = 'docs/applications/spring-boot.md'
const interceptor = example(docs, 'java', 'record WeirInterceptor')
const timeout = 600_000
const SPRING_PORT = '8080'
const ORIGIN = 'https://app.example.test'
const TOKEN = randomUUID()
const RULES = `version: 1
tiers:
  free: { limits: [{ rate: 2/month }] }
  team: { limits: [{ rate: 50/month }] }
rules:
  - { name: api, tier: '{descriptor.plan}', tier_default: free, billing_day: '{descriptor.since}' }
`

const { folder, write } = temporaryFolder()
let missing: string | undefined

beforeAll(async () => {
  missing = [
    findProgram('javac', '-version', 'openjdk-25-jdk-headless'),
    findProgram('mvn', '--version', 'maven'),
  ].find((found) => found !== true)
  if (missing !== undefined) return
  const classes = {
    Application: readRepositoryFile('test/applications/spring-boot/Application.java'),
    Limits: example(docs, 'java', 'class Limits'),
    // A node on a busy machine may need more than 500 ms.
    WeirInterceptor: interceptor.replace(/\b500\b/g, '5000'),
  }
  mkdirSync(join(folder, 'src/main/java/shop'), { recursive: true })
  for (const [name, code] of Object.entries(classes))
    write(`src/main/java/shop/${name}.java`, `package shop;\n${code}`)
  write('pom.xml', readRepositoryFile('test/applications/spring-boot/pom.xml'))
  await runIn(folder, ['mvn', '--batch-mode', '--quiet', 'package'])
}, timeout)

beforeEach(({ skip }) => skip(missing !== undefined, missing))

async function startApplication(nodes: readonly string[], ...options: string[]) {
  const [port] = await freePorts(1)
  const words = [
    ...['-XX:TieredStopAtLevel=1', '-jar', 'target/application-1.jar', ...options],
    '--server.address=127.0.0.1',
    // The interceptor also sees the dispatch to this page.
    '--spring.web.error.path=/api/error',
  ]
  const env = { ...process.env, SERVER_PORT: `${port}`, WEIR_URL: nodes.join(), WEIR_TOKEN: TOKEN }
  const child = spawn('java', words, { cwd: folder, env, stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => stopProcess(child, 'SIGKILL'))
  let log = ''
  child.stdout.on('data', (text) => {
    log += text
  })
  await expect.poll(() => log, { timeout }).toMatch(/Started Application|ERROR/)
  expect(log).not.toContain('ERROR')
  const send = (path: string, customer: Record<string, string> = {}, init: RequestInit = {}) =>
    fetch(`http://127.0.0.1:${port}${path}?${new URLSearchParams(customer)}`, init)
  return {
    send,
    log: () => log,
    runs: async () => (await send('/runs')).json(),
    async threeStatuses(customer: Record<string, string>) {
      const status = async () => (await send('/api/hello', customer)).status
      return [await status(), await status(), await status()]
    },
  }
}

test('the interceptor has at most 40 lines', () => {
  expect(interceptor.trimEnd().split('\n').length).toBeLessThanOrEqual(40)
})

test('the page gives the application another port than its sidecar', () => {
  const variables = inlineCodeOf(docs).join(' ')
  const [, port = SPRING_PORT] = /SERVER_PORT=(\d+)/.exec(variables) ?? []
  const [, url = ''] = /WEIR_URL=(\S+)/.exec(variables) ?? []
  expect(port).not.toBe(new URL(url).port)
})

test('each request counts once under its plan', { timeout }, async () => {
  const cluster = await clusterOfTest(1, RULES)
  const node = cluster.named('n1')
  const { send, runs, threeStatuses, log } = await startApplication([node.url])

  const id = 'a+b é%41{x}#&descriptor.plan=team'
  expect(await threeStatuses({ id })).toEqual([200, 200, 429])
  const answer = await sendJson(`${node.url}/v1/check`, { rule: 'api', key: id, cost: 0 })
  expect(await answer.json()).toMatchObject({ remaining: 0 })

  const headers = { origin: ORIGIN, 'access-control-request-method': 'GET' }
  expect((await send('/api/hello', {}, { method: 'OPTIONS', headers })).status).toBe(200)
  expect((await send('/api/hello', { id }, { method: 'OPTIONS' })).status).toBe(429)
  const refusal = await send('/api/hello', { id }, { headers: { origin: ORIGIN } })
  expect(await refusal.json()).toMatchObject({ code: 'quota_exceeded' })
  expect(Object.fromEntries(refusal.headers)).toMatchObject({
    'access-control-allow-origin': ORIGIN,
    'content-type': expect.stringContaining('application/problem+json'),
    'retry-after': expect.stringMatching(/^\d+$/),
    'ratelimit-policy': expect.stringContaining(';q=2;'),
  })
  expect((await send('/api/hello', { id: 'x'.repeat(257) })).status).toBe(500)
  await expect.poll(log).toContain('invalid_key')
  expect(await runs()).toBe(2)

  const team = { id: 'acme', plan: 'TEAM', since: '2026-01-17T09:30:00+01:00[Europe/Berlin]' }
  const seen = []
  for (const path of ['async', 'forward', 'throw', 'hello']) {
    const { status, headers } = await send(`/api/${path}`, team)
    seen.push(`${status} ${headers.get('ratelimit')?.match(/r=\d+/g)}`)
  }
  expect(seen).toEqual(['200 r=49', '200 r=48', '500 r=47', '200 r=46'])

  await stopProcess(node.process, 'SIGKILL')
  expect(await threeStatuses({ id })).toEqual([200, 200, 200])
  await expect.poll(log).toContain('No node of Weir answers')
})

test('the interceptor moves past failing nodes, and can fail closed', { timeout }, async () => {
  const cluster = await clusterOfTest(2, RULES, ['--data-token-file', write('token', TOKEN)])
  const [first, second] = [cluster.named('n1'), cluster.named('n2')]
  const asked: unknown[] = []
  const faulty = []
  for (const status of ['silent', 503, 429, 200] as const) {
    const server = createServer((_, response) => {
      asked.push(status)
      if (status !== 'silent') response.writeHead(status).end('not a node')
    })
    faulty.push(`http://127.0.0.1:${await listenLocally(server)}`)
  }
  const nodes = [...faulty, first.url, `${second.url}/`]
  const { send, runs, threeStatuses } = await startApplication(nodes, '--weir.fail-open=false')

  expect(await threeStatuses({ id: 'ada', plan: 'TEAM' })).toEqual([200, 200, 200])
  await stopProcess(first.process, 'SIGTERM')
  expect(await threeStatuses({ id: 'bob', plan: 'FREE' })).toEqual([200, 200, 429])
  expect(asked).toEqual(['silent', 503, 429, 200])

  await stopProcess(second.process, 'SIGKILL')
  expect((await send('/api/hello', { id: 'eve' })).status).toBe(503)
  expect(await runs()).toBe(5)
})

test('a request for a renamed rule passes, and the log names the rule', { timeout }, async () => {
  const cluster = await clusterOfTest(1, RULES.replace('name: api', 'name: renamed'))
  const { threeStatuses, log } = await startApplication([cluster.named('n1').url])
  expect(await threeStatuses({ id: 'ada' })).toEqual([200, 200, 200])
  await expect.poll(log).toContain('for rule=api:')
})
