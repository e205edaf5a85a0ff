import { chmodSync, chownSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { Docker } from '../../deploy/docker.ts'
import { example } from '../../support/manual/page-examples.ts'
import { dashboardQuery } from '../../support/telemetry/prometheus.ts'

// Builds the image, starts the compose file, and does with it what docs/operation/docker.md says.

const PAGE = 'docs/operation/docker.md'
const docker = new Docker()
const { missing } = docker
const PORTS = [8081, 8082, 8083]
/** The rule `login` returns a token every twelve seconds. */
const MS_PER_TOKEN = 12_000
const BUILD_MS_MAX = 20 * 60_000
const secretFile = join(docker.project, 'deploy/secret.key')
const tokenFile = join(docker.project, 'deploy/data.token')
const rulesFile = join(docker.project, 'deploy/rules.yaml')
const waiting = { timeout: 60_000, interval: 500 }

describe.skipIf(missing !== undefined)('the compose file', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    await docker.prepare()
    // Without a registry, there is no image of Grafana.
    const services = 'weir-1 weir-2 weir-3 prometheus alertmanager'
    await docker.shell(example(PAGE, 'sh', 'compose up').replace('--detach', `$& ${services}`))
  }, BUILD_MS_MAX)
  afterAll(() => docker.remove(), 120_000)

  test('starts three nodes that find each other', async () => {
    await expectMembers('3 of 3 running')
    for (const port of PORTS) expect((await get(port, '/readyz')).status).toBe(200)
  })

  test('answers the commands of "Try it"', async () => {
    // `weir doctor` fails for warnings, such as those of a busy machine.
    const output = await docker.shell(`${example(PAGE, 'sh', 'curl').trim()} || true`)
    expect(output.match(/^HTTP\/1\.1 \d+/gm)).toEqual(['HTTP/1.1 204', 'HTTP/1.1 204'])
    expect(output).toContain('other members are linked')
  })

  test('has one limit for all nodes', async () => {
    expect(await admitted('bob', 12, PORTS)).toBe(5)
  })

  test('refuses callers without the access token, except for probes and metrics', async () => {
    const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:8081${path}`)).status
    const paths = ['/v1/gate?rule=login&key=eve', '/readyz', '/metrics']
    expect(await Promise.all(paths.map(statusOf))).toEqual([401, 200, 200])
    expect(await inNode('weir', 'check', '--rule', 'login', '--key', 'eve')).toContain('allowed')
  })

  test('has an image that names the choice if it has no credentials', async () => {
    const start = docker.run('run', '--rm', 'weir:local')
    await expect(start).rejects.toThrow(/--data-token-file.*--open-access.*data_token_missing/)
  })

  test('has rules that can be checked', async () => {
    const check = ['rules', 'check', '/etc/weir/rules.yaml']
    const output = await docker.run('compose', 'run', '--rm', '--no-deps', 'weir-1', ...check)
    expect(output).toContain('login')
  })

  test('gives a node no rights', async () => {
    const format = ['--format', '{{.State.Pid}}']
    const pid = await docker.run('inspect', ...format, await idOf('weir-1'))
    const status = readFileSync(`/proc/${pid}/status`, 'utf8')
    expect(status).toMatch(/^Uid:\t1000\t/m)
    expect(status).toMatch(/^CapBnd:\t0+$/m)
    expect(status).toMatch(/^NoNewPrivs:\t1$/m)
  })

  test('has a health check that succeeds in a container', async () => {
    const [image] = JSON.parse(await docker.run('image', 'inspect', 'weir:local'))
    const { Test: check } = image.Config.Healthcheck ?? image.Healthcheck ?? image.HealthCheck
    expect(check[0]).toBe('CMD')
    await inNode(...check.slice(1))
  })

  test('has an Alertmanager that Prometheus reaches', async () => {
    await vi.waitFor(async () => {
      expect((await get(9093, '/-/ready')).status).toBe(200)
      const known = await get(9090, '/api/v1/alertmanagers')
      expect(await known.text()).toContain('http://alertmanager:9093/')
    }, waiting)
  })

  test('has data for the queries of the dashboard', async () => {
    const file = join(docker.project, 'deploy/grafana/dashboards/weir.json')
    const { panels } = JSON.parse(readFileSync(file, 'utf8'))
    const queries: string[] = panels.flatMap(({ targets = [] }) =>
      targets.map(({ expr }: { expr: string }) => dashboardQuery(expr, '20s')),
    )
    await vi.waitFor(async () => {
      // Rates need checks between two readings of Prometheus.
      await admitted('dashboard', 6, PORTS)
      const empty = []
      for (const query of queries) {
        const answer = await get(9090, `/api/v1/query?query=${encodeURIComponent(query)}`)
        const { data } = (await answer.json()) as { data: { result: readonly unknown[] } }
        if (data.result.length === 0) empty.push(query)
      }
      // These rules have no adaptive limit.
      const rare = /_adaptive_/
      expect(empty.filter((query) => !rare.test(query))).toEqual([])
    }, waiting)
  })

  describe('during faults and changes', testFaults)
})

if (missing !== undefined) test('the compose file', ({ skip }) => skip(missing))

function testFaults(): void {
  test('stops a node in order, and starts it with its identity and without lost counts', async () => {
    const before = await identity()
    const keys = await useUp('stop')
    await docker.run('compose', 'stop', 'weir-2')
    await expectUsedUp(keys, [8081, 8083])
    const format = ['--format', '{{.State.ExitCode}}']
    expect(await docker.run('inspect', ...format, await idOf('weir-2'))).toBe('0')
    expect(await members()).toBe('2 of 3 running')
    await docker.run('compose', 'start', 'weir-2')
    await expectMembers('3 of 3 running')
    expect(await identity()).toBe(before)
  })

  test.each([
    ['kill', 'start'],
    ['pause', 'unpause'],
  ])('keeps the counts after %s, and has all nodes after %s', async (fault, repair) => {
    const keys = await useUp(fault)
    await docker.run('compose', fault, 'weir-2')
    await expectUsedUp(keys, [8081, 8083])
    await expectMembers('2 of 3 running')
    await docker.run('compose', repair, 'weir-2')
    await expectMembers('3 of 3 running')
  })

  test('keeps the counts when all nodes restart, with a key that only they can read', async () => {
    chownSync(secretFile, 1000, 1000)
    chmodSync(secretFile, 0o400)
    const keys = await useUp('restart')
    await docker.run('compose', 'restart', 'weir-1', 'weir-2', 'weir-3')
    await expectMembers('3 of 3 running')
    await expectUsedUp(keys, PORTS)
  })

  test('applies rules whose file an editor has replaced', async () => {
    const rules = readFileSync(rulesFile, 'utf8')
    writeFileSync(`${rulesFile}.new`, rules.replace('rate: 5/m, burst: 5', 'rate: 3/m, burst: 3'))
    renameSync(`${rulesFile}.new`, rulesFile)
    let key = 0
    await vi.waitFor(async () => expect(await admitted(`edit-${++key}`, 5, PORTS)).toBe(3), waiting)
    // The other nodes may read the file a moment later than the owner of that key.
    await vi.waitFor(async () => {
      // It fails for warnings, such as those of a busy machine.
      expect(await inNode('weir', 'doctor').catch(String)).toMatch(/PASS +rules/)
    }, waiting)
  })

  test('has an image that also runs one node alone', async () => {
    const command = example(PAGE, 'sh', '--publish')
    const id = await docker.shell(command.replace('--rm', '--detach').replace(':8080:', ':8084:'))
    try {
      await vi.waitFor(async () => expect((await get(8084, '/readyz')).status).toBe(200), waiting)
      expect(await admitted('ada', 7, [8084])).toBe(3)
    } finally {
      await docker.run('rm', '--force', id)
    }
  })
}

function get(port: number, path: string): Promise<Response> {
  const headers = { 'weir-token': readFileSync(tokenFile, 'utf8').trim() }
  return fetch(`http://127.0.0.1:${port}${path}`, { headers, signal: AbortSignal.timeout(5_000) })
}

/** How many of these checks are admitted. The ports are asked in turn. */
async function admitted(key: string, count: number, ports: readonly number[]): Promise<number> {
  let sum = 0
  for (let at = 0; at < count; at += 1) {
    const { status } = await get(ports[at % ports.length] ?? 0, `/v1/gate?rule=login&key=${key}`)
    if (status === 204) sum += 1
  }
  return sum
}

interface UsedKeys {
  readonly names: readonly string[]
  readonly sinceMs: number
}

/**
 * Takes all tokens of some keys, which have different owners. A check that a busy node answers late
 * can take its tokens twice, so fewer may be admitted.
 */
async function useUp(name: string): Promise<UsedKeys> {
  const sinceMs = performance.now()
  const names = Array.from({ length: 10 }, (_, index) => `${name}-${index}`)
  for (const key of names) expect(await admitted(key, 6, [8081, 8083])).toBeLessThanOrEqual(5)
  return { names, sinceMs }
}

async function expectUsedUp({ names, sinceMs }: UsedKeys, ports: readonly number[]): Promise<void> {
  let sum = 0
  for (const key of names) sum += await admitted(key, 5, ports)
  const refilled = Math.floor((performance.now() - sinceMs) / MS_PER_TOKEN)
  expect(sum).toBeLessThanOrEqual(names.length * refilled)
}

async function expectMembers(text: string): Promise<void> {
  await vi.waitFor(async () => expect(await members()).toBe(text), waiting)
}

function idOf(service: string): Promise<string> {
  const labels = [`service=${service}`, 'project=weir-nightly']
  const filters = labels.flatMap((label) => ['--filter', `label=com.docker.compose.${label}`])
  return docker.run('ps', '--all', '--quiet', ...filters)
}

async function inNode(...words: readonly string[]): Promise<string> {
  return docker.run('exec', await idOf('weir-1'), ...words)
}

async function members(): Promise<string | undefined> {
  return /\d of \d running/.exec(await inNode('weir', 'cluster', 'status'))?.[0]
}

/** The peer id of the second node, as the first one knows it. */
async function identity(): Promise<string | undefined> {
  return /\/dns\/weir-2\/\S*\/p2p\/(\w+)/.exec(await inNode('weir', 'cluster', 'status'))?.[1]
}
