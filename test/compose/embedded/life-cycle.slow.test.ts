import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { SEED_JOIN_TIMEOUT_MS } from '../../../cluster/membership/join-barrier.ts'
import { createNode, type NodeOptions, type WeirNode } from '../../../src/index.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const rules = [{ name: 'api', limits: [{ rate: '100/h' }] }]
const quota = [{ name: 'api', limits: [{ rate: '100/month' }] }]
const DIGITS = '0123456789abcdef'.repeat(4)
const KEY_FILE = `/key/swarm/psk/1.0.0/\n/base16/\n${DIGITS}\n`
const listen = '127.0.0.1:0'

async function start(options: NodeOptions): Promise<WeirNode> {
  const node = await createNode({ deadlineMs: 60_000, ...options })
  onTestFinished(() => node.close())
  return node
}

function recordedLog() {
  const lines: { event: string; msg: string }[] = []
  return { lines, log: pino({ level: 'warn' }, { write: (line) => lines.push(JSON.parse(line)) }) }
}

const take = (node: WeirNode, cost: number) => node.check({ rule: 'api', key: 'alice', cost })

test.each([
  ['the text of the file', KEY_FILE, KEY_FILE.trim()],
  ['its last line', KEY_FILE, DIGITS.toUpperCase()],
  ['a random text', 'kN3+Zr/9xQ1mPv7LsT0bYw4HcEa8UjFg=\r\n', '"kN3+Zr/9xQ1mPv7LsT0bYw4HcEa8UjFg="'],
])(
  'a node with a secret file hands its counts to one whose secret is %s',
  async (_, file, secret) => {
    const secretFile = folderOfTest().write('secret.key', file)
    const first = await start({ rules: quota, cluster: { listen, secretFile } })
    await take(first, 7)
    const second = await start({ rules: quota, cluster: { secret, seeds: first.peerAddresses } })
    expect(second.readiness()).toEqual({ ready: true, state: 'active' })
    await take(first, 3)
    await first.close()
    expect(await take(second, 0)).toMatchObject({ remaining: 90 })
  },
)

test('nodes with the same seed on loopback find each other there', async () => {
  const [port] = await freePorts(1)
  const options = { rules: quota, cluster: { seeds: `127.0.0.1:${port}` } }
  const [first, second] = await Promise.all([start(options), start(options)])
  await take(first, 7)
  await first.close()
  expect(await take(second, 0)).toMatchObject({ remaining: 93 })
})

test('with a dead seed, the application starts after the start wait, and its log says why', async () => {
  const [port] = await freePorts(1)
  const { lines, log } = recordedLog()
  const startMs = performance.now()
  const node = await start({
    rules,
    log,
    startWaitMs: 500,
    cluster: { listen, seeds: `127.0.0.1:${port}` },
  })
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(500)
  expect(lines).toContainEqual(expect.objectContaining({ event: 'joined_alone' }))
  expect(await take(node, 1)).toMatchObject({ allowed: true })
  await start({ rules, cluster: { listen: `127.0.0.1:${port}` } })
  await expect.poll(() => node.readiness().ready).toBe(true)
})

test('with a wrong key, the application starts after the start wait, and its log says why', async () => {
  const first = await start({ rules, cluster: { listen, secret: DIGITS }, log: recordedLog().log })
  const { lines, log } = recordedLog()
  const cluster = { secret: 'f'.repeat(64), seeds: first.peerAddresses }
  const node = await start({ rules, log, startWaitMs: 1_000, cluster })
  expect(await take(node, 1)).toMatchObject({ allowed: true })
  await expect.poll(() => JSON.stringify(lines)).toContain('another secret')
})

test('with a wrong key and a quota, it waits until the nodes with the counts are gone', async () => {
  const { log: quiet } = recordedLog()
  const first = await start({ rules: quota, cluster: { listen, secret: DIGITS }, log: quiet })
  const { lines, log } = recordedLog()
  const cluster = { secret: 'f'.repeat(64), seeds: first.peerAddresses }
  let hasStarted = false
  const starting = start({ rules: quota, log, startWaitMs: 1_000, cluster }).then(() => {
    hasStarted = true
  })
  await expect.poll(() => JSON.stringify(lines)).toContain('the application waits')
  expect(hasStarted).toBe(false)
  await first.close()
  await starting
})

test('new nodes with a quota do not let each other start while a seed is busy', async () => {
  const busy = createServer((socket) => socket.on('error', () => undefined).resume()).listen(
    0,
    '127.0.0.1',
  )
  onTestFinished(() => void busy.close())
  await once(busy, 'listening')
  const addresses = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const seeds = [`127.0.0.1:${(busy.address() as AddressInfo).port}`, ...addresses]
  const startWaitMs = SEED_JOIN_TIMEOUT_MS + 2_000
  const startMs = performance.now()
  const starting = addresses.map((listen) =>
    start({
      rules: quota,
      startWaitMs,
      logLevel: 'silent',
      cluster: { listen, seeds, secret: DIGITS },
    }),
  )
  await Promise.race(starting)
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(startWaitMs)
  await Promise.all(starting)
})

test('a node that is closed during its start makes createNode throw', async () => {
  const [port] = await freePorts(1)
  const { lines, log } = recordedLog()
  const beforeJoin = (node: WeirNode) => void setTimeout(() => void node.close(), 100)
  const starting = createNode({
    rules,
    log,
    beforeJoin,
    cluster: { listen, seeds: `127.0.0.1:${port}` },
  })
  await expect(starting).rejects.toThrow('closed during its start')
  expect(lines.map(({ event }) => event)).not.toContain('joined_alone')
})

test('dataDir keeps counts through a stop, and belongs to one node', async () => {
  const { folder: dataDir } = folderOfTest()
  const first = await start({ rules: quota, dataDir, cluster: { listen } })
  await take(first, 7)
  await expect(createNode({ rules, dataDir })).rejects.toThrow(
    'another node uses the data directory',
  )
  await first.close()
  expect(readdirSync(dataDir)).toEqual(
    expect.arrayContaining(['identity.key', 'slow-limits.snapshot']),
  )
  const second = await start({ rules: quota, dataDir, cluster: { listen } })
  expect(await take(second, 0)).toMatchObject({ remaining: 93 })
})

test('the node follows its rules file, and opens the listeners of its options', async () => {
  const fileWith = (rate: string) =>
    `version: 1\nrules: [{ name: api, limits: [{ rate: ${rate} }] }]`
  const path = folderOfTest().write('rules.yaml', fileWith('5/h'))
  const [admin, http] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const node = await start({ rules: path, admin, listen: http })
  for (const address of [admin, http])
    expect((await fetch(`http://${address}/readyz`)).ok).toBe(true)
  writeFileSync(path, fileWith('9/h'))
  await expect.poll(() => take(node, 0)).toMatchObject({ limit: 9 })
})

test('the registry of the application has the metrics until the node closes', async () => {
  const registry = new Registry()
  const node = await start({ rules, registry })
  await take(node, 1)
  expect(await registry.metrics()).toMatch(/^rate_limiter_\w+\{.*rule="api".*\} 1$/m)
  await node.close()
  expect(registry.getMetricsAsArray()).toEqual([])
})

test('a port that was chosen must be free', async () => {
  const [port] = await freePorts(1)
  const options = { rules, cluster: { listen: `127.0.0.1:${port}` } }
  await start(options)
  await expect(createNode(options)).rejects.toThrow('EADDRINUSE')
  await expect(createNode({ rules, admin: options.cluster.listen })).rejects.toThrow(
    /^admin: .*EADDRINUSE/,
  )
})
