import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { isListening } from '../../bench/harness/program.ts'
import { isRunning, withoutOptions } from '../../bench/harness/weir-process.ts'
import type { ClusterStatus } from '../../src/index.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { fetchJson } from '../support/http/json-requests.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { within } from '../support/processes/real-node.ts'
import { repository } from '../support/repository-copy.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'
import { folderOfTest, temporaryFolder } from '../support/temporary-folder.ts'
import { packedWeir, runIn } from './install.ts'

// A node inside Next.js. Its proxy, its routes and its instrumentation import the same module.

const SOURCE = join(repository, 'test/applications/nextjs-node')
const NEXT = [process.execPath, 'node_modules/next/dist/bin/next']
const SECRET = '5c'.repeat(32)
const COMPILE_MS = 600_000
const AFTER_EDIT = { timeout: 2 * PATIENCE_MS, interval: 200 }

const { folder: project, write } = temporaryFolder()

beforeAll(async () => {
  write('package.json', '{}')
  const packages = ['next', 'react', 'react-dom', 'prom-client', await packedWeir()]
  await runIn(project, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
})

describe.each(['--turbopack', '--webpack'])('with %s', { timeout: 3 * COMPILE_MS }, (bundler) => {
  test('next dev keeps one node and its counts across edits', async () => {
    const server = await start(freshProject(), [...NEXT, 'dev', bundler, '--hostname', '127.0.0.1'])
    const replace = (from: string, to: string) =>
      write('weir.js', readFileSync(join(project, 'weir.js'), 'utf8').replace(from, to))
    const compiled = () => server.log().split('Compiled').length
    const edit = async (from: string, to: string) => {
      const before = compiled()
      replace(from, to)
      // A request while Turbopack compiles leaves its route with former code, until the next edit.
      if (bundler === '--turbopack') await expect.poll(compiled).toBeGreaterThan(before)
    }
    const seen = () => server.seen().catch(() => undefined)
    await expectOneNode(server)
    const { id } = await server.seen()
    // Next.js evaluates a route with parameters in another process, too.
    expect((await fetch(`${server.url}/items/1`)).status).toBe(200)

    await edit('100/d', '50/d')
    await expect.poll(seen, AFTER_EDIT).toEqual({ id, limit: 50, remaining: 48 })
    const api = "'api', limits: [{ rate: "
    await edit(`${api}'50/d'`, `'new', limits: [{ rate: '1/s' }] }, { name: ${api}'60/d'`)
    await expect.poll(seen, AFTER_EDIT).toEqual({ id, limit: 60, remaining: 58 })
    expect((await fetch(`${server.url}/proxied`)).headers.get('ratelimit')).toContain('r=57')
    expect(await server.allowedChecks()).toBeGreaterThanOrEqual(3)
    expect((await fetch(server.admin)).status).toBe(200)

    await edit('rules: [', "onFailure: 'open', rules: [")
    await expect.poll(() => seen().then(server.log), AFTER_EDIT).toContain('restart "next dev"')
    expect(await seen()).toEqual({ id, limit: 60, remaining: 57 })

    await edit('60/d', '60/day and night')
    await expect.poll(seen, AFTER_EDIT).toBeUndefined()
    // After an exception, Turbopack reports no further compilation.
    replace('60/day and night', '70/d')
    await expect.poll(seen, AFTER_EDIT).toEqual({ id, limit: 70, remaining: 67 })
    expect(await server.members()).toHaveLength(1)
    expect(server.log()).not.toMatch(/EADDRINUSE|in use|MaxListeners/)
  })

  test('next build needs no secret, and its servers hand their counts over at SIGTERM', async () => {
    const variables = { NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1' }
    const printed = await runIn(
      freshProject(),
      ['sh', '-c', `${NEXT.join(' ')} build ${bundler} 2>&1`],
      variables,
    )
    expect(printed).not.toMatch(/warn|weir/i)
    const { folder: standalone } = folderOfTest()
    cpSync(join(project, '.next/standalone'), standalone, { recursive: true })

    const first = await start(project, [...NEXT, 'start', '--hostname', '127.0.0.1'])
    await expectOneNode(first)
    const second = await start(standalone, [process.execPath, 'server.js'], first.peer)
    await expect.poll(second.members).toEqual(['active', 'active'])
    expect((await fetch(second.admin)).status).toBe(200)
    await fetch(`${second.url}/proxied`)
    await fetch(`${first.url}/limited`)
    expect(await first.stop()).toBe(143)
    await expect.poll(second.members).not.toEqual(['active', 'active'])
    expect((await second.members()).filter((state) => state !== 'left')).toEqual(['active'])
    expect(await second.seen()).toMatchObject({ limit: 100, remaining: 96 })
    expect(await second.stop()).toBe(143)
  })
})

/** Takes two tokens. */
async function expectOneNode(server: Awaited<ReturnType<typeof start>>): Promise<void> {
  expect((await fetch(`${server.url}/proxied`)).headers.get('ratelimit')).toContain('r=99')
  expect((await fetch(`${server.url}/limited`)).headers.get('ratelimit')).toContain('r=98')
  expect(await server.allowedChecks()).toBe(2)
  expect(await server.members()).toEqual(['active'])
  // The error comes from the copy of Weir that has created the node.
  expect(await fetchJson(`${server.url}/error`)).toEqual({ isRequestError: true })
}

function freshProject(): string {
  rmSync(join(project, '.next'), { recursive: true, force: true })
  cpSync(SOURCE, project, { recursive: true })
  return project
}

async function start(cwd: string, [program = '', ...words]: readonly string[], seed = 'none') {
  const [port = 0, ...ports] = await freePorts(3)
  const [admin, peer] = ports.map((one) => `127.0.0.1:${one}`)
  const { NODE_ENV: _, ...inherited } = withoutOptions(process.env)
  const ofNext = { PORT: `${port}`, HOSTNAME: '127.0.0.1', NEXT_TELEMETRY_DISABLED: '1' }
  const env = { ...inherited, ...ofNext, ADMIN: admin, PEER: peer, SEEDS: seed, SECRET }
  // In a process group of its own, so that the server of `next dev` ends with it.
  const child = spawn(program, words, { cwd, env, detached: true })
  let log = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      log += text
    })
  }
  const stop = async (signal: NodeJS.Signals = 'SIGTERM') => {
    const exited = once(child, 'exit')
    process.kill(-(child.pid as number), signal)
    return (await exited)[0]
  }
  onTestFinished(async ({ task }) => {
    if (isRunning(child)) await stop('SIGKILL')
    if (task.result?.state === 'fail') process.stderr.write(log)
  })
  await within(COMPILE_MS, async () => !isRunning(child) || isListening(port), 100)
  const url = `http://127.0.0.1:${port}`
  return {
    url,
    admin: `http://${admin}`,
    peer,
    stop,
    log: () => log,
    seen: () => fetchJson<{ id: string; limit: number; remaining: number }>(`${url}/seen`),
    async members() {
      const { members } = await fetchJson<ClusterStatus>(`http://${admin}/api/v1/cluster`)
      return members.map(({ state }) => state)
    },
    async allowedChecks() {
      const text = await (await fetch(`${url}/metrics`)).text()
      return metricOf(text, 'rate_limiter_checks_total')
    },
  }
}
