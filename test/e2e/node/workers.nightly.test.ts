import { type ChildProcess, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../../../bench/harness/program.ts'
import { startWeir, WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { EXIT_CODES } from '../../../src/base/terminal/exit-code.ts'
import type {
  ServeAnnouncement,
  WorkersAnnouncement,
} from '../../../src/cli/server/serve-context.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { admittedBy } from '../../support/processes/node-requests.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { endNode, startNode, within } from '../../support/processes/real-node.ts'
import { readMetric } from '../../support/telemetry/metric-values.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// Workers are real processes behind one port. What their clients see is the evidence.

const BURST = 60
const rulesOf = (burst: number) =>
  `version: 1\nrules:\n  - { name: r, limits: [{ rate: 1/h, burst: ${burst} }] }\n`

interface Line {
  readonly node: string
  readonly event: string
  /** ISO 8601. */
  readonly time: string
  readonly [name: string]: unknown
}

interface Host extends WorkersAnnouncement {
  readonly url: string
  readonly process: ChildProcess
  readonly log: readonly Line[]
}

let folder: string
let host: Host | undefined

beforeEach(() => {
  folder = folderOfTest().folder
  writeFileSync(join(folder, 'rules.yaml'), rulesOf(BURST))
})

afterEach(async () => {
  // The parent's death is that of its workers.
  if (host !== undefined && isProcess(host.pid)) host.process.kill('SIGKILL')
  await allEnd()
  host = undefined
})

function serveArgs(...flags: string[]): string[] {
  return [
    ...['serve', '--json', '--name', 'w', '--workers', '2'],
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
    ...['--rules', join(folder, 'rules.yaml'), ...flags],
  ]
}

async function start(...flags: string[]): Promise<Host> {
  const { announcement, process, log } = await startWeir<WorkersAnnouncement>(serveArgs(...flags))
  host = {
    ...announcement,
    url: announcement.http[0] as string,
    process,
    get log() {
      return log.map((line) => JSON.parse(line) as Line)
    },
  }
  return host
}

/** No process of the host is left, not even one that came in another's place. */
async function allEnd(): Promise<void> {
  if (host === undefined) return
  const { pid, workers, log } = host
  const later = log.flatMap((line) => (line.event === 'started' ? [line.pid as number] : []))
  const pids = [pid, ...workers.map((worker) => worker.pid), ...later]
  await within(PATIENCE_MS, async () => !pids.some(isProcess))
}

function isProcess(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

interface Answer {
  readonly allowed: boolean
  readonly node: string
  readonly limit: number
}

/** A client that keeps its connection, and so asks one worker all the time. */
class Client {
  readonly #socket: Socket

  private constructor(socket: Socket) {
    this.#socket = socket
  }

  static async connect(url: string): Promise<Client> {
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    await once(socket, 'connect')
    return new Client(socket)
  }

  async check(key: string, cost = 1): Promise<Answer> {
    const body = JSON.stringify({ rule: 'r', key, cost })
    const head = `POST /v1/check HTTP/1.1\r\nhost: w\r\ncontent-type: application/json\r\ncontent-length: ${body.length}`
    this.#socket.write(`${head}\r\n\r\n${body}`)
    let text = ''
    while (!/\r\n\r\n\{.*\}$/s.test(text)) {
      const [chunk] = (await once(this.#socket, 'data')) as [Buffer]
      text += chunk.toString()
    }
    return JSON.parse(text.slice(text.indexOf('\r\n\r\n')))
  }

  close(): void {
    this.#socket.destroy()
  }
}

/** Clients that between them are connected to every worker. */
async function clientsOfAll({ url, workers }: Host): Promise<Client[]> {
  const clients: Client[] = []
  const reached = new Set<string>()
  await within(PATIENCE_MS, async () => {
    const client = await Client.connect(url)
    clients.push(client)
    reached.add((await client.check('nobody', 0)).node)
    return reached.size === workers.length
  })
  return clients
}

test('two workers answer at one port, are one cluster, and enforce one limit between them', async () => {
  const running = await start()
  expect(running.workers.map(({ name }) => name)).toEqual(['w-1', 'w-2'])
  expect(running.workers.map(({ http }) => http)).toEqual([running.http, running.http])
  for (const worker of running.workers) {
    const { members } = await clusterOf(worker)
    expect(members.map(({ name, state }) => [name, state]).sort()).toEqual([
      ['w-1', 'active'],
      ['w-2', 'active'],
    ])
  }
  const clients = await clientsOfAll(running)
  // Some keys are each worker's own, all are asked of both at once.
  for (const key of ['ada', 'bob', 'cid', 'dan']) {
    const answers: Answer[] = []
    const allowed = () => answers.filter((answer) => answer.allowed).length
    const askAll = () =>
      Promise.all(clients.map(async (client) => answers.push(await client.check(key))))
    // A machine that is full may shed some, and a forward that comes too late is counted twice.
    await within(30_000, async () => {
      await askAll()
      return allowed() >= 0.9 * BURST
    })
    for (let more = 0; more < BURST / 2; more++) await askAll()
    expect(allowed()).toBeLessThanOrEqual(BURST)
    expect(new Set(answers.map(({ node }) => node))).toEqual(new Set(['w-1', 'w-2']))
  }
  for (const client of clients) client.close()
})

test('workers have the usual priority when they have started', async () => {
  const { pid, workers } = await start()
  const priorities = () =>
    [pid, ...workers.map((worker) => worker.pid)].map((id) => getPriority(id))
  // A worker restores its priority just after it has said that it listens.
  await expect.poll(priorities).toEqual([getPriority(), getPriority(), getPriority()])
})

test('metrics are of one worker each, at its own port, and not at the shared one', async () => {
  const running = await start()
  expect((await fetch(`${running.url}/metrics`)).status).toBe(404)
  const [client] = await clientsOfAll(running)
  const { node } = await (client as Client).check('ada')
  const counts = await Promise.all(running.workers.map((worker) => checksCounted(worker)))
  const asked = running.workers.findIndex(({ name }) => name === node)
  expect(counts[asked]).toBeGreaterThan(0)
  expect((await fetch(`${running.url}/readyz`)).status).toBe(200)
})

function checksCounted({ admin }: ServeAnnouncement): Promise<number> {
  return readMetric(admin, 'rate_limiter_checks_total', 'rule="r"')
}

test('a worker that is killed comes back to its place, and meanwhile the other answers', async () => {
  const running = await start('--data-dir', join(folder, 'data'))
  const [first, second] = running.workers as [ServeAnnouncement, ServeAnnouncement]
  const idOf = async (worker: ServeAnnouncement) => {
    const { members } = await clusterOf(worker)
    return members.find(({ name }) => name === second.name)?.id
  }
  const before = await idOf(first)
  process.kill(second.pid, 'SIGKILL')
  const answered = async () => {
    const client = await Client.connect(running.url)
    const { node } = await client.check('ada', 0)
    client.close()
    return node
  }
  await within(PATIENCE_MS, async () => running.log.some(({ event }) => event === 'worker_ended'))
  expect(await answered()).toBe('w-1')
  const ended = running.log.find(({ event }) => event === 'worker_ended')
  expect(ended).toMatchObject({ node: 'w', worker: 'w-2', how: 'was ended by SIGKILL' })
  await within(PATIENCE_MS, async () => (await answered()) === 'w-2')
  expect(await idOf(first)).toBe(before)
  const { members } = await clusterOf(first)
  expect(members.map(({ state }) => state)).toEqual(['active', 'active'])
})

test('SIGHUP has both read their rules again', async () => {
  const running = await start()
  const clients = await clientsOfAll(running)
  writeFileSync(join(folder, 'rules.yaml'), rulesOf(7))
  running.process.kill('SIGHUP')
  const limits = () => Promise.all(clients.map((client) => client.check('ada', 0)))
  await within(PATIENCE_MS, async () => (await limits()).every(({ limit }) => limit === 7))
  const changed = running.log.filter(({ event }) => event === 'rules_changed')
  expect(changed.map(({ node }) => node).sort()).toEqual(['w-1', 'w-2'])
  running.process.kill('SIGHUP')
  await within(PATIENCE_MS, async () => {
    return running.log.filter(({ event }) => event === 'rules_unchanged').length >= 2
  })
  for (const client of clients) client.close()
})

test('SIGTERM, even to all processes at once, has them leave in order to who stays', async () => {
  const stays = await startNode('stays', [
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
    ...['--rules', join(folder, 'rules.yaml')],
  ])
  try {
    const socket = join(folder, 'w.sock')
    const running = await start(
      '--seeds',
      stays.peer[0] ?? '',
      '--listen',
      `127.0.0.1:0,unix:${socket}`,
    )
    const keys = Array.from({ length: 12 }, (_, at) => `key-${at}`)
    await Promise.all(keys.map((key) => take(running, key, 50)))
    expect(statSync(socket).isSocket()).toBe(true)

    for (const { pid } of [...running.workers, running]) process.kill(pid, 'SIGTERM')
    const [code] = await once(running.process, 'exit')
    expect(code).toBe(0)
    await allEnd()
    expect(existsSync(socket)).toBe(false)
    // One after the other: nobody hands over to one that is leaving, too.
    expect(timeOf(running, 'w-2', 'stopping') >= timeOf(running, 'w-1', 'stopped')).toBe(true)
    const left = await Promise.all(keys.map((key) => admittedBy([stays], 'r', key, 20)))
    expect(Math.max(...left)).toBeLessThanOrEqual(BURST - 50)
  } finally {
    stays.process.kill('SIGKILL')
  }
})

test('all drain at once, and still answer, before the first one leaves', async () => {
  const drainMs = 10_000
  const running = await start('--drain-ms', `${drainMs}`)
  const exited = once(running.process, 'exit')
  const startMs = performance.now()
  running.process.kill('SIGTERM')
  const areUnready = async () => {
    const replies = await Promise.all(running.workers.map(({ admin }) => fetch(`${admin}/readyz`)))
    return replies.every(({ status }) => status === 503)
  }
  await within(drainMs, areUnready)
  expect((await fetch(`${running.url}/v1/gate?rule=r&key=ada&cost=0`)).status).toBe(204)
  expect(await areUnready()).toBe(true)
  expect(await exited).toEqual([EXIT_CODES.ok, null])
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(drainMs)
})

function timeOf({ log }: Host, node: string, event: string): string {
  const line = log.find((one) => one.node === node && one.event === event)
  if (line === undefined) throw new Error(`${node} never logged ${event}`)
  return line.time
}

/**
 * Asks until so many were allowed: a machine that is full may shed some, or take a member's silence
 * for a split.
 */
async function take(host: Host, key: string, tokens: number): Promise<void> {
  let taken = 0
  await within(30_000, async () => {
    taken += await admittedBy([host], 'r', key, tokens - taken)
    return taken === tokens
  })
}

test('a worker that is stuck is killed in the end, and the one after it leaves in order', async () => {
  const running = await start()
  process.kill((running.workers[0] as ServeAnnouncement).pid, 'SIGSTOP')
  expect(await endNode(running, 'SIGTERM')).toBe(EXIT_CODES.failure)
  await allEnd()
  expect(running.log).toContainEqual(
    expect.objectContaining({ event: 'stop_timeout', worker: 'w-1' }),
  )
  expect(timeOf(running, 'w-2', 'stopped')).toBeDefined()
})

/** Lets a script stand in for systemd. The result says whether the service has reported its start. */
function watchStartReport(): () => boolean {
  const reported = join(folder, 'reported')
  writeFileSync(join(folder, 'systemd-notify'), `#!/bin/sh\ntouch ${reported}\n`, { mode: 0o755 })
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`)
  vi.stubEnv('NOTIFY_SOCKET', join(folder, 'notify'))
  onTestFinished(() => void vi.unstubAllEnvs())
  return () => existsSync(reported)
}

test('systemd learns of the start when all workers have joined, even if the wait is long', async () => {
  const isReported = watchStartReport()
  const startMs = performance.now()
  await start('--start-wait-ms', 'none')
  await expect.poll(isReported).toBe(true)
  expect(performance.now() - startMs).toBeLessThan(40_000)
})

test('with silent seeds, applications and systemd wait for 30 s, and the workers stay unready', async () => {
  const isReported = watchStartReport()
  const startMs = performance.now()
  const { url } = await start('--seeds', `127.0.0.1:${await freePort()}`)
  const hasStarted = async () => (await fetch(`${url}/startupz`)).ok

  await within(2 * PATIENCE_MS, async () => isReported() || (await hasStarted()), 200)

  expect(performance.now() - startMs).toBeGreaterThan(30_000)
  await expect.poll(async () => isReported() && (await hasStarted())).toBe(true)
  expect((await fetch(`${url}/readyz`)).status).toBe(503)
})

test('when the parent is killed no worker is left', async () => {
  const running = await start()
  running.process.kill('SIGKILL')
  await allEnd()
})

test('if a worker cannot start, all processes end and the error is printed', () => {
  writeFileSync(join(folder, 'data'), 'in the way')
  const args = [WEIR_COMMAND, ...serveArgs('--data-dir', join(folder, 'data'))]
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect(status).toBe(EXIT_CODES.configuration)
  expect(stderr).toContain('weir: the node cannot start: cannot write to the data directory')
  expect(stderr).toContain('weir: w-1 ended with exit code 3')
})
