import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { copyFileSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../bench/harness/program.ts'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { CONNECTION_TIMEOUT_MS, REFUSED_AGAIN_MS } from '../../../cluster/libp2p/resource-limits.ts'
import { REFUSAL_MS } from '../../../cluster/membership/refusals.ts'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { outputOf } from '../../cli/command-output.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import {
  eventsOf,
  expectUsed,
  QUOTA_RULES,
  take,
  weir,
} from '../../support/processes/key-change.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { endNode, endNodes, type RealNode, within } from '../../support/processes/real-node.ts'
import {
  clusterOfTest,
  emptyCluster,
  temporaryCluster,
} from '../../support/processes/test-clusters.ts'
import { readMetric } from '../../support/telemetry/metric-values.ts'

const RULES = `version: 1
rules:
  - { name: login, limits: [{ rate: 5/12h }] }
  - { name: closed, limits: [{ rate: 0/month }] }
`

const cluster = temporaryCluster(2, RULES)
const wrongKey = ['--secret-file', join(cluster.folder, 'wrong.key')]
beforeAll(() => writePreSharedKey(wrongKey[1] as string))

const seeds = () => ['n1', 'n2'].flatMap((name) => cluster.named(name).peer)

async function expectRefused(node: RealNode): Promise<void> {
  await within(PATIENCE_MS, async () => eventsOf(node, 'node_refused').length > 0)
  expect((await fetch(`${node.url}/readyz`)).status).toBe(503)
  expect(await readMetric(node.url, 'rate_limiter_refused')).toBe(1)
  for (const rule of ['login', 'closed']) {
    const answer = await fetchJson<Answer>(`${node.url}/v1/check`, { rule, key: 'a' })
    expect(answer.consistency, rule).toBe('partitioned')
  }
  const status = await outputOf('cluster', 'status', '--admin', node.admin)
  expect([status[0], status.at(-1)]).toEqual(['ok', expect.stringContaining('other nodes refuse')])
}

test('a deployment with a wrong key gets no healthy node', async () => {
  const first = await cluster.launch('k1', seeds(), wrongKey)
  await expectRefused(first)
  const second = await cluster.launch('k2', [...first.peer, ...seeds()], wrongKey)
  await expectRefused(second)
  await expectRefused(first)
  expect(await readMetric(cluster.named('n1').url, 'rate_limiter_refused')).toBe(0)
  await endNodes([first, second], 'SIGKILL')
})

function startRefusedWorkers() {
  const parent = spawn(process.execPath, [
    ...[WEIR_COMMAND, 'serve', '--workers', '2', '--rules', cluster.rulesFile, ...wrongKey],
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
    ...['--seeds', seeds().join(',')],
  ])
  onTestFinished(() => void parent.kill('SIGKILL'))
  return parent
}

test('workers stop at a signal that comes before the first one has loaded its program', async ({
  skip,
}) => {
  skip(process.platform !== 'linux', 'the children of a process are read from /proc')
  const parent = startRefusedWorkers()
  const children = `/proc/${parent.pid}/task/${parent.pid}/children`
  await expect.poll(() => readFileSync(children, 'utf8'), { interval: 1 }).not.toBe('')
  parent.kill('SIGTERM')
  expect(await once(parent, 'exit')).toEqual([0, null])
})

test('refused workers stop at a signal', async () => {
  const parent = startRefusedWorkers()
  createInterface({ input: parent.stderr }).on('line', (line) => {
    if (line.includes('"node_refused"')) parent.kill('SIGTERM')
  })
  expect(await once(parent, 'exit')).toEqual([0, null])
})

const NO_WAIT = ['--start-wait-ms', '0']

function probesOf({ url }: RealNode): Promise<number[]> {
  return Promise.all(
    ['startupz', 'readyz'].map(async (path) => (await fetch(`${url}/${path}`)).status),
  )
}

test('with a quota, a node waits also if the old node is too busy to end the handshake', async () => {
  const own = await emptyCluster(QUOTA_RULES)
  const [port = 0] = await freePorts(['127.0.0.1'])
  // A node that has started begins with a random nonce.
  const busy = createServer((socket) => socket.on('error', () => undefined).write(randomBytes(24)))
  await once(busy.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void busy.close())
  const node = await own.launch('new', [`127.0.0.1:${port}`], NO_WAIT)
  const endMs = performance.now() + 3 * CONNECTION_TIMEOUT_MS
  for (; performance.now() < endMs; await delay(200))
    expect(await probesOf(node)).not.toContain(200)
})

test('with a quota, no number of nodes with a wrong key passes its probes, and the old node goes on', async () => {
  const own = await emptyCluster(QUOTA_RULES)
  const hosts = Array(5).fill('127.0.0.1')
  const addresses = (await freePorts(hosts)).map((port) => `127.0.0.1:${port}`)
  const launch = (at: number, flags: readonly string[]) =>
    own.launch(`n${at}`, addresses, ['--peer-listen', `${addresses[at]}`, ...NO_WAIT, ...flags])
  const old = await own.launch('old', addresses.slice(1), [
    '--peer-listen',
    `${addresses[0]}`,
    '--wait-for-seeds',
    'false',
  ])
  await expect.poll(() => probesOf(old), { timeout: PATIENCE_MS }).toEqual([200, 200])

  const wrong = await Promise.all([1, 2, 3].map((at) => launch(at, wrongKey)))

  await within(PATIENCE_MS, async () => eventsOf(old, 'handshake_failed').length > 0)
  for (
    const endMs = performance.now() + REFUSED_AGAIN_MS + 2 * REFUSAL_MS;
    performance.now() < endMs;
    await delay(200)
  ) {
    expect((await Promise.all(wrong.map(probesOf))).flat()).not.toContain(200)
    expect(await probesOf(old)).toEqual([200, 200])
  }
  for (const node of wrong) expect(eventsOf(node, 'start_problem').join()).toContain('"refused"')
  const corrected = await launch(4, [])
  await expect.poll(() => probesOf(corrected), { timeout: PATIENCE_MS }).toEqual([200, 200])
  await endNodes([old, corrected], 'SIGKILL')
  for (const node of wrong)
    await expect.poll(() => probesOf(node), { timeout: PATIENCE_MS }).toEqual([200, 200])
})

const ADA = ['--rule', 'quota', '--key', 'ada']

test('a node with a wrong key refuses changes, and what it has admitted counts after its restart', async () => {
  const own = await clusterOfTest(1, QUOTA_RULES)
  const member = own.named('n1')
  await take(member, 'ada', 900)
  const refused = await own.launch('k', member.peer, [...own.dataFlags('k'), ...wrongKey])

  for (const change of [
    ['limits', 'block', ...ADA, '--until', '2h'],
    ['limits', 'grant', ...ADA, '--amount', '5', '--id', 'ticket'],
    ['reset', ...ADA],
  ]) {
    const [exit, ...lines] = await outputOf(...change, '--admin', refused.admin)
    expect(lines.join(), change.join()).toContain('other nodes refuse this node')
    expect(exit).not.toBe('ok')
  }
  await take(refused, 'ada', 50)
  await endNode(refused, 'SIGTERM')
  await own.launch('k', member.peer, own.dataFlags('k'))

  await own.settled(2)
  for (const node of own.live) await expectUsed(node, 'ada', 950)
})

test('a node with a wrong key and no disk logs the usage that ends with it', async () => {
  const refused = await cluster.launch('k3', seeds(), [...wrongKey, '--data-dir', 'none'])
  await within(PATIENCE_MS, async () => eventsOf(refused, 'handshake_failed').length > 0)
  await checkAt(refused, { rule: 'login', key: 'a' })

  await endNode(refused, 'SIGTERM')

  await expect.poll(() => eventsOf(refused, 'hand_over_incomplete').join()).toContain('is lost')
})

test('what a cluster admits during starts with a wrong key counts with the right one', async () => {
  const own = await emptyCluster(QUOTA_RULES)
  for (const key of [[], wrongKey, wrongKey]) {
    const node = await own.launch('n1', [], [...own.dataFlags('n1'), ...key])
    await take(node, 'ada', key === wrongKey ? 50 : 0)
    await endNode(node, 'SIGTERM')
  }

  await expectUsed(await own.launch('n1', [], own.dataFlags('n1')), 'ada', 100)
})

test('a node without a disk keeps a block when its key is corrected', async () => {
  const own = await emptyCluster(QUOTA_RULES)
  const secretFile = join(own.folder, 'own.key')
  const flags = [...NO_WAIT, '--secret-file', secretFile, '--data-dir', 'none']
  const node = await own.launch('n1', [], flags)
  await weir('limits', 'block', ...ADA, '--until', '2h', '--admin', node.admin)

  copyFileSync(own.secretFile, secretFile)

  const isReady = () =>
    probesOf(node).then(
      (all) => all[1] === 200,
      () => false,
    )
  await within(PATIENCE_MS, isReady)
  expect(await checkAt(node, { rule: 'quota', key: 'ada' })).toMatchObject({ allowed: false })
})
