import { expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import { DisklessCluster } from '../../support/backups/diskless-cluster.ts'
import { API, DAY_MS, KEYS, QUOTA, quotaRules } from '../../support/backups/quotas.ts'

const RESET = KEYS.slice(0, 6)
const OTHERS = KEYS.slice(6)
const ANN = { author: 'ann', waitForAll: true }

/** Does what the route for resets does for a key without counts. */
async function reset(cluster: DisklessCluster, keys = RESET): Promise<void> {
  const { checks, control } = cluster.first
  for (const key of keys) {
    control.backups.noteReset({ ...API, key })
    await cluster.until(checks.adjust('reset', { ...API, key, cost: 0 }))
  }
}

async function backupAfterUse(rules = quotaRules(), check = API) {
  const cluster = await DisklessCluster.start(3, { rules })
  await cluster.use(KEYS, 100, check)
  return { cluster, backup: await cluster.backup() }
}

test('a reset in the same cluster stays', async () => {
  const { cluster, backup } = await backupAfterUse()
  await reset(cluster)
  await cluster.use(KEYS, 5, API)
  await cluster.restore(backup)
  expect(await cluster.remaining(RESET, API)).toEqual([QUOTA - 5])
  expect(await cluster.remaining(OTHERS, API)).toEqual([QUOTA - 105])
})

test.each([
  ['a month', { rate: '1000/month' }],
  ['a bucket', { rate: '1/3d', burst: 1_000 }],
])('a reset of %s in a new cluster stays, also days later at other nodes', async (_, limit) => {
  const { cluster, backup } = await backupAfterUse(quotaRules({ limits: [limit] }))
  await cluster.startAnew(3)
  await reset(cluster)
  await cluster.use(KEYS, 5, API)
  for (let round = 0; round < 2; round++) {
    await cluster.restore(backup)
    expect(await cluster.remaining(RESET, API)).toEqual([QUOTA - 5])
    expect(await cluster.remaining(OTHERS, API)).toEqual([QUOTA - 105])
    await cluster.skip(2 * DAY_MS)
    await cluster.deploy()
  }
})

test('a reset between two restores gives the use back once', async () => {
  const { cluster, backup } = await backupAfterUse()
  await cluster.startAnew(2)
  await cluster.restore(backup)
  await reset(cluster)
  await cluster.use(RESET, 5, API)
  await cluster.restore(backup)
  expect(await cluster.remaining(RESET, API)).toEqual([QUOTA - 5])
})

test('a reset before the backup does not cancel the use after it', async () => {
  const cluster = await DisklessCluster.start(2, { rules: quotaRules() })
  await cluster.use(KEYS, 30, API)
  await reset(cluster, KEYS)
  await cluster.use(KEYS, 100, API)
  const older = await cluster.backup()
  await cluster.use(KEYS, 10, API)
  const newer = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.restore(older)
  await cluster.restore(newer)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 110])
})

test('a reset without a tier stays in each tier, and ends a block', async () => {
  const tiers = {
    free: { limits: [{ rate: '5/month' }] },
    pro: { limits: [{ rate: '100/month' }] },
  }
  const api = {
    name: 'api',
    tier: '{descriptor.plan}',
    tier_default: 'free',
    tiers_count: 'apart',
    block: '1h',
  }
  const pro = { ...API, descriptor: () => 'pro' }
  const cluster = await DisklessCluster.start(2, { rules: { version: 1, tiers, rules: [api] } })
  await cluster.use(KEYS, 100, pro)
  await expect(cluster.use(KEYS, 1, pro)).rejects.toThrow('not allowed')
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await reset(cluster)
  await cluster.restore(backup)
  await cluster.use(RESET, 100, pro)
  const blockedMs = await cluster.until(cluster.first.checks.blockedForMs('api', KEYS[6] as string))
  expect(blockedMs).toBeGreaterThan(0)
})

const limitsOf = (key: string, quota: number) => {
  return { ...API, key, limits: [{ rate: `${quota}/month` }] }
}

test('limits that were changed or removed after a backup stay so', async () => {
  const cluster = await DisklessCluster.start(2, { rules: quotaRules() })
  const keys = ['kept', 'changed', 'removed']
  const ids: string[] = []
  for (const key of keys) ids.push(await cluster.setLimits(limitsOf(key, 10)))
  const older = await cluster.backup()
  await cluster.until(new LimitEditor(cluster.first.control.limits).remove(ids[2] as string, ANN))
  const newer = await cluster.backup()
  await cluster.startAnew(3)
  await cluster.setLimits(limitsOf('changed', 20))
  expect((await cluster.restore(newer)).limits).toEqual({ restored: 1, known: 0, outdated: 1 })
  expect((await cluster.restore(older)).limits).toEqual({ restored: 0, known: 1, outdated: 2 })
  expect(await cluster.remaining(keys, API)).toEqual([10, 20, QUOTA])
  for (const { control } of cluster.nodes)
    expect(new LimitEditor(control.limits).get(ids[0] as string)).toMatchObject({ author: 'ann' })
})

test('a backup that is older than the memory of removals needs consent', async () => {
  const cluster = await DisklessCluster.start(1, { rules: quotaRules() })
  await cluster.setLimits(limitsOf('acme', 10))
  const backup = await cluster.backup()
  await cluster.startAnew(1)
  await cluster.skip(91 * DAY_MS)
  await expect(cluster.restore(backup)).rejects.toMatchObject({ reason: 'old' })
  expect(await cluster.remaining(['acme'], API)).toEqual([QUOTA])
  await cluster.restore(backup, { acceptsOld: true })
  expect(await cluster.remaining(['acme'], API)).toEqual([10])
})

test('a rollout does not come back', async () => {
  const cluster = await DisklessCluster.start(2, { rules: quotaRules() })
  const editorOf = ({ control } = cluster.first) =>
    new RolloutEditor(control.limits, control.rollouts)
  const change = { ...API, limits: [{ rate: '1/month' }], observe: '1m' }
  expect(await cluster.until(editorOf().start(change, ANN))).toMatchObject({ type: 'edited' })
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.restore(backup)
  expect(editorOf().list()).toEqual([])
  expect(cluster.first.control.limits.store.size).toBe(0)
})
