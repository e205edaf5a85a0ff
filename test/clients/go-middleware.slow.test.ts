import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { readRepositoryFile } from '../deploy/read-file.ts'
import { sendJson } from '../support/http/json-requests.ts'
import { listenLocally } from '../support/http/test-servers.ts'
import { stopProcess } from '../support/processes/real-node.ts'
import { temporaryCluster } from '../support/processes/test-clusters.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildWithWeir, WITHOUT_GO } from './go-module.ts'
import { repeatRequest } from './repeat-request.ts'

interface Scenario {
  name: string
  node?: 'down' | { headers: Record<string, string>; body: object }
  requests: {
    method?: string
    path?: string
    key?: string | null
    origin?: string
    preflight?: boolean
    body?: string
    headers?: Record<string, string>
    times?: number
    status: number
    runs: number
    fields?: Record<string, string | string[] | true | null>
  }[]
  warnings: string[]
}

const shared: { rules: object; warnings: Record<string, string>; scenarios: Scenario[] } =
  JSON.parse(readRepositoryFile('test/clients/middleware-scenarios.json'))
const cluster = temporaryCluster(1, JSON.stringify(shared.rules))
const { folder, write } = temporaryFolder()
let applications = 0

beforeAll(async () => {
  write('main.go', readRepositoryFile('test/clients/go-middleware/main.go'))
  if (WITHOUT_GO === undefined) await buildWithWeir(folder)
})
beforeEach(({ skip }) => skip(WITHOUT_GO !== undefined, WITHOUT_GO))

async function urlOf(node: Scenario['node']): Promise<string> {
  if (node === undefined) return cluster.named('n1').url
  if (node === 'down') return `http://127.0.0.1:${(await freePorts(1))[0]}`
  const server = createServer((_, response) =>
    response.writeHead(200, node.headers).end(JSON.stringify(node.body)),
  )
  return `http://127.0.0.1:${await listenLocally(server)}`
}

async function startApplication(options: object, node?: Scenario['node']) {
  // Preflights count under the address.
  const address = `192.0.2.${++applications}`
  const config = { clientOnFailure: 'open', url: await urlOf(node), address, ...options }
  const child = spawn(join(folder, 'program'), [JSON.stringify(config)])
  onTestFinished(() => stopProcess(child, 'SIGKILL'))
  const log = text(child.stderr)
  const url = `${await once(child.stdout, 'data')}`.trim()
  return {
    url,
    state: async () => (await fetch(`${url}/state`)).json(),
    endWithLog() {
      child.stdin.end()
      return log
    },
  }
}

function expectFields({ headers }: Response, { fields = {} }: Scenario['requests'][number]): void {
  for (const [name, expected] of Object.entries(fields)) {
    const value = expect(headers.get(name), name)
    if (expected === true) value.not.toBeNull()
    else if (Array.isArray(expected)) for (const part of expected) value.toContain(part)
    else value.toBe(expected)
  }
}

test.for(shared.scenarios)('$name', async (scenario) => {
  const { url, state, endWithLog } = await startApplication(scenario, scenario.node)
  const prefix = randomUUID()
  let runs = 0
  for (const request of scenario.requests) {
    const { preflight, origin, path = '/', key = 'a', status } = request
    // In Go, requests with an empty key share one limit, and do not get 400.
    if (key === null && status === 400) continue
    const method = preflight ? 'OPTIONS' : (request.method ?? 'POST')
    const headers = {
      ...request.headers,
      ...(key !== null && { 'x-key': key && prefix + key }),
      ...(origin && { origin: origin === 'same' ? url : origin }),
      ...(preflight && { 'access-control-request-method': 'POST' }),
    }
    await repeatRequest(request, async () => {
      const response = await fetch(url + path, { method, headers, body: request.body ?? null })
      expect(response.status, await response.text()).toBe(status)
      expectFields(response, request)
    })
    runs += request.runs
    expect(await state()).toMatchObject({ runs })
  }
  const log = (await endWithLog()).replaceAll('\\"', '"')
  for (const [kind, words] of Object.entries(shared.warnings))
    expect(log.split(words).length - 1, log).toBe(Number(scenario.warnings.includes(kind)))
})

/** An application with one permit. `send` takes what the handler does, and returns how to disconnect. */
async function startWithPermit(options: object = {}, ...inner: object[]) {
  const limits = [{ rule: 'permits', ...options }, ...inner]
  const { url, state } = await startApplication({ limits })
  const key = randomUUID()
  return {
    until: (expected: object) => expect.poll(state).toMatchObject(expected),
    finish: () => fetch(`${url}/finish`),
    send(steps: string) {
      const client = new AbortController()
      const init = { method: 'POST', headers: { 'x-key': key }, signal: client.signal }
      const status = fetch(`${url}/?do=${steps.replaceAll(', ', '&do=')}`, init)
        .then((response) => response.text().then(() => response.status))
        .catch(() => 'broken')
      return { status, disconnect: () => client.abort() }
    },
    async permits() {
      const check = { rule: 'permits', key, cost: 0 }
      const answer = await sendJson(`${cluster.named('n1').url}/v1/check`, check)
      return ((await answer.json()) as { remaining: number }).remaining
    },
  }
}

test.for([
  ['work', 200],
  ['work, panic', 'broken'],
  ['work, exit', 'broken'],
  ['stream, work', 200],
  ['stream, work, panic', 'broken'],
  ['hijack, work', 'broken'],
  ['disconnect, work', 'broken'],
  ['stream, disconnect, work', 'broken'],
  ['cancel, work', 200],
] as const)('a permit lasts as long as the handler: %s', async ([steps, result]) => {
  const { send, until, finish, permits } = await startWithPermit()
  const { status, disconnect } = send(steps)
  await until({ runs: 1 })
  if (steps.includes('disconnect')) disconnect()
  await until({ held: 1 })
  expect(await send('').status).toBe(429)
  expect(await permits()).toBe(0)
  await finish()
  await until({ open: 0, runs: 1 })
  expect([await status, await permits()]).toEqual([result, 1])
})

test('a request whose client leaves while it waits runs nothing, and keeps no permit', async () => {
  const { send, until, finish } = await startWithPermit({ maxWaitMs: 60_000 })
  send('work')
  await until({ held: 1 })
  const waiting = send('')
  await until({ open: 2 })
  waiting.disconnect()
  await until({ open: 1 })
  await finish()
  expect(await send('').status).toBe(200)
  await until({ open: 0, runs: 2 })
})

test('a permit returns if an inner limit refuses', async () => {
  const { send, until, permits } = await startWithPermit({}, { rule: 'blocked' })
  expect(await send('').status).toBe(429)
  await until({ open: 0, runs: 0 })
  expect(await permits()).toBe(1)
})
