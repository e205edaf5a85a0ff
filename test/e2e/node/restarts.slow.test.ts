import { readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { freePort, freePorts } from '../../../bench/harness/program.ts'
import type { WorkersAnnouncement } from '../../../src/cli/server/serve-context.ts'
import { freePorts as reservedPorts } from '../../chaos/free-ports.ts'
import { outputOf } from '../../cli/command-output.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, endNodes, type RealNode } from '../../support/processes/real-node.ts'

// What starts and stops do for a user who has set nothing for them.

let cluster: RealCluster

beforeEach(async () => {
  cluster = new RealCluster()
  await cluster.prepare('version: 1\nrules: [{ name: quota, limits: [{ rate: 1000/30d }] }]\n')
})
afterEach(() => cluster.stop())

/** A node whose user has this home, and has not chosen a data directory. */
function launchAt(port: number, home = cluster.folder): Promise<RealNode> {
  const prefix = ['env', '-i', `HOME=${home}`]
  return cluster.launch('n', [], ['--listen', `127.0.0.1:${port}`], undefined, prefix)
}

function check({ url }: RealNode, cost: number) {
  return fetchJson<{ remaining: number; consistency: string }>(`${url}/v1/check`, {
    rule: 'quota',
    key: 'ada',
    cost,
  })
}

const statusOf = async (url: string) => (await fetch(url)).status

test('each node of a machine keeps its quotas and blocks through a restart', async () => {
  const ports = await freePorts(['127.0.0.1', '127.0.0.1'])
  const launchAll = () => Promise.all(ports.map((port) => launchAt(port)))
  const before = await launchAll()
  await Promise.all(before.map((node, at) => check(node, 900 + at)))
  const block = ['limits', 'block', '--rule', 'quota', '--key', 'bob', '--until', '2h']
  expect((await outputOf(...block, '--admin', `${before[0]?.admin}`))[0]).toBe('ok')
  await endNodes(before, 'SIGTERM')

  const after = await launchAll()

  expect(await Promise.all(after.map((node) => check(node, 0)))).toMatchObject([
    { remaining: 100 },
    { remaining: 99 },
  ])
  const bob = { rule: 'quota', key: 'bob' }
  expect(await fetchJson(`${after[0]?.url}/v1/check`, bob)).toMatchObject({ reason: 'blocked' })
})

test('a node at port 0 writes nothing, and another one names the choice if its home is not writable', async () => {
  await endNode(await launchAt(0), 'SIGTERM')
  expect(readdirSync(cluster.folder).sort()).toEqual(['rules.yaml', 'secret.key'])

  // Root can write to every folder, but not below a file.
  const home = join(cluster.folder, 'file')
  writeFileSync(home, '')
  await expect(launchAt(await freePort(), home)).rejects.toThrow('--data-dir none')
})

test('a second node with the same data directory is refused, until the first one has crashed', async () => {
  const launch = (name: string) => cluster.launch(name, [], cluster.dataFlags('shared'))
  const first = await launch('first')
  await check(first, 900)
  first.process.kill('SIGSTOP')

  await expect(launch('second')).rejects.toThrow('another node uses the data directory')

  first.process.kill('SIGCONT')
  await endNode(first, 'SIGTERM')
  await endNode(await launch('third'), 'SIGKILL')
  expect((await check(await launch('fourth'), 0)).remaining).toBe(100)
})

/** The system could give a port of its own range to a node of another test, which would refuse ours. */
async function silentSeeds(): Promise<string[]> {
  return (await reservedPorts(1)).map((port) => `127.0.0.1:${port}`)
}

test('with silent seeds, applications wait again after a planned restart, but not after a crash', async () => {
  const seeds = await silentSeeds()
  const wait = ['--wait-for-seeds', 'true', '--start-wait-ms', '30000']
  const launch = () => cluster.launch('n', seeds, [...cluster.dataFlags('n'), ...wait])
  await endNode(await launch(), 'SIGKILL')
  // As if it had run for the 30 s of its wait.
  const started = new Date(Date.now() - 30_000)
  const folder = join(cluster.folder, 'n')
  for (const name of readdirSync(folder)) utimesSync(join(folder, name), started, started)
  const afterCrash = await launch()
  // With a quota, it first listens for three seconds whether its seeds refuse it.
  await expect.poll(() => statusOf(`${afterCrash.url}/startupz`), { timeout: 20_000 }).toBe(200)
  await endNode(afterCrash, 'SIGTERM')

  expect(await statusOf(`${(await launch()).url}/startupz`)).toBe(503)
})

test('nodes and workers with silent seeds are neither ready nor exact, until the seeds start', async () => {
  const seeds = await silentSeeds()
  const [node, host] = await Promise.all([
    cluster.launch('node', seeds),
    cluster.launch('host', seeds, ['--workers', '2']),
  ])
  const { workers } = host as unknown as WorkersAnnouncement
  const probe = () =>
    Promise.all([node, ...workers].map(({ admin }) => statusOf(`${admin}/readyz`)))
  // It says this when it has stopped searching.
  await expect.poll(() => check(node, 0)).toMatchObject({ consistency: 'partitioned' })
  expect(await check(host, 0)).toMatchObject({ consistency: 'partitioned' })
  expect(await probe()).toEqual([503, 503, 503])

  await cluster.launch('seed', [], ['--peer-listen', ...seeds])

  await expect.poll(probe).toEqual([200, 200, 200])
})
