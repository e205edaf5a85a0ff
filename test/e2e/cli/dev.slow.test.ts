import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { request } from 'node:http'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { DemoState } from '../../../src/cli/dev/demo-state.ts'
import type { DevAnnouncement } from '../../../src/cli/dev/output.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { startDemo } from '../../support/processes/demo.ts'
import { inspectionOf } from '../../support/processes/real-cluster.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// `weir dev --json`: what scripts and first-time users start.

const { folder } = temporaryFolder()
let dev: ChildProcess
let lines: readonly string[]
let announced: DevAnnouncement

beforeAll(async () => {
  const demo = startDemo({ TMPDIR: folder })
  dev = demo.process
  lines = demo.lines
  announced = await demo.ready
})
afterAll(() => dev.kill('SIGKILL'))

const admin = (index = 0) => announced.nodes[index]?.admin ?? ''
const demoState = () => fetchJson<DemoState>(`${admin()}/api/v1/demo`)
const demoFolders = () => readdirSync(folder).filter((name) => name.startsWith('weir-dev-'))

/** Unlike `fetch`, it can send all header fields of a browser. */
async function statusOf(method: string, path: string, headers = {}): Promise<number> {
  const sent = request(`${admin()}/api/v1/${path}`, { method, headers }).end()
  const [response] = await once(sent, 'response')
  return response.resume().statusCode
}

function check(url: string, key: string): Promise<{ owner: string; allowed: boolean }> {
  return fetchJson(`${url}/v1/check`, { rule: 'demo', key })
}

test('prints one line once all nodes are ready: addresses, processes and rules', () => {
  expect(announced.nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3'])
  for (const { http, admin, pid } of announced.nodes) {
    expect(http).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
    expect(admin).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
    expect(process.kill(pid, 0)).toBe(true)
  }
  expect(announced.rules).toContainEqual({ name: 'demo', rate: 100, burst: 100 })
})

test('is ready when it says so: every node answers, and all name the same owner', async () => {
  const answers = await Promise.all(announced.nodes.map(({ http }) => check(http, 'shared')))
  expect(answers.every(({ allowed }) => allowed)).toBe(true)
  expect(new Set(answers.map(({ owner }) => owner)).size).toBe(1)
  for (const { http } of announced.nodes) {
    expect((await fetch(`${http}/livez`)).status).toBe(200)
    expect((await fetch(`${http}/readyz`)).status).toBe(200)
    expect(await (await fetch(`${http}/metrics`)).text()).toContain('rate_limiter_checks_total')
  }
})

test('stores usage on all nodes, in a temporary folder', async () => {
  expect(await fetchJson(`${admin()}/api/v1/usage?rule=demo&key=shared`)).toMatchObject({
    missing: [],
  })
  expect(demoFolders()).toHaveLength(1)
})

test.each([
  ['another site', { origin: 'http://other.example', 'content-type': 'application/json' }],
  ['another port', { origin: 'http://127.0.0.1:1' }],
  ['no origin', { origin: 'null' }],
  ['another site, without its origin', { 'sec-fetch-site': 'cross-site' }],
  ['a redirected name', { host: 'other.example', origin: 'http://other.example' }],
])('refuses a page of %s', async (_, headers) => {
  expect(await statusOf('POST', 'demo/network/split', headers)).toBe(403)
  expect(await statusOf('GET', 'demo', headers)).toBe(403)
  expect((await demoState()).cutOff).toEqual([])
})

test('accepts its own page, changes nothing for a link, and keeps the guards of the node', async () => {
  const own = { origin: admin(), 'sec-fetch-site': 'same-origin' }
  expect(await statusOf('POST', 'demo/traffic/stop', own)).toBe(200)
  expect(await statusOf('GET', 'demo/nodes/n1/kill')).toBe(404)
  expect(await statusOf('POST', 'demo/nodes/n9/kill')).toBe(404)
  expect(await statusOf('POST', 'demo/nodes/n1/restart')).toBe(400)
  const redirected = { host: 'other.example', origin: 'http://other.example' }
  expect(await statusOf('GET', 'cluster', redirected)).toBe(403)
})

test('goes on answering when the owner of a key is killed, and nobody becomes unready', async () => {
  const { owners } = await inspectionOf(announced.nodes[0] as { admin: string }, 'demo', 'orphan')
  const [owner] = announced.nodes.filter(({ name }) => name === owners[0])
  const survivors = announced.nodes.filter(({ name }) => name !== owners[0])
  process.kill(owner?.pid as number, 'SIGKILL')
  for (const { http } of survivors) {
    expect((await check(http, 'orphan')).allowed).toBe(true)
    expect((await fetch(`${http}/readyz`)).status).toBe(200)
  }
})

test('keeps the last node, which answers the page and the API on all admin ports', async () => {
  const running = async () => (await demoState()).nodes.filter(({ state }) => state === 'running')
  await expect.poll(running).toHaveLength(2)
  const [killed, last] = await running()
  expect(await statusOf('POST', `demo/nodes/${killed?.name}/kill`)).toBe(200)
  expect(await statusOf('POST', `demo/nodes/${last?.name}/kill`)).toBe(400)
  for (const { admin } of announced.nodes) {
    expect((await fetch(admin)).status).toBe(200)
    expect(await fetchJson(`${admin}/api/v1/cluster`)).toMatchObject({ node: last?.name })
  }
  await expect(fetch(`${killed?.admin}/readyz`)).rejects.toThrow()
})

test('prints nothing more, and SIGTERM ends it with 0 and every node with it', async () => {
  dev.kill('SIGTERM')
  const [code] = await once(dev, 'exit')
  expect(code).toBe(0)
  expect(lines).toHaveLength(1)
  expect(demoFolders()).toEqual([])
  for (const { pid } of announced.nodes) expect(() => process.kill(pid, 0)).toThrow('ESRCH')
})
