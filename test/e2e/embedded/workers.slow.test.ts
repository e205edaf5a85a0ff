import cluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { setTimeout as after } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { JOIN_TIMEOUT_MS } from '../../../cluster/membership/join-barrier.ts'
import { type ClusterStatus, createNode, type NodeOptions } from '../../../src/index.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { stopProcess } from '../../support/processes/real-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// This process is the primary of node:cluster. All workers of a test have the same options.

const rules = [{ name: 'api', limits: [{ rate: '100/month' }] }]
const PATIENT = { deadlineMs: 60_000, logLevel: 'silent' } as const

cluster.setupPrimary({ exec: fileURLToPath(new URL('worker.mjs', import.meta.url)), execArgv: [] })

async function fork(options: Partial<NodeOptions> = {}, variables = {}) {
  const worker = cluster.fork({
    OPTIONS: JSON.stringify({ rules, ...PATIENT, ...options }),
    ...variables,
  })
  onTestFinished(() => stopProcess(worker.process, 'SIGKILL'))
  const [name] = await once(worker, 'message')
  return Object.assign(worker, { name: name as string })
}

async function call<Result>(worker: Worker, method: string, argument?: object): Promise<Result> {
  worker.send([method, argument])
  return (await once(worker, 'message'))[0]
}

async function take(worker: Worker, cost: number): Promise<number> {
  const check = { rule: 'api', key: 'alice', cost }
  return (await call<{ remaining: number }>(worker, 'check', check)).remaining
}

async function end(worker: Worker): Promise<void> {
  await call(worker, 'close')
  await stopProcess(worker.process, 'SIGKILL')
}

async function membersAt(worker: Worker): Promise<string[]> {
  const { members } = await call<ClusterStatus>(worker, 'cluster')
  return members.flatMap(({ name, state }) => (state === 'active' ? name : [])).sort()
}

test('workers without options form one cluster, but not with those of another application', async () => {
  const [shop, blog] = ['shop', 'blog'].map((name) => ({ pm_id: '0', name }))
  const named = { name: 'host' }
  const [first, second, other] = await Promise.all([
    fork(named, shop),
    fork(named, shop),
    fork(named, blog),
  ])
  await expect.poll(() => membersAt(first)).toEqual(['host-1', 'host-2'])
  await take(first, 7)
  await end(first)
  expect([await take(second, 0), await take(other, 0)]).toEqual([93, 100])
})

test('after a reload and a stop, a worker continues with the most recent folder', async () => {
  const options = { dataDir: folderOfTest().folder }
  const first = await fork(options)
  await take(first, 1)
  const second = await fork(options)
  await end(first)
  await take(second, 6)
  await end(second)
  const third = await fork(options)
  expect(await take(third, 0)).toBe(93)
})

test('a worker whose dataDir no sibling has uses that folder itself', async () => {
  const { folder: dataDir } = folderOfTest()
  await fork({ dataDir: folderOfTest().folder })
  await fork({ dataDir })
  expect(readdirSync(dataDir)).toContain('identity.key')
})

test('after a reload, other machines and operators still reach a worker at the first addresses', async () => {
  const [listen, admin] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const options = { admin, cluster: { listen } }
  const first = await fork(options)
  const second = await fork(options)
  await take(first, 7)
  await end(first)
  // A node on another machine cannot take the port of its seed.
  const elsewhere = { seeds: listen, listen: '127.0.0.1:0' }
  const remote = await createNode({ rules, ...PATIENT, name: 'remote', cluster: elsewhere })
  onTestFinished(() => remote.close())
  expect(await remote.check({ rule: 'api', key: 'alice', cost: 0 })).toMatchObject({
    remaining: 93,
  })
  await expect.poll(() => membersAt(second)).toEqual(['remote', second.name].sort())
  await expect.poll(async () => (await fetch(`http://${admin}/readyz`)).ok).toBe(true)
})

test('workers find a node that has taken their first port during a reload', async () => {
  const [listen] = (await freePorts(1)).map((port) => `127.0.0.1:${port}`)
  const first = await fork({ cluster: { listen } })
  const second = await fork({ cluster: { listen } })
  await take(first, 7)
  await end(first)
  second.process.kill('SIGSTOP')
  const job = await createNode({
    rules,
    ...PATIENT,
    cluster: { seeds: listen },
    beforeJoin: () => void second.process.kill('SIGCONT'),
  })
  onTestFinished(() => job.close())
  const check = { rule: 'api', key: 'alice', cost: 0 }
  await expect.poll(() => job.check(check)).toMatchObject({ remaining: 93 })
})

test('a worker waits for the counts of a sibling that is busy', async () => {
  const first = await fork()
  await take(first, 7)
  first.process.kill('SIGSTOP')
  const starting = fork()
  // Without a link, a node continues alone after `JOIN_TIMEOUT_MS`.
  const early = await Promise.race([starting, after(2 * JOIN_TIMEOUT_MS)])
  first.process.kill('SIGCONT')
  expect(early).toBeUndefined()
  expect(await take(await starting, 0)).toBe(93)
})

test('a dead seed delays only the first start of an application', async () => {
  const [port] = await freePorts(1)
  const seeds = `127.0.0.1:${port}`
  const first = await fork({ cluster: { seeds, listen: '127.0.0.1:0' }, startWaitMs: 100 })
  await take(first, 7)
  const second = await fork({ cluster: { seeds, listen: '127.0.0.1:0' }, startWaitMs: 'none' })
  await end(first)
  expect(await take(second, 0)).toBe(93)
})
