import { expect, test, vi } from 'vitest'
import { verifyBackup } from '../../../src/control/backups/backup-format.ts'
import { RESTORED_WRITES_MAX } from '../../../src/control/store/entry-store.ts'
import { DisklessCluster } from '../../support/backups/diskless-cluster.ts'
import { API, DAY_MS, KEYS, QUOTA, quotaRules } from '../../support/backups/quotas.ts'

const OWN_LIMITS = [{ rate: '5000/month' }]
const TIERS = {
  free: { limits: [{ rate: '5/s', burst: 500 }, { rate: '200/month' }] },
  pro: { limits: [{ rate: '90000/m' }, { rate: '1000/month' }] },
}

function tierRules(more: object = {}): object {
  const api = {
    name: 'api',
    tier: '{descriptor.plan}',
    tier_default: 'free',
    tiers_count: 'apart',
    ...more,
  }
  return { version: 1, tiers: TIERS, rules: [api] }
}

function withFacts(facts: Readonly<Record<string, string>>) {
  return { ...API, descriptor: (name: string) => facts[name] }
}
const [FREE, PRO] = [withFacts({ plan: 'free' }), withFacts({ plan: 'pro' })]

/** The keys use 100 tokens, and 5 in a new cluster before the restore. */
async function loseAndRestore(cluster: DisklessCluster, before = API, after = before) {
  await cluster.use(KEYS, 100, before)
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.use(KEYS, 5, after)
  expect(await cluster.restore(backup)).toMatchObject({ dropped: [] })
  return backup
}

async function giveOwnLimits(cluster: DisklessCluster, more: object = {}): Promise<void> {
  for (const key of KEYS) await cluster.setLimits({ ...API, key, limits: OWN_LIMITS, ...more })
}

test.each([
  ['a month', { rate: '1000/month' }],
  ['a bucket', { rate: '1/d', burst: 1_000 }],
  ['a sliding window', { rate: '1000/d', algorithm: 'sliding-window' }],
  ['a fixed window', { rate: '1000/d', algorithm: 'fixed-window' }],
])('the owner of a key with %s counts old and new use at once, and once', async (_, limit) => {
  const cluster = await DisklessCluster.start(3, { rules: quotaRules({ limits: [limit] }) })
  const backup = await loseAndRestore(cluster)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 105])
  await cluster.use(KEYS, 1, API)
  await cluster.restore(backup)
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 106])
})

test.each(['text', 'hash'] as const)(
  'keys get their own limits back, stored as %s, and keep what they have used without them',
  async (limitKeys) => {
    const cluster = await DisklessCluster.start(3, { rules: quotaRules(), limitKeys })
    await giveOwnLimits(cluster)
    await loseAndRestore(cluster)
    expect(await cluster.remaining(KEYS, API)).toEqual([5_000 - 105])
  },
)

test('limits in requests count old and new use', async () => {
  const rules = quotaRules({ limits: 'unlimited', limits_from_request: true })
  const cluster = await DisklessCluster.start(3, { rules })
  const check = { ...API, limits: [{ rate: '700/month', timezone: 'Asia/Tokyo' }] }
  await cluster.use(KEYS, 100, check)
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.use(KEYS.slice(0, 1), 5, check)
  expect(await cluster.restore(backup)).toMatchObject({ dropped: [] })
  expect(await cluster.remaining(KEYS, check)).toEqual([595, 600])
})

test('tiers that count together add the use of another tier', async () => {
  const cluster = await DisklessCluster.start(3, { rules: tierRules({ tiers_count: 'together' }) })
  await loseAndRestore(cluster, FREE, PRO)
  expect(await cluster.remaining(KEYS, PRO)).toEqual([1_000 - 105])
})

test('tiers that count apart each get their own use', async () => {
  const cluster = await DisklessCluster.start(3, { rules: tierRules() })
  await cluster.use(KEYS, 7, FREE)
  await loseAndRestore(cluster, PRO)
  expect(await cluster.remaining(KEYS, PRO)).toEqual([1_000 - 105])
  expect(await cluster.remaining(KEYS, FREE)).toEqual([200 - 7])
})

test('a key that gets its own limits back keeps what it has used in a tier meanwhile', async () => {
  const cluster = await DisklessCluster.start(3, { rules: tierRules() })
  await giveOwnLimits(cluster)
  await loseAndRestore(cluster, PRO)
  expect(await cluster.remaining(KEYS, PRO)).toEqual([5_000 - 105])
})

test('a key that has got its own limits since the backup inherits the restored use of its tier', async () => {
  const cluster = await DisklessCluster.start(3, { rules: tierRules() })
  await cluster.use(KEYS, 100, PRO)
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.use(KEYS, 5, PRO)
  await giveOwnLimits(cluster)
  await cluster.pause(3_000)
  expect(await cluster.remaining(KEYS, PRO)).toEqual([5_000 - 5])
  await cluster.restore(backup)
  expect(await cluster.remaining(KEYS, PRO)).toEqual([5_000 - 105])
})

test('a rule that was defined at run time is in force before its counts arrive', async () => {
  const cluster = await DisklessCluster.start(3, { rules: quotaRules() })
  await cluster.setLimits({ name: 'exports', limits: [{ rate: '300/month' }] })
  await cluster.use(KEYS, 100, { rule: 'exports' })
  const backup = await cluster.backup()
  await cluster.startAnew(4)
  expect(await cluster.restore(backup)).toMatchObject({ dropped: [] })
  expect(await cluster.remaining(KEYS, { rule: 'exports' })).toEqual([200])
})

test('use under other limits of the rule counts', async () => {
  const cluster = await DisklessCluster.start(3, { rules: quotaRules() })
  cluster.settings = { rules: quotaRules({ limits: [{ rate: '1/d', burst: 400 }] }) }
  await loseAndRestore(cluster)
  expect(await cluster.remaining(KEYS, API)).toEqual([400 - 105])
})

const BILLING = { rules: quotaRules({ billing_day: '{descriptor.since}' }) }

async function usageOf(cluster: DisklessCluster, check = API) {
  const read = await cluster.until(cluster.first.checks.usage({ ...check, keys: KEYS }))
  if ('code' in read) throw new Error(read.detail)
  return [...new Set(read.map(({ usage }) => `${usage?.[0]?.used} until ${usage?.[0]?.renews}`))]
}

test('a billing day in the checks keeps its period', async () => {
  const cluster = await DisklessCluster.start(3, BILLING)
  const check = withFacts({ since: '2026-01-25' })
  await loseAndRestore(cluster, check)
  expect(await usageOf(cluster, check)).toEqual(['105 until 2027-03-25T00:00:00.000Z'])
})

// Without its stored day, the new cluster has counted the key from the first of the month.
test.each([
  ['long before', '2027-03-03', '05', '2027-03-05'],
  ['shortly before', '2027-03-03', '25', '2027-03-25'],
  ['shortly after', '2027-03-20', '10', '2027-04-10'],
  ['long after', '2027-03-28', '25', '2027-04-25'],
])(
  'a stored billing day keeps a period that began %s the first',
  async (_, today, day, renewal) => {
    for (const limits of [OWN_LIMITS, [{ rate: '1000/month' }]]) {
      const cluster = await DisklessCluster.start(2, BILLING, today)
      await giveOwnLimits(cluster, { limits, billing_day: `2026-01-${day}` })
      const backup = await loseAndRestore(cluster)
      expect(await usageOf(cluster)).toEqual([`105 until ${renewal}T00:00:00.000Z`])
      await cluster.use(KEYS, 1, API)
      await cluster.restore(backup)
      expect(await usageOf(cluster)).toEqual([`106 until ${renewal}T00:00:00.000Z`])
      cluster.stop()
    }
  },
)

test('a period that has ended since the backup stays ended', async () => {
  const cluster = await DisklessCluster.start(2, BILLING)
  const check = withFacts({ since: '2026-01-11' })
  await cluster.use(KEYS, 100, check)
  const backup = await cluster.backup()
  await cluster.startAnew(2)
  await cluster.skip(DAY_MS)
  await cluster.use(KEYS, 5, check)
  await cluster.restore(backup)
  expect(await usageOf(cluster, check)).toEqual(['5 until 2027-04-11T00:00:00.000Z'])
})

test.each([
  ['a month of the calendar', { rules: quotaRules() }],
  ['a billing period', BILLING],
])('a backup has %s that has ended', async (_, settings) => {
  const cluster = await DisklessCluster.start(2, settings, '2027-03-20')
  const check = withFacts({ since: '2026-01-11' })
  await cluster.use(KEYS, 77, check)
  await cluster.skip(30 * DAY_MS)
  await loseAndRestore(cluster, check)
  const read = await cluster.until(cluster.first.checks.usage({ ...check, keys: KEYS }))
  expect(read).toMatchObject(KEYS.map(() => ({ usage: [{ used: 105, previous: { used: 77 } }] })))
})

test('a backup warns that it lacks the counts of a missing rule, until the rule is back', async () => {
  const rules = tierRules({ block: '1h' })
  const cluster = await DisklessCluster.start(2, { rules })
  await cluster.use(KEYS, 100, PRO)
  await cluster.until(cluster.first.checks.check({ ...FREE, key: 'blocked', cost: 200 }))
  await cluster.until(cluster.first.checks.check({ ...FREE, key: 'blocked' }))
  const warningsWith = async (rules: object) => {
    cluster.settings = { rules }
    await cluster.deploy()
    await cluster.pause(2_000)
    return (await verifyBackup([await cluster.backup()])).warnings
  }
  expect(await warningsWith(quotaRules({ name: 'apj' }))).toEqual([
    expect.stringContaining('the rules lacked api, whose counts are not in the backup'),
  ])
  expect(await warningsWith(rules)).toEqual([])
  expect(await cluster.remaining(KEYS, PRO)).toEqual([900])
})

test('a restore writes all limits before it waits for the rules that follow from them', async () => {
  const cluster = await DisklessCluster.start(1, { rules: quotaRules() })
  for (let at = 0; at <= RESTORED_WRITES_MAX; at++)
    await cluster.setLimits({ ...API, key: `*@acme${at}.example`, limits: OWN_LIMITS })
  const backup = await cluster.backup()
  await cluster.startAnew(1)
  const { limits } = cluster.first.control
  const [write, wait] = [vi.spyOn(limits.store, 'restore'), vi.spyOn(limits, 'settled')]
  await cluster.restore(backup, { partBytes: backup.length })
  const [first = 0, second = 0] = write.mock.invocationCallOrder
  expect(second).toBeGreaterThan(first)
  expect(wait.mock.invocationCallOrder.filter((call) => call > first && call < second)).toEqual([])
})
