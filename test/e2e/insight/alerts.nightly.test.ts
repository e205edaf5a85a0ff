import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { findProgram } from '../../../bench/harness/program.ts'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { FAILURES_PATH } from '../../../src/protocols/http/failure-report.ts'
import { OVERLOAD_REQUESTS_MIN } from '../../../src/protocols/server/resource-limits.ts'
import { createClient } from '../../../src/sdk/client/index.ts'
import { KEYS, startRollout } from '../../support/limits/rollouts.ts'
import { ClosedLoopClients } from '../../support/load/closed-loop-clients.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import {
  endNode,
  isAlive,
  type RealNode,
  startNode,
  within,
} from '../../support/processes/real-node.ts'
import { Prometheus } from '../../support/telemetry/prometheus.ts'

// Faults on three real nodes, which a real Prometheus reads. Its time passes faster in alerts.

const RULES = `version: 1
rules:
  - name: per-user
    limits: [{ rate: 1000/m, burst: 1000 }]
  - name: slow
    limits: [{ rate: 10/h }]
  - name: demo
    limits: [{ rate: 1000/m, burst: 1000 }]
`
const ALERTS = readFileSync(
  new URL('../../../deploy/prometheus/alerts.yml', import.meta.url),
  'utf8',
)
const NAMES = ['n1', 'n2', 'n3'] as const
const FIRING_MS_MAX = 120_000
/** So much work arrives in each turn of the event loop of an overloaded node. */
const OVERLOAD_TURN_MS = 1_000
const OVERLOAD_KEYS = 1_000
const HEADERS = { 'content-type': 'application/json' }
const FAST_CLOCK = 'const now = Date.now; Date.now = () => now() + 400'

const found = findProgram('prometheus', '--version')
const cluster = new RealCluster()
let prometheus: Prometheus | undefined

/** Ends a fault. */
type Repair = () => Promise<unknown>

beforeAll(async () => {
  if (found !== true) return
  await cluster.prepare(RULES)
  for (const name of NAMES) await cluster.launch(name, cluster.nodes[0]?.peer, dataDir(name))
  await cluster.settled(NAMES.length)
  prometheus = await Prometheus.start(cluster.folder, cluster.nodes, ALERTS)
}, 60_000)

afterAll(async () => {
  await prometheus?.stop()
  await cluster.stop()
})

function dataDir(name: string): readonly string[] {
  return ['--data-dir', join(cluster.folder, name)]
}

/** Restarts the last node at its addresses, with further flags. */
async function restart(...flags: readonly string[]): Promise<void> {
  const [first, , last] = cluster.nodes as [RealNode, RealNode, RealNode]
  if (isAlive(last)) await endNode(last, 'SIGTERM')
  const [, host, port] = /ip4\/([\d.]+)\/tcp\/(\d+)/.exec(last.peer[0] ?? '') ?? []
  cluster.nodes[2] = await startNode('n3', [
    ...['--listen', new URL(last.url).host, '--admin', new URL(last.admin).host],
    ...['--peer-listen', `${host}:${port}`, '--seeds', first.peer.join(',')],
    ...['--rules', cluster.rulesFile, '--secret-file', cluster.secretFile],
    ...dataDir('n3'),
    ...flags,
  ])
}

/** Repeats an action until the fault is repaired. Nodes may not answer meanwhile. */
function repeat(everyMs: number, act: () => Promise<unknown>): Repair {
  let isOver = false
  const done = (async () => {
    while (!isOver) {
      await act().catch(() => undefined)
      await after(everyMs)
    }
  })()
  return () => {
    isOver = true
    return done
  }
}

async function check(node: RealNode, body: object): Promise<void> {
  const signal = AbortSignal.timeout(1_000)
  const response = await fetch(`${node.url}/v1/check`, {
    method: 'POST',
    headers: HEADERS,
    body: JSON.stringify(body),
    signal,
  })
  // With an unread body, `fetch` throws outside of its promise when the node closes the connection.
  await response.arrayBuffer()
}

function nodeAt(index: 0 | 2): RealNode {
  return cluster.nodes[index] as RealNode
}

/**
 * More work than the last node can do. A node blames a late turn with few requests on its machine, and
 * rejects nothing. So a slow machine gets smaller checks, not fewer ones.
 */
async function overload(): Promise<Repair> {
  const clients = new ClosedLoopClients(nodeAt(2).url)
  const fullChecks = OVERLOAD_TURN_MS / (await clients.timeOf(OVERLOAD_KEYS))
  const connections = Math.ceil(Math.max(fullChecks, 4 * OVERLOAD_REQUESTS_MIN))
  const keys = Math.ceil((OVERLOAD_KEYS * fullChecks) / connections)
  clients.start({ connections, headers: {}, keys })
  return () => clients.stop()
}

/** Service discovery finds only so many nodes. */
async function keepTargets(count: number): Promise<Repair> {
  prometheus?.setTargets(cluster.nodes.slice(0, count))
  return async () => prometheus?.setTargets(cluster.nodes)
}

const FAULTS: Readonly<Record<string, () => Promise<Repair>>> = {
  async WeirRefusalsUnusual() {
    return repeat(20, () => check(nodeAt(0), { rule: 'slow', key: 'a' }))
  },
  WeirClusterDown: () => keepTargets(0),
  WeirNodesMissing: () => keepTargets(1),
  async WeirNodeDown() {
    nodeAt(2).process.kill('SIGKILL')
    await once(nodeAt(2).process, 'exit')
    return () => restart()
  },
  async WeirSplit() {
    const { process } = nodeAt(2)
    process.kill('SIGSTOP')
    return async () => process.kill('SIGCONT')
  },
  async WeirCopiesLost() {
    // In the cluster of the other faults, each node has all keys.
    const partial = new RealCluster()
    onTestFinished(() => {
      prometheus?.setTargets(cluster.nodes)
      return partial.stop()
    })
    await partial.prepare(RULES)
    const [, ...lost] = await partial.launchWithData(NAMES, ['--copies', '2'])
    prometheus?.setTargets(partial.nodes)
    for (const { process } of lost) process.kill('SIGSTOP')
    return async () => lost.map(({ process }) => process.kill('SIGCONT'))
  },
  async WeirFallbacks() {
    const { process } = nodeAt(2)
    const load = repeat(20, () => check(nodeAt(0), { rule: 'per-user', keys: KEYS }))
    process.kill('SIGSTOP')
    return async () => {
      process.kill('SIGCONT')
      await load()
    }
  },
  async WeirNodeIsolated() {
    await restart('--cluster-name', 'other', '--data-dir', join(cluster.folder, 'isolated'))
    return () => restart()
  },
  async WeirNodeRefused() {
    const file = join(cluster.folder, 'wrong.key')
    await writePreSharedKey(file)
    await restart('--secret-file', file, '--data-dir', join(cluster.folder, 'refused'))
    return () => restart()
  },
  async WeirStartProblem() {
    const file = join(cluster.folder, 'missing.key')
    await restart('--secret-file', file, '--start-wait-ms', '0', ...dataDir('waiting'))
    return () => restart()
  },
  async WeirClientsFailing() {
    const client = createClient({ url: nodeAt(2).url, onFailure: 'open' })
    const load = repeat(50, () => client.check({ rule: 'per-user', key: 'a' }))
    await endNode(nodeAt(2), 'SIGKILL')
    await restart()
    return async () => {
      await load()
      await client.close()
    }
  },
  async WeirRuleUnknown() {
    await check(nodeAt(2), { rule: 'renamed', key: 'a' })
    return () => restart()
  },
  async WeirProxyUntrusted() {
    const body = JSON.stringify({ count: 0, untrustedProxy: 1 })
    await fetch(nodeAt(0).url + FAILURES_PATH, { method: 'POST', headers: HEADERS, body })
    return async () => undefined
  },
  async WeirTokenMissing() {
    const file = join(cluster.folder, 'data.token')
    writeFileSync(file, 'x'.repeat(40), { mode: 0o600 })
    await restart('--data-token-file', file)
    const load = repeat(200, () => check(nodeAt(2), { rule: 'demo', key: 'a' }))
    return async () => {
      await load()
      await restart()
    }
  },
  async WeirSidecarUnused() {
    // These nodes take checks only on loopback, as sidecars do.
    let used = cluster.nodes.slice(0, 2)
    const load = repeat(50, () =>
      Promise.all(used.map((node) => check(node, { rule: 'demo', key: 'a' }))),
    )
    onTestFinished(async () => void (await load()))
    return async () => {
      used = cluster.nodes
    }
  },
  async WeirRulesRefused() {
    writeFileSync(cluster.rulesFile, 'version: 1\nrules: nonsense\n')
    return async () => writeFileSync(cluster.rulesFile, RULES)
  },
  async WeirRulesDiffer() {
    const file = join(cluster.folder, 'other.yaml')
    writeFileSync(file, RULES.replace('10/h', '11/h'))
    await restart('--rules', file)
    return () => restart()
  },
  async WeirClocksDiffer() {
    const before = process.env.NODE_OPTIONS
    process.env.NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(FAST_CLOCK)}`
    await restart()
    if (before === undefined) delete process.env.NODE_OPTIONS
    else process.env.NODE_OPTIONS = before
    return () => restart()
  },
  async WeirKeysEvicted() {
    await restart('--keys-max', '1000')
    let last = 0
    const load = repeat(50, () => {
      const keys = Array.from({ length: 500 }, () => `key-${++last}`)
      return check(nodeAt(2), { rule: 'slow', keys })
    })
    return async () => {
      await load()
      await restart()
    }
  },
  async WeirSnapshotsMissing() {
    const file = join(cluster.folder, 'n3', 'slow-limits.snapshot')
    const load = repeat(100, () => check(nodeAt(2), { rule: 'per-user', keys: KEYS }))
    await within(30_000, async () => readFileSync(file).length > 0).catch(() => undefined)
    rmSync(`${file}.tmp`, { force: true })
    mkdirSync(join(`${file}.tmp`, 'in-the-way'), { recursive: true })
    return async () => {
      rmSync(`${file}.tmp`, { recursive: true })
      await load()
    }
  },
  async WeirFilesDamaged() {
    const file = join(cluster.folder, 'n3', 'slow-limits.snapshot.rejected')
    writeFileSync(file, 'no snapshot')
    await restart()
    return async () => rmSync(file)
  },
  async WeirRolloutReverted() {
    const load = repeat(300, () => check(nodeAt(0), { rule: 'per-user', keys: KEYS }))
    await startRollout(nodeAt(0), { limits: [{ rate: '10/m', burst: 10 }], observe: '1h' })
    return load
  },
  WeirLatencyHigh: overload,
  WeirOverloaded: overload,
  async WeirStranger() {
    const file = join(cluster.folder, 'admin.token')
    writeFileSync(file, 'x'.repeat(40), { mode: 0o600 })
    await restart('--admin-token-file', file)
    const headers = { authorization: `Bearer ${'y'.repeat(40)}` }
    const guess = repeat(200, () => fetch(`${nodeAt(2).admin}/api/v1/cluster`, { headers }))
    return async () => {
      await guess()
      await restart()
    }
  },
}

test('every alert has a fault', () => {
  const names = Array.from(ALERTS.matchAll(/- alert: (\w+)/g), ([, name]) => name)
  expect(Object.keys(FAULTS).sort()).toEqual(names.sort())
})

test.for(Object.entries(FAULTS))(
  '%s fires, and resolves after the repair',
  {
    timeout: 2 * FIRING_MS_MAX + 120_000,
  },
  async ([name, inject], { skip }) => {
    if (found !== true) return skip(found)
    const isFiring = async () => (await prometheus?.firing())?.has(name) === true
    // A node that is still joining after the last repair has no share, so its pause is no split.
    await cluster.settled(NAMES.length)
    const fromMs = performance.now()
    const repair = await inject()
    let firingMs: number
    try {
      await within(FIRING_MS_MAX, isFiring, 250)
      firingMs = performance.now()
    } finally {
      await repair()
    }
    await within(FIRING_MS_MAX, async () => !(await isFiring()), 250)
    const [seconds, more] = [firingMs - fromMs, performance.now() - firingMs].map((ms) => {
      return (ms / 1_000).toFixed(0)
    })
    console.log(`${name}: fired after ${seconds} s, resolved ${more} s later`)
  },
)
