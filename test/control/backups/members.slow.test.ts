import { expect, test } from 'vitest'
import { QUERY_BODY_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { verifyBackup } from '../../../src/control/backups/backup-format.ts'
import { DisklessCluster, type DisklessNode } from '../../support/backups/diskless-cluster.ts'
import { API, customers, DAY_MS, QUOTA, quotaRules } from '../../support/backups/quotas.ts'

const KEYS = customers(600)
const RULES = { rules: quotaRules() }

async function usedCluster(count: number, settings = RULES): Promise<DisklessCluster> {
  const cluster = await DisklessCluster.start(count, settings)
  await cluster.use(KEYS, 100, API)
  await cluster.pause(1_000)
  return cluster
}

function keysAt({ driver }: DisklessNode): number {
  return driver.core.limiter.rule('api')?.store.table.keyCount ?? 0
}

test.each([
  [10, 3, 3],
  [3, 10, 3],
  [1, 5, 5],
])('the backup of %i nodes gives %i nodes %i copies of each key', async (from, to, copies) => {
  const cluster = await usedCluster(from)
  const backup = await cluster.backup()
  expect(await verifyBackup([backup])).toMatchObject({ keys: 600, members: from, warnings: [] })
  await cluster.startAnew(to)
  await cluster.restore(backup)
  expect(cluster.nodes.reduce((sum, node) => sum + keysAt(node), 0)).toBe(copies * KEYS.length)
  cluster.kill(...cluster.nodes.slice(0, 2))
  await cluster.pause(6_000)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 100])
})

test('with two silent members of ten, the backup has all keys and names these members', async () => {
  const cluster = await usedCluster(10)
  for (const name of ['n4', 'n7']) cluster.silent.add(name)
  const backup = await cluster.backup()
  const { keys, warnings } = await verifyBackup([backup])
  expect(keys).toBe(KEYS.length)
  expect(warnings).toEqual([expect.stringMatching(/n4, n7 .*every key has another copy/)])
  await cluster.startAnew(2)
  await cluster.restore(backup)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 100])
})

test('with three silent members of ten, the backup fails', async () => {
  const cluster = await usedCluster(10)
  for (const name of ['n4', 'n7', 'n9']) cluster.silent.add(name)
  await expect(cluster.backup(10_000)).rejects.toThrow(/n4, n7, n9 .*only copies/)
})

test('a member that is lost during a backup or a restore loses no key', async () => {
  const cluster = await usedCluster(10)
  setTimeout(() => cluster.kill(cluster.nodes[8] as DisklessNode), 8)
  const backup = await cluster.backup()
  expect(await verifyBackup([backup])).toMatchObject({ keys: KEYS.length, members: 9 })
  await cluster.startAnew(10)
  setTimeout(() => cluster.kill(cluster.nodes[8] as DisklessNode), 4)
  await cluster.restore(backup)
  expect(cluster.nodes).toHaveLength(9)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 100])
})

test('a deployment during a backup or a restore loses no key', async () => {
  const cluster = await usedCluster(10)
  const leave = (nodes: readonly DisklessNode[]) => {
    for (const node of nodes) {
      node.driver.leave()
      void node.driver.waitForHandOver().then(() => cluster.kill(node))
    }
  }
  setTimeout(() => leave(cluster.nodes.slice(4)), 8)
  const backup = await cluster.backup()
  await cluster.startAnew(10)
  setTimeout(() => leave(cluster.nodes.slice(4)), 4)
  await cluster.restore(backup)
  await cluster.pause(6_000)
  expect(cluster.nodes).toHaveLength(4)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 100])
})

test('a restore fails if a replica does not confirm in time', async () => {
  const cluster = await usedCluster(3)
  const backup = await cluster.backup()
  await cluster.startAnew(3)
  setTimeout(() => cluster.silent.add('n6'), 3)
  await expect(cluster.restore(backup, { waitMs: 0 })).rejects.toThrow(/n6 .*not answer/)
})

test('counts without a rule, without room or without effect are reported', async () => {
  const others = [
    { name: 'gone', limits: [{ rate: '9/month' }] },
    { name: 'hourly', limits: [{ rate: '9/h' }] },
    { name: 'fast', limits: [{ rate: '9/s' }] },
  ]
  const cluster = await usedCluster(2, { rules: quotaRules({}, ...others) })
  for (const { name } of others) await cluster.use(KEYS.slice(0, 7), 1, { rule: name })
  const backup = await cluster.backup()
  expect(await verifyBackup([backup])).toMatchObject({ keys: KEYS.length + 2 * 7 })
  cluster.settings = { rules: quotaRules({}, ...others.slice(1)), keysMax: 500 }
  await cluster.startAnew(2)
  await cluster.skip(DAY_MS)
  const { dropped } = await cluster.restore(backup)
  expect(dropped.map((one) => Object.values(one).join(' ')).sort()).toEqual([
    'api table_full n3 100',
    'api table_full n4 100',
    'gone unknown_rule n3 7',
    'gone unknown_rule n4 7',
    'hourly expired n3 7',
    'hourly expired n4 7',
  ])
})

test('a backup of another cluster changes nothing', async () => {
  const cluster = await usedCluster(1)
  await cluster.setLimits({ ...API, limits: [{ rate: '5/month' }] })
  const backup = await cluster.backup()
  cluster.settings = { ...RULES, secret: new Uint8Array(32).fill(1) }
  await cluster.startAnew(1)
  await expect(cluster.restore(backup)).rejects.toMatchObject({ reason: 'foreign' })
  expect([keysAt(cluster.first), cluster.first.control.limits.size]).toEqual([0, 0])
})

test('keys that fill several reports and parts all come back', async () => {
  const keys = customers(9_000)
  const cluster = await DisklessCluster.start(2, { ...RULES, keysMax: 20_000 })
  await cluster.use(keys, 100, API)
  const backup = await cluster.backup()
  expect(backup.length).toBeGreaterThan(2 * QUERY_BODY_BYTES_MAX)
  await cluster.startAnew(2)
  await cluster.restore(backup, { partBytes: QUERY_BODY_BYTES_MAX })
  expect(await cluster.remaining(keys, API)).toEqual([QUOTA - 100])
})
