import { expect, test } from 'vitest'
import { DisklessCluster } from '../../support/backups/diskless-cluster.ts'
import {
  API,
  DAY_MS,
  KEYS,
  QUOTA,
  SMALL_TABLES,
  useTwoAndSummarise,
} from '../../support/backups/quotas.ts'

// Summaries merge by their maximum. Restored use has to be added to that of a new cluster, and must
// not be added to itself.

async function expectUsed(cluster: DisklessCluster, tokens: number): Promise<void> {
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - tokens])
}

async function useAndBackUp(cluster: DisklessCluster, tokens: number): Promise<Buffer> {
  await cluster.use(KEYS, tokens, API)
  return cluster.backup()
}

test('use is added to the summaries of a new cluster, and only once after further deployments', async () => {
  const cluster = await DisklessCluster.start(2, SMALL_TABLES)
  await useTwoAndSummarise(cluster)
  const backup = await useAndBackUp(cluster, 100)
  await cluster.startAnew(2)
  await useTwoAndSummarise(cluster)
  await cluster.restore(backup)
  await expectUsed(cluster, 104)
  await cluster.skip(3 * DAY_MS)
  await useTwoAndSummarise(cluster)
  await cluster.restore(backup)
  await expectUsed(cluster, 106)
})

test.each([
  ['an older backup after a newer one changes nothing', [1, 0], 154],
  ['a newer backup after an older one adds the difference', [0, 1], 154],
])('%s, also if summaries were written between them', async (_, order, used) => {
  const cluster = await DisklessCluster.start(2, SMALL_TABLES)
  const older = await useAndBackUp(cluster, 100)
  await useTwoAndSummarise(cluster)
  const backups = [older, await useAndBackUp(cluster, 50)]
  await cluster.startAnew(2)
  await cluster.restore(backups[order[0] as number] as Buffer)
  await useTwoAndSummarise(cluster)
  await cluster.restore(backups[order[1] as number] as Buffer)
  await expectUsed(cluster, used)
})

test('a cluster that has replaced the summaries of its own backup counts nothing twice', async () => {
  const cluster = await DisklessCluster.start(2, SMALL_TABLES)
  await useTwoAndSummarise(cluster)
  const backup = await useAndBackUp(cluster, 100)
  await cluster.restore(backup)
  await expectUsed(cluster, 102)
  await useTwoAndSummarise(cluster)
  await cluster.restore(backup)
  await useTwoAndSummarise(cluster)
  await expectUsed(cluster, 106)
})

test('the backups of two lost clusters add up, whether or not the second had restored the first', async () => {
  const cluster = await DisklessCluster.start(2, { ...SMALL_TABLES, keysMax: 5 * KEYS.length })
  const first = await useAndBackUp(cluster, 100)
  await cluster.startAnew(2)
  const without = await useAndBackUp(cluster, 20)
  await cluster.restore(first)
  const withFirst = await useAndBackUp(cluster, 3)
  await cluster.startAnew(2)
  await cluster.restore(first)
  await useTwoAndSummarise(cluster)
  await cluster.restore(without)
  await expectUsed(cluster, 122)
  await cluster.restore(withFirst)
  await expectUsed(cluster, 125)
})

/** Two clusters with one secret run at the same time, and do not know each other. */
async function startBeside(cluster: DisklessCluster) {
  const blue = cluster.detach()
  await cluster.add(2)
  return { blue, green: cluster.detach() }
}

test('a summary of another cluster that covers the starts of running nodes is added to their use', async () => {
  const cluster = await DisklessCluster.start(2, SMALL_TABLES)
  await cluster.use(KEYS, 100, API)
  const { blue, green } = await startBeside(cluster)
  cluster.attach(blue)
  await useTwoAndSummarise(cluster)
  const backup = await cluster.backup()
  cluster.kill(...cluster.nodes)
  cluster.attach(green)
  await cluster.use(KEYS, 30, API)
  await cluster.restore(backup)
  await expectUsed(cluster, 132)
  await cluster.deploy()
  await cluster.pause(20_000)
  await expectUsed(cluster, 132)
})

test('use that returns to the nodes from which it was restored counts once', async () => {
  const cluster = await DisklessCluster.start(2, SMALL_TABLES)
  const ofBlue = await useAndBackUp(cluster, 100)
  const { blue, green } = await startBeside(cluster)
  cluster.attach(green)
  await cluster.restore(ofBlue)
  const ofGreen = await useAndBackUp(cluster, 30)
  cluster.kill(...cluster.nodes)
  cluster.attach(blue)
  await cluster.restore(ofGreen)
  await expectUsed(cluster, 130)
})
