import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { YAML_BYTES_MAX } from '../../../src/base/documents/yaml-document.ts'
import { EXIT_CODES } from '../../../src/base/terminal/exit-code.ts'
import type { EventList } from '../../../src/insight/cluster-timeline.ts'
import type { UsageList } from '../../../src/insight/keys/usage/cluster-usage.ts'
import { PatientClients } from '../../support/load/patient-clients.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, startNode, within } from '../../support/processes/real-node.ts'

// One node under load, to which everything happens that can happen to a process on a working day.

const LIMIT = 1_000_000
const RULES = `version: 1
rules:
  - { name: exact, limits: [{ rate: ${LIMIT}/d, algorithm: fixed-window }] }
  - { name: changed, limits: [{ rate: 10/d }] }
`
/** The heap that Node gives a process in a container with 512 MB. */
const HEAP_MB = 256
const MEMORY_MB = 512
const DISK_MB = 64
const PAUSE_MS = 3_000
const PATIENCE_MS = 120_000
/** Usage and events are stored once a minute. */
const STORED_MS = 70_000

/**
 * Runs a command in a terminal of its own, and ends with its exit code. SIGUSR1 closes the terminal,
 * as a lost SSH connection does.
 */
const TERMINAL = `
import os, pty, signal, sys
pid, terminal = pty.fork()
if pid == 0: os.execvp(sys.argv[1], sys.argv[1:])
signal.signal(signal.SIGUSR1, lambda *_: os.close(terminal))
try:
    while True: os.write(1, os.read(terminal, 4096))
except OSError: pass
os._exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) & 255)
`

let cluster: RealCluster
let disk: string
let logFile: string
let isMounted = false
let pid: number | undefined

beforeEach(() => {
  cluster = new RealCluster()
  disk = join(cluster.folder, 'disk')
  logFile = join(disk, 'node.log')
})
afterEach(async () => {
  if (pid !== undefined && isAlive(pid)) process.kill(pid, 'SIGKILL')
  if (isMounted) spawnSync('umount', ['--lazy', disk])
  await cluster.stop()
})

/** A small disk for the log and the data of the node. Returns why there is none. */
function mountDisk(): string | undefined {
  if (process.getuid?.() !== 0) return 'only root can mount a small disk'
  mkdirSync(disk, { recursive: true })
  const { status, stderr, error } = spawnSync(
    'mount',
    ['-t', 'tmpfs', '-o', `size=${DISK_MB}m`, 'tmpfs', disk],
    { encoding: 'utf8' },
  )
  isMounted = status === 0
  return isMounted ? undefined : `cannot mount a small disk: ${error?.message ?? stderr.trim()}`
}

/** Returns the file that takes all room. */
function fillDisk(): string {
  const filler = join(disk, 'filler')
  spawnSync('dd', ['if=/dev/zero', `of=${filler}`, 'bs=64k'])
  return filler
}

async function start(): Promise<RealNode> {
  const toLog = `exec "$0" "$@" 2>>'${logFile}'`
  const heap = ['env', `NODE_OPTIONS=--max-old-space-size=${HEAP_MB}`]
  const flags = [
    ...['--rules', cluster.rulesFile, '--data-dir', join(disk, 'data'), '--peer-listen', 'none'],
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0'],
  ]
  const prefix = ['python3', '-c', TERMINAL, 'sh', '-c', toLog, ...heap]
  const node = await startNode('n1', flags, prefix)
  cluster.nodes.push(node)
  pid = node.pid
  return node
}

function isAlive(process: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${process}/stat`, 'utf8'))
  } catch {
    return false
  }
}

/** The most memory that it has had so far. */
function memoryMb(process: number): number {
  const status = readFileSync(`/proc/${process}/status`, 'utf8')
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) / 1_024
}

function logged(event: string): number {
  return readFileSync(logFile, 'utf8').split(`"event":"${event}"`).length - 1
}

async function metric({ admin }: RealNode, name: string): Promise<number> {
  const text = await (await fetch(`${admin}/metrics`)).text()
  return Number(
    text
      .split('\n')
      .find((line) => line.startsWith(`${name} `))
      ?.split(' ')[1],
  )
}

/** The status of a change of a limit. */
async function setLimit({ admin }: RealNode, key: string): Promise<number> {
  const response = await fetch(`${admin}/api/v1/rate-limits`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ rule: 'changed', key, limits: [{ rate: '77/d' }] }),
  })
  await response.arrayBuffer()
  return response.status
}

/** What a check of the key would say now. */
async function look({ url }: RealNode, rule: string, key: string) {
  const response = await fetch(`${url}/v1/check`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ rule, key, cost: 0 }),
  })
  return (await response.json()) as { readonly limit: number; readonly remaining: number }
}

async function usedBy({ admin }: RealNode, key: string): Promise<number> {
  const response = await fetch(`${admin}/api/v1/usage?rule=exact&key=${key}`)
  return ((await response.json()) as UsageList).used
}

async function limitOf(node: RealNode, key: string): Promise<number> {
  return (await look(node, 'changed', key)).limit
}

function replaceRules(text: string): void {
  writeFileSync(`${cluster.rulesFile}.new`, text)
  renameSync(`${cluster.rulesFile}.new`, cluster.rulesFile)
}

/** Rules with as many overrides as a file can have. */
function largestRules(): string {
  const lines = [`${RULES}overrides:\n`]
  let length = lines[0]?.length ?? 0
  for (let number = 0; ; number += 1) {
    const line = `  - { rule: changed, key: customer-${number}, limits: [{ rate: ${(number % 9) + 1}/s }] }\n`
    length += line.length
    if (length > YAML_BYTES_MAX) return lines.join('')
    lines.push(line)
  }
}

type Event = (node: RealNode) => Promise<unknown>

function signal(name: NodeJS.Signals): Event {
  return async (node) => process.kill(node.pid, name)
}

const EVENTS: Readonly<Record<string, Event>> = {
  SIGHUP: signal('SIGHUP'),
  SIGPIPE: signal('SIGPIPE'),
  async 'SIGSTOP and SIGCONT'(node) {
    process.kill(node.pid, 'SIGSTOP')
    await after(PAUSE_MS)
    process.kill(node.pid, 'SIGCONT')
  },
  async 'a closed terminal'(node) {
    node.process.kill('SIGUSR1')
  },
  async 'a full disk for log and data'(node) {
    const filler = fillDisk()
    // The last blocks of the files still have room.
    let tried = 0
    await within(PATIENCE_MS, async () => (await setLimit(node, `full-${++tried}`)) === 503)
    expect(await limitOf(node, `full-${tried}`)).toBe(10)
    await within(PATIENCE_MS, async () => {
      process.kill(node.pid, 'SIGHUP')
      return (await metric(node, 'rate_limiter_log_lines_lost_total')) > 0
    })
    rmSync(filler)
    expect(await setLimit(node, 'free')).toBe(201)
    expect(await limitOf(node, 'free')).toBe(77)
  },
  async 'no free file descriptors'(node) {
    const limit = (soft: string) => {
      expect(spawnSync('prlimit', ['--pid', `${node.pid}`, `--nofile=${soft}:`]).status).toBe(0)
    }
    limit('8')
    const request = get(`${node.url}/livez`, { agent: false }).on('error', () => undefined)
    const answered = once(request, 'response', { signal: AbortSignal.timeout(PAUSE_MS) })
    await expect(answered).rejects.toThrow()
    request.destroy()
    replaceRules(RULES.replace('10/d', '20/d'))
    process.kill(node.pid, 'SIGHUP')
    await after(PAUSE_MS)
    limit('1024')
    await within(PATIENCE_MS, async () => (await limitOf(node, 'other')) === 20)
  },
  async 'a rules file of the maximum size'(node) {
    replaceRules(largestRules())
    await within(PATIENCE_MS, async () => (await limitOf(node, 'customer-0')) === 1)
  },
}

test('a node works on, whatever happens to its process', { timeout: 600_000 }, async ({ skip }) => {
  const missing = mountDisk()
  if (missing !== undefined) return skip(missing)
  await cluster.prepare(RULES)
  const node = await start()
  const clients = new PatientClients(node.url, 'exact', LIMIT)
  for (const [name, happen] of Object.entries(EVENTS)) {
    await happen(node)
    await clients.answered(50)
    const memory = memoryMb(node.pid)
    console.log(`${name}: ${clients.summary()}, ${memory.toFixed(0)} MB`)
    expect(memory).toBeLessThan(MEMORY_MB)
  }
  const counts = await clients.stop()
  process.kill(node.pid, 'SIGTERM')
  const [code] = await once(node.process, 'exit')
  expect(code).toBe(EXIT_CODES.ok)
  expect(logged('stopped')).toBe(1)

  const again = await start()
  expect(await limitOf(again, 'free')).toBe(77)
  for (const [key, count] of counts) {
    expect((await look(again, 'exact', key)).remaining).toBe(LIMIT - count)
    // Estimated at such a rate. Nothing is missing although the disk was full for a while.
    expect(Math.abs((await usedBy(again, key)) - count)).toBeLessThan(count / 10)
  }
})

test('usage and events of a time with a full disk are stored later', async ({ skip }) => {
  const missing = mountDisk()
  if (missing !== undefined) return skip(missing)
  await cluster.prepare(RULES)
  const node = await start()
  const filler = fillDisk()
  replaceRules(RULES.replace('10/d', '20/d'))
  const statuses: number[] = []
  for (let sent = 0; sent < 30; sent++) {
    statuses.push((await fetch(`${node.url}/v1/gate?rule=exact&key=acme`)).status)
    await after(20)
  }
  await after(STORED_MS)
  expect(await usedBy(node, 'acme')).toBe(0)
  rmSync(filler)
  await after(STORED_MS)
  process.kill(node.pid, 'SIGKILL')
  await once(node.process, 'exit')

  replaceRules(RULES)
  const again = await start()
  expect(await usedBy(again, 'acme')).toBe(statuses.filter((status) => status < 300).length)
  const { events } = (await (await fetch(`${again.admin}/api/v1/events`)).json()) as EventList
  expect(events.filter(({ type }) => type === 'rules')).toHaveLength(3)
}, 300_000)
