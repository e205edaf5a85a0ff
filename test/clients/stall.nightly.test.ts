// A node stops for a moment, while checks keep coming. The test follows the deadline in real time.

import { randomUUID } from 'node:crypto'
import { copyFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { folderOfTest, temporaryFolder } from '../support/temporary-folder.ts'
import { buildWithWeir, WITHOUT_GO } from './go-module.ts'
import { Player, type Result } from './player.ts'
import {
  installPython,
  nodeWith,
  noPython,
  PYTHON_PACKAGE,
  pythonProgram,
} from './python-package.ts'
import { TcpRelay } from './tcp-relay.ts'

const DEADLINE_MS = 500
const STALL_MS = 700
/** For timers, and for the checks that have waited. */
const SLACK_MS = 250
const LIMIT = 1_000_000
const RULES = [
  { name: 'api', limits: [{ rate: `${LIMIT}/d`, algorithm: 'fixed-window', opens: 'first-hit' }] },
]

const { folder } = temporaryFolder()
let built: Promise<void> | undefined
let installed: Promise<void> | undefined

interface StalledClient {
  readonly name: string
  command(): Promise<readonly string[]>
  /** After a stall at 500 checks/s. Undefined if the platform opens the connections. */
  readonly connectionsMax?: number
  /** Checks in a second. Default: 500. */
  readonly rates?: readonly number[]
  readonly missing?: string | undefined
}

function javascript(name: string): StalledClient['command'] {
  return async () => [process.execPath, join(import.meta.dirname, 'javascript-player.mjs'), name]
}

async function go(): Promise<string[]> {
  copyFileSync(join(import.meta.dirname, 'go-player/main.go'), join(folder, 'main.go'))
  built ??= buildWithWeir(folder)
  await built
  return [join(folder, 'program')]
}

function python(platform: string): StalledClient['command'] {
  return async () => {
    installed ??= installPython(folder, PYTHON_PACKAGE)
    await installed
    return pythonProgram(folder, 'player.py', platform)
  }
}

const CLIENTS: readonly StalledClient[] = [
  { name: 'Node', command: javascript('client'), connectionsMax: 8 },
  { name: 'Go', command: go, connectionsMax: 8, rates: [500, 4_000], missing: WITHOUT_GO },
  // A connection of Python carries one check at a time, so it needs some for those that have waited.
  { name: 'Python threads', command: python('Client'), connectionsMax: 32, missing: noPython },
  {
    name: 'Python asyncio',
    command: python('AsyncClient'),
    connectionsMax: 32,
    missing: noPython,
  },
  // A call of fetch takes several times as much processor time.
  { name: 'fetch', command: javascript('fetch'), rates: [100] },
]

interface Trial {
  readonly rate: number
  /** The time that each answer needs. */
  readonly answerMs?: number
  /** The node is stopped for so long. */
  readonly stallMs?: number
  /** Instead, the open connections carry nothing any more. */
  readonly losesConnections?: true
}

/** A node that counts its connections. A relay would accept them in its place, and much faster. */
async function countingNode() {
  const { write } = folderOfTest()
  const tally = write('connections', '')
  const counter = write(
    'counter.cjs',
    `require('node:diagnostics_channel').subscribe('net.server.socket', () =>
      require('node:fs').appendFileSync(${JSON.stringify(tally)}, '.'))`,
  )
  const node = await nodeWith(RULES, ['env', `NODE_OPTIONS=--require "${counter}"`])
  return { node, accepted: () => statSync(tally).size }
}

/** The load runs for a second before the trouble, and for two after it. */
async function run({ name, command }: StalledClient, trial: Trial) {
  const { rate, answerMs = 0, stallMs = 0, losesConnections } = trial
  const { node, accepted } = await countingNode()
  const relay = await TcpRelay.start(node.url)
  relay.delayMs = answerMs
  const player = await Player.start(await command())
  onTestFinished(() => player.stop())
  // A node that has just started is slow.
  await player.create({ urls: [node.url] })
  await player.play({ op: 'load', count: 2 * rate, rate, rule: 'api', key: randomUUID() })
  const { url } = answerMs > 0 || losesConnections ? relay : node
  await player.create({ urls: [url], deadlineMs: DEADLINE_MS })
  for (let call = 0; call < 50; call++) await player.check({ rule: 'api', key: 'first' })

  const count = (rate * (3_000 + stallMs)) / 1_000
  const load = player.play({ op: 'load', count, rate, rule: 'api', key: randomUUID() })
  await delay(1_000)
  const before = accepted()
  if (losesConnections) relay.forgetConnections('silence')
  if (stallMs > 0) node.process.kill('SIGSTOP')
  await delay(stallMs)
  node.process.kill('SIGCONT')
  const resumedMs = Date.now()
  const { results = [] } = await load

  expect(results).toHaveLength(count)
  const failed = results.filter(({ failure, error }) => (failure ?? error) !== undefined)
  const figures = {
    connections: accepted() - before,
    failed: failed.length,
    /** When the last check that failed has begun, since the node runs again. */
    failsForMs: Math.round(Math.max(0, ...failed.map(({ startMs = 0 }) => startMs - resumedMs))),
    slowestMs: Math.round(Math.max(...results.map(durationOf))),
    medianMs: Math.round(results.map(durationOf).toSorted((a, b) => a - b)[count >> 1] ?? 0),
    notAsked: failed.filter(({ failure }) => failure === 'circuit_open').length,
  }
  process.stdout.write(`${name} ${JSON.stringify(trial)}: ${JSON.stringify(figures)}\n`)
  // Each check has another cost, so the answer to another one would show.
  const isForeign = ({ failure, remaining }: Result, at: number) =>
    failure === undefined && remaining !== LIMIT - (at + 1)
  expect(results.filter(isForeign)).toEqual([])
  expect(figures.slowestMs).toBeLessThan(DEADLINE_MS + SLACK_MS)
  return figures
}

function durationOf({ startMs = 0, endMs = Number.POSITIVE_INFINITY }: Result): number {
  return endMs - startMs
}

describe.for(CLIENTS)('$name', (client) => {
  const { connectionsMax, rates = [500], missing } = client
  const it = (title: string, body: () => Promise<void>) =>
    test(title, ({ skip }) => (missing === undefined ? body() : skip(missing)))

  for (const rate of rates) {
    it(`gets over a stall at ${rate} checks/s`, async () => {
      const { connections, failed, failsForMs } = await run(client, { rate, stallMs: STALL_MS })
      expect(failed).toBeGreaterThan(0)
      // The breaker of weir/fetch opens, and the next probe comes after a second.
      expect(failsForMs).toBeLessThan(SLACK_MS + (connectionsMax === undefined ? 1_000 : 0))
      expect(connections).toBeGreaterThan(0)
      if (connectionsMax !== undefined) expect(connections).toBeLessThanOrEqual(connectionsMax)
    })
  }
  if (connectionsMax === undefined) return

  it('keeps up with a node that needs 20 ms for each answer', async () => {
    const { failed, medianMs } = await run(client, { rate: 500, answerMs: 20 })
    expect(failed).toBe(0)
    expect(medianMs).toBeLessThan(60)
  })

  it('gets over a stall of such a node', async () => {
    const { failsForMs } = await run(client, { rate: 500, answerMs: 20, stallMs: STALL_MS })
    expect(failsForMs).toBeLessThan(SLACK_MS)
  })

  for (const [earlier, pauseMs] of [
    [5, 0],
    [1, 3_500],
  ] as const) {
    it(`gets 30 checks at once from an owner 280 ms away, ${pauseMs} ms after quick ones`, async () => {
      const relay = await TcpRelay.start((await nodeWith(RULES)).url)
      const player = await Player.start(await client.command())
      onTestFinished(() => player.stop())
      await player.create({ urls: [relay.target] })
      await player.many(500, { op: 'check', rule: 'api', key: 'warm-up' })
      await player.create({ urls: [relay.url], deadlineMs: DEADLINE_MS })
      for (let done = 0; done < earlier; done++) await player.check({ rule: 'api', key: 'near' })
      await delay(pauseMs)
      relay.delayMs = 280
      relay.delaysOnlyChecks = true
      const load = { op: 'load', count: 30, rate: 1_000, rule: 'api', key: 'far' } as const
      const { results = [] } = await player.play(load)
      expect(results).toHaveLength(30)
      expect(results.flatMap(({ failure, error }) => failure ?? error ?? [])).toEqual([])
    })
  }

  it('replaces connections that are silently lost', async () => {
    const { failed, failsForMs } = await run(client, { rate: 500, losesConnections: true })
    expect(failed).toBeGreaterThan(0)
    expect(failsForMs).toBeLessThan(DEADLINE_MS + SLACK_MS)
  })

  it('stops waiting for a node that stays silent', async () => {
    const { notAsked, failsForMs } = await run(client, { rate: 500, stallMs: 2_500 })
    expect(notAsked).toBeGreaterThan(250)
    expect(failsForMs).toBeLessThan(1_000 + DEADLINE_MS + SLACK_MS)
  })
})
