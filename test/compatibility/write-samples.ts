import { execFileSync, spawn } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { WEIR_COMMAND } from '../../bench/harness/weir-process.ts'
import { backupOf, restore } from './backup-requests.ts'
import { askOnStream, STREAM_LINES } from './check-stream.ts'
import { SENDER } from './first-messages.ts'
import {
  bookOf,
  digestFrame,
  frameOf,
  keyHashOf,
  limitsIdsOf,
  newPeerId,
  OLDEST_PROTOCOL_VERSION,
  PROTOCOL_VERSION,
  peerIdIn,
  ringPoints,
  SampleRing,
  startTestNode,
  type TestNode,
} from './frozen.ts'
import { readHistory } from './history.ts'
import { messagesOf } from './messages.ts'
import { recordQuestions } from './questions.ts'
import {
  CAPACITIES,
  CHANGED_LIMIT,
  CLUSTER_NAME,
  CUSTOMER,
  CUSTOMER_USE,
  DATED_USE,
  EARLIER_MS,
  ENDING_LIMITS,
  FIRST_MS,
  FLEET_USE,
  GRANTS,
  HASHED_LIMIT,
  KEYS,
  LIMIT_BESIDE_TIER,
  PREFERENCE_COUNT,
  RING_SIZES,
  ROLLOUT,
  RULES,
  SECOND_MS,
  SENT_LIMITS,
  SET_LIMITS,
  ZONED_LIMIT,
  ZONED_USE,
} from './scenario.ts'
import { recordStoreCalls } from './store-calls.ts'

/** By then two nodes have joined, and have copied each other's events. */
const COPIES_MS = 12_000
/** By then regions have allotments, and the usage of a minute is stored, also on a busy machine. */
const QUESTIONS_MS = 50_000

/**
 * Writes samples of everything that a release freezes:
 *
 *     npm run build && npx tsc -b test
 *     node dist/test/compatibility/write-samples.js 0.9.0
 *     npm run format
 *
 * Run it once for a release, on the commit of that release. The samples of a release never change
 * afterwards: they stand for nodes and files that exist. So this program never overwrites a file.
 * If a test fails, correct the product and not the sample. Samples hold values by position, without
 * any internal name.
 */
const [release = ''] = process.argv.slice(2)
if (!/^\d+\.\d+\.\d+$/.test(release)) {
  throw new Error('name the release, as in: write-samples.js 0.9.0')
}
const folder = join('test/compatibility/released', release)
await mkdir(folder, { recursive: true })
const scratch = await mkdtemp(join(tmpdir(), 'weir-samples-'))
try {
  await writeAll()
} finally {
  await rm(scratch, { recursive: true })
}

async function writeAll(): Promise<void> {
  await write('rules.yaml', RULES)
  const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${randomBytes(32).toString('hex')}\n`
  await write('secret.key', secret)
  await writeJson('key-hashes.json', keyHashes([secret, 'weir', CLUSTER_NAME]))
  await writeJson('rings.json', await rings())
  await writeJson('frames.json', frames())
  const { peerId, reservation } = await runClusterNode()
  const { version, ruleNames, reservations } = await runSingleNodes()
  await writeJson('identifiers.json', [peerId, version, ruleNames, [reservation, ...reservations]])
  await writeJson('questions.json', await recordQuestions(join(folder, 'rules.yaml'), QUESTIONS_MS))
  await writeJson('limits-ids.json', await limitsIdsOf(join(folder, 'rules.yaml')))
  await writeJson('check-stream.json', [
    STREAM_LINES,
    await askOnStream(join(folder, 'rules.yaml'), STREAM_LINES),
  ])
  await writeAdjustedCounts()
  await writeKeyring()
  await writeSummaries()
  await writeQuotas()
  await writeFleetCounts()
  await writeStores()
  await writeHistory()
  await writeJson('history.json', await readHistory(folder))
}

/** For each secret the salt; then for each rule and key the hash under each salt. */
function keyHashes(secrets: readonly string[]): unknown[] {
  const salts = secrets.map((secret) => {
    const digest = createHash('sha256').update('weir key placement').update(secret).digest('hex')
    return digest.slice(0, 16)
  })
  return [
    salts,
    KEYS.map(([rule, key]) => [rule, key, ...salts.map((salt) => keyHashOf(salt, rule, key))]),
  ]
}

/** Frames for peers of the same release; the frame of a digest; and what all peers get, old or new. */
function frames(): unknown[] {
  const { full, lean } = messagesOf(release)
  const broadcasts = [...full, ...lean].filter(({ type }) => type === 'gossip')
  return [
    full.map((message) => frameOf(message, PROTOCOL_VERSION, SENDER)),
    lean.map((message) => frameOf(message, PROTOCOL_VERSION)),
    digestFrame(PROTOCOL_VERSION),
    broadcasts.map((message) => frameOf(message, OLDEST_PROTOCOL_VERSION, SENDER)),
  ]
}

/**
 * Peer ids; digests of their points; positions of keys, 4 bytes each; for each number of members
 * the view and the preference lists, with one byte for the index of a peer id; an unused place;
 * the same rings with capacities.
 */
async function rings(): Promise<unknown[]> {
  const peers = await Promise.all(Array.from({ length: Math.max(...RING_SIZES) }, newPeerId))
  const positions = randomBytes(4 * 300)
    .fill(0, 0, 4)
    .fill(0xff, 4, 8)
  const listsOf = (size: number, capacities?: readonly number[]) => {
    const ring = new SampleRing(peers.slice(0, size), capacities)
    const indices: number[] = []
    for (let at = 0; at < positions.length; at += 4) {
      const list = ring.preferenceList(positions.readUInt32BE(at), PREFERENCE_COUNT)
      indices.push(...list.map((peer) => peers.indexOf(peer)))
    }
    return [size, ring.view, Buffer.from(indices).toString('hex')]
  }
  const lists = RING_SIZES.map((size) => listsOf(size))
  const withCapacities = RING_SIZES.map((size) => listsOf(size, CAPACITIES))
  const points = peers.map((peer) => {
    return createHash('sha256').update(ringPoints(peer).join()).digest('hex').slice(0, 16)
  })
  return [peers, points, positions.toString('hex'), lists, null, withCapacities]
}

/** A node with a secret and an identity, which gives out a reservation and stores hashes of keys. */
async function runClusterNode(): Promise<{ peerId: string; reservation: string }> {
  const identityFile = join(scratch, 'identity.key')
  const limitsFile = join(scratch, 'hashed-limits.log')
  const secretFile = join(folder, 'secret.key')
  const node = await startTestNode({
    rules: join(folder, 'rules.yaml'),
    limitsFile,
    limitKeys: 'hash',
    clock: { nowMs: () => SECOND_MS },
    cluster: { name: CLUSTER_NAME, secretFile, identityFile, listen: [], region: 'eu' },
  })
  try {
    const reservation = await reserve(node, { rule: 'hourly', key: 'alice' })
    await node.adjust('reset', { rule: 'hourly', key: 'größe', cost: 0 })
    await writeJson('reservations.json', [
      await reserve(node, { rule: 'hourly', key: 'größe' }),
      await reserve(node, { rule: 'per-plan', key: 'alice', limits: SENT_LIMITS }),
      await reserve(node, { rule: 'per-api-key', key: 'bob', descriptor: () => 'premium' }),
    ])
    const all = [
      { rule: 'daily', key: 'alice', cost: 3 },
      { rule: 'nested', key: 'bob', cost: 4 },
      { rule: 'hourly', key: 'partner', cost: 5 },
    ]
    await writeJson('joint-reservation.json', idOf(await node.reserve({ all }, 3_600_000)))
    await send(node, '/api/v1/rate-limits', HASHED_LIMIT)
    await write('identity.key', await readFile(identityFile))
    await write('hashed-limits.log', await readFile(limitsFile))
    return { peerId: await peerIdIn(identityFile), reservation }
  } finally {
    await node.close()
  }
}

/** Two nodes, one after the other, with the same files. See `scenario.ts`. */
async function runSingleNodes() {
  const snapshotFile = join(scratch, 'snapshot')
  const limitsFile = join(scratch, 'limits.log')
  const rules = join(folder, 'rules.yaml')
  const start = (name: string, nowMs: number) => {
    return startTestNode({ name, rules, snapshotFile, limitsFile, clock: { nowMs: () => nowMs } })
  }
  const first = await start('first', FIRST_MS)
  for (const limit of SET_LIMITS) await send(first, '/api/v1/rate-limits?author=ana', limit)
  await send(first, '/api/v1/rollouts?author=ana', ROLLOUT)
  await first.check({ rule: 'hourly', key: 'alice', cost: 30 })
  await first.check({ rule: 'daily', key: 'alice', cost: 7 })
  await first.check({ rule: 'monthly', key: 'größe', cost: 11 })
  await first.check({ rule: 'first-hit', key: '__proto__', cost: 3 })
  await first.check({ rule: 'jobs', key: 'alice', cost: 2 })
  await first.check({ rule: 'monthly', key: 'acme', cost: 300 })
  await first.check({ rule: 'monthly', key: 'vip', cost: 40 })
  await first.check({ rule: 'per-plan', key: 'alice', cost: 60, limits: SENT_LIMITS })
  await first.close()
  const second = await start('second', SECOND_MS)
  await send(second, '/api/v1/rate-limits?author=bob', CHANGED_LIMIT)
  await second.check({ rule: 'hourly', key: 'alice', cost: 12 })
  await second.check({ rule: 'hourly', key: 'bob', cost: 5 })
  await second.check({ rule: 'monthly', key: 'größe', cost: 13 })
  await second.check({ rule: 'first-hit', key: '__proto__', cost: 4 })
  await second.check({ rule: 'monthly', key: 'acme', cost: 20 })
  await second.adjust('refund', { rule: 'jobs', key: 'alice', cost: 1 })
  const reservations = [
    await reserve(second, { rule: 'hourly', key: 'carol' }),
    await reserve(second, { rule: 'hourly', key: 'dave' }),
    await reserve(second, { rule: 'per-plan', key: 'alice', limits: SENT_LIMITS }),
  ]
  await second.settle(reservations[0] as string, 4)
  for (const format of ['ndjson', 'csv']) {
    const { payload } = await second.admin.inject(`/api/v1/rate-limits/export?format=${format}`)
    await write(`limits.${format}`, payload)
  }
  await second.close()
  await write('snapshot.bin', await readFile(snapshotFile))
  await write('limits.log', await readFile(limitsFile))
  const { version, coreRules } = bookOf(second)
  return { version, ruleNames: coreRules.map(({ name }) => name), reservations }
}

/** A node stores a debt, returned permits, and the use of a key that has left its tier. */
async function writeAdjustedCounts(): Promise<void> {
  const files = {
    snapshotFile: join(scratch, 'adjusted'),
    limitsFile: join(scratch, 'adjusted.log'),
  }
  const node = await startTestNode({
    ...files,
    rules: join(folder, 'rules.yaml'),
    clock: { nowMs: () => SECOND_MS },
  })
  await node.adjust('penalise', { rule: 'hourly', key: 'alice', cost: 160 })
  await node.check({ rule: 'exports', key: 'alice', cost: 70 })
  await node.adjust('refund', { rule: 'exports', key: 'alice', cost: 50 })
  await node.check({ rule: 'plans', key: 'acme', cost: 90 })
  await send(node, '/api/v1/rate-limits', LIMIT_BESIDE_TIER)
  await node.check({ rule: 'plans', key: 'acme', cost: 5 })
  await node.close()
  await write('adjusted-snapshot.bin', await readFile(files.snapshotFile))
  await write('adjusted-limits.log', await readFile(files.limitsFile))
}

/** The key of `secret.key` is retired, a second one is primary, and a third one is accepted. */
async function writeKeyring(): Promise<void> {
  const file = join(scratch, 'keyring')
  await writeFile(file, await readFile(join(folder, 'secret.key')), { mode: 0o600 })
  for (const step of ['add', 'use', 'remove', 'add'])
    execFileSync(process.execPath, [WEIR_COMMAND, 'keyring', step, file], { stdio: 'pipe' })
  await write('keyring.key', await readFile(file))
}

/**
 * A customer with a billing day uses tokens in a cluster that is then lost, and one token at each of
 * many nodes that follow each other. The last node summarises these, restores the lost cluster and
 * gives out a reservation. Then it writes a backup and a snapshot.
 */
async function writeSummaries(): Promise<void> {
  const snapshotFile = join(scratch, 'summarised')
  let nowMs = FIRST_MS
  const start = (files: { readonly snapshotFile?: string }) => {
    nowMs += 1_000
    return startTestNode({
      rules: join(folder, 'rules.yaml'),
      keysMax: 10_000,
      clock: { nowMs: () => nowMs },
      cluster: { name: CLUSTER_NAME, secretFile: join(folder, 'keyring.key'), listen: [] },
      ...files,
    })
  }
  const lost = await start({})
  await lost.check({ ...CUSTOMER, cost: CUSTOMER_USE.restored })
  await send(lost, '/api/v1/rate-limits', CHANGED_LIMIT)
  const backup = await backupOf(lost)
  await lost.close()
  for (let used = 0; used < CUSTOMER_USE.summarised; used++) {
    const node = await start({ snapshotFile })
    await node.check({ ...CUSTOMER, cost: 1 })
    await node.close()
  }
  const last = await start({ snapshotFile })
  // Summaries need two calm minutes.
  for (; nowMs < SECOND_MS; nowMs += 1_000) await setTimeout(10)
  await restore(last, backup)
  const reserved = await last.reserve({ ...CUSTOMER, cost: CUSTOMER_USE.reserved }, 3_600_000)
  await writeJson('billed-reservation.json', idOf(reserved))
  await write('cluster.backup', await backupOf(last))
  await last.close()
  await write('summarised-snapshot.bin', await readFile(snapshotFile))
}

/** A node stores counts of several days, grants, and limits that end, and writes a backup of them. */
async function writeQuotas(): Promise<void> {
  const files = { snapshotFile: join(scratch, 'quotas'), limitsFile: join(scratch, 'quotas.log') }
  const start = (nowMs: number) =>
    startTestNode({ ...files, rules: join(folder, 'rules.yaml'), clock: { nowMs: () => nowMs } })
  for (const { daysAgo, cost } of Object.values(DATED_USE)) {
    const node = await start(FIRST_MS - daysAgo * 86_400_000)
    await node.check({ rule: 'monthly', key: 'dated', cost })
    await node.close()
  }
  const node = await start(SECOND_MS)
  for (const limit of ENDING_LIMITS) await send(node, '/api/v1/rate-limits', limit)
  for (const grant of GRANTS) await send(node, '/api/v1/grants', grant)
  await send(node, '/api/v1/grants/revoke', { ...GRANTS[1], amount: undefined })
  for (const format of ['ndjson', 'csv']) {
    const { payload } = await node.admin.inject(`/api/v1/rate-limits/export?format=${format}`)
    await write(`quota-limits.${format}`, payload)
  }
  await write('quota.backup', await backupOf(node))
  await node.close()
  await write('quota-snapshot.bin', await readFile(files.snapshotFile))
  await write('quota-limits.log', await readFile(files.limitsFile))
}

/** A node stores counts under `fair`, `1/node` and billing days with a zone, and writes a backup. */
async function writeFleetCounts(): Promise<void> {
  const files = { snapshotFile: join(scratch, 'fleet'), limitsFile: join(scratch, 'fleet.log') }
  const clock = { nowMs: () => SECOND_MS }
  const node = await startTestNode({ ...files, rules: join(folder, 'rules.yaml'), clock })
  await send(node, '/api/v1/rate-limits', ZONED_LIMIT)
  for (const check of [...ZONED_USE, ...FLEET_USE]) await node.check(check)
  await write('fleet.backup', await backupOf(node))
  await node.close()
  await write('fleet-snapshot.bin', await readFile(files.snapshotFile))
  await write('fleet-limits.log', await readFile(files.limitsFile))
}

/** What a store sends, and what a node keeps of that. Locks and tombstones are too short for a snapshot. */
async function writeStores(): Promise<void> {
  const snapshotFile = join(scratch, 'stores')
  const clock = { nowMs: () => SECOND_MS }
  const node = await startTestNode({ snapshotFile, rules: join(folder, 'rules.yaml'), clock })
  await writeJson('store-calls.json', await recordStoreCalls(node))
  await node.close()
  await write('store-snapshot.bin', await readFile(snapshotFile))
}

/** A node in a process of its own joins `node`, and is killed. Returns when `node` lists its failure. */
async function loseNode(node: TestNode, offsetMs: number): Promise<void> {
  const cluster = { name: CLUSTER_NAME, listen: ['127.0.0.1:0'], seeds: node.peerAddresses }
  const options = JSON.stringify({ name: 'lost', rules: join(folder, 'rules.yaml'), cluster })
  const program = `import { startTestNode } from '${new URL('frozen.js', import.meta.url)}'
    await startTestNode({ ...${options}, clock: { nowMs: () => Date.now() + ${offsetMs} } })`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program])
  const listed = async (text: string) => {
    while (!(await node.admin.inject('/api/v1/events')).body.includes(text)) await setTimeout(500)
  }
  await listed('lost is running').finally(() => child.kill('SIGKILL'))
  await listed('seenBy')
}

/**
 * A node stores its timeline and its usage on two days, the first time with texts of keys and then
 * with hashes. Each time it meets another node, and copies the events of that one. The second
 * time, both see a third node fail.
 */
async function writeHistory(): Promise<void> {
  const files = {
    timelineFile: join(scratch, 'timeline.json'),
    usageFolder: join(scratch, 'usage'),
  }
  for (const [startMs, logKeys] of [
    [EARLIER_MS, 'text'],
    [FIRST_MS, 'hash'],
  ] as const) {
    const offsetMs = startMs - Date.now()
    const shared = {
      rules: join(folder, 'rules.yaml'),
      clock: { nowMs: () => Date.now() + offsetMs },
    }
    const cluster = { name: CLUSTER_NAME, listen: ['127.0.0.1:0'] }
    const node = await startTestNode({ ...shared, ...files, name: 'first', logKeys, cluster })
    const seeds = node.peerAddresses
    const other = await startTestNode({ ...shared, name: 'other', cluster: { ...cluster, seeds } })
    await send(node, '/api/v1/adaptive-limits', { rule: 'shop', order: 'freeze', for: '30m' })
    await setTimeout(COPIES_MS)
    if (startMs === FIRST_MS) await loseNode(node, offsetMs)
    for (const cost of [30, 20, 20, 20]) await node.check({ rule: 'hourly', key: 'alice', cost })
    await node.check({ rule: 'hourly', key: 'größe', cost: 7 })
    await other.close()
    await node.close()
  }
  await write('timeline.json', await readFile(files.timelineFile))
  await mkdir(join(folder, 'usage'))
  for (const name of await readdir(files.usageFolder)) {
    await write(join('usage', name), await readFile(join(files.usageFolder, name)))
  }
}

async function reserve(node: TestNode, check: Parameters<TestNode['reserve']>[0]): Promise<string> {
  return idOf(await node.reserve({ ...check, cost: 10 }, 3_600_000))
}

function idOf(reserved: Awaited<ReturnType<TestNode['reserve']>>): string {
  if (reserved.type === 'rejected' || reserved.id === undefined) throw new Error('not reserved')
  return reserved.id
}

/** An operator changes something. */
async function send({ admin }: TestNode, url: string, payload: object): Promise<void> {
  const { statusCode, body } = await admin.inject({ method: 'POST', url, payload })
  if (statusCode >= 300) throw new Error(`${url} answers ${statusCode}: ${body}`)
}

function writeJson(name: string, value: unknown): Promise<void> {
  return write(name, `${JSON.stringify(value, undefined, 2)}\n`)
}

/** @throws Error if the file exists. */
function write(name: string, content: string | Uint8Array): Promise<void> {
  return writeFile(join(folder, name), content, { flag: 'wx' })
}
