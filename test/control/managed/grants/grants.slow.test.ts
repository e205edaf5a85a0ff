import { expect, test, vi } from 'vitest'
import { GrantEditor } from '../../../../src/control/managed/grants/grant-editor.ts'
import type { GrantRequest } from '../../../../src/control/managed/grants/grant-period.ts'
import { listGrants } from '../../../../src/control/managed/grants/grant-view.ts'
import { LimitEditor } from '../../../../src/control/managed/limit-editor.ts'
import { DisklessCluster } from '../../../support/backups/diskless-cluster.ts'
import { customers, DAY_MS, quotaRules } from '../../../support/backups/quotas.ts'
import { runsAllCases } from '../../../support/main-cases.ts'

// Grants on complete nodes in virtual time, from 10 March 2027 on.

const ANN = { author: 'ann', waitForAll: true }
const ACME = { rule: 'api', key: 'acme' }
const GRANT = { ...ACME, id: 'ticket-1', amount: 500, billing_day: '2026-01-17T09:30:00Z' }
const FREE = [{ rate: '10000/s' }, { rate: '1000/month' }]
const BILLED = { billing_day: '{descriptor.since}' }
const TOGETHER = { ...BILLED, tiers_count: 'together' }

function plans(more: object = {}) {
  const tiers = { free: { limits: FREE }, pro: { limits: [{ rate: '9000/month' }] } }
  return {
    tiers,
    rules: [
      {
        name: 'api',
        tier: '{descriptor.plan}',
        tier_default: 'free',
        tiers_count: 'apart',
        ...more,
      },
    ],
  }
}

function onPlan(plan = 'free', since = GRANT.billing_day) {
  return { rule: 'api', descriptor: (name: string) => (name === 'plan' ? plan : since) }
}

function editorOf(cluster: DisklessCluster, at = 0): GrantEditor {
  const { control, driver } = cluster.nodes[at] ?? cluster.first
  return new GrantEditor(control.limits, driver)
}

function grant(cluster: DisklessCluster, more: Partial<GrantRequest> = {}) {
  return cluster.until(editorOf(cluster).grant({ ...GRANT, ...more }, ANN))
}

async function quotaOf(cluster: DisklessCluster, check = onPlan()) {
  const read = await cluster.until(cluster.first.checks.usage({ ...check, keys: ['acme'] }))
  return Array.isArray(read) ? read[0]?.usage?.at(-1) : read
}

/** Takes tokens at each node in turn, until all refuse. */
async function useUp(cluster: DisklessCluster, cost = 100): Promise<number> {
  let used = 0
  for (let before = -1; used > before;) {
    before = used
    for (const { checks } of cluster.nodes) {
      const [answer] = await cluster.until(checks.checkAll([{ ...onPlan(), ...ACME, cost }]))
      if (answer?.type === 'answer' && answer.allowed) used += cost
    }
  }
  return used
}

const APRIL = '2027-04-01T00:00:00.000Z'
const BILLING = '2027-03-17T09:30:00.000Z'
const BERLIN = [{ rate: '1000/month', timezone: 'Europe/Berlin' }]
const SMALL = quotaRules({ limits: [{ rate: '5/day' }] })

test.each([
  ['a plain rule', { rules: quotaRules() }, APRIL],
  ['a time zone', { rules: quotaRules({ limits: BERLIN }) }, '2027-03-31T22:00:00.000Z'],
  ['a billing day', { rules: quotaRules(BILLED) }, BILLING],
  ['tiers that count apart', { rules: plans() }, APRIL],
  ['tiers that count together', { rules: plans(TOGETHER) }, BILLING],
  ['overshoot', { rules: plans({ ...TOGETHER, overshoot: 10 }) }, BILLING],
  ['an override', { rules: { ...SMALL, overrides: [{ ...ACME, limits: FREE }] } }, APRIL],
  ['hashed keys', { rules: quotaRules(), limitKeys: 'hash' as const }, APRIL],
])('with %s, a grant outlasts all nodes and ends at the renewal', async (_, settings, expires) => {
  const cluster = await DisklessCluster.start(3, settings)
  expect(await useUp(cluster)).toBe(1_000)
  expect(await grant(cluster)).toMatchObject({ grant: { expires }, warnings: [] })
  await cluster.use(['acme'], 100, onPlan())
  await cluster.deploy()
  const raised = { rate: '1000/month', limit: 1_500, granted: 500, used: 1_100, renews: expires }
  expect(await quotaOf(cluster)).toMatchObject(raised)
  const backup = await cluster.backup()
  expect(backup.includes('acme')).toBe(!('limitKeys' in settings))
  await cluster.startAnew(3)
  await cluster.restore(backup)
  expect(await grant(cluster)).toMatchObject({ changes: [] })
  await cluster.skip(Date.parse(expires) - Date.now() - 8_000)
  expect(await useUp(cluster)).toBe(400)
  await cluster.pause(Date.parse(expires) - Date.now())
  expect(await useUp(cluster)).toBe(1_000)
  expect(await grant(cluster)).toMatchObject({ changes: [], grant: { state: 'ended' } })
  expect(await quotaOf(cluster)).not.toHaveProperty('granted')
  await cluster.deploy()
  expect(await quotaOf(cluster)).toMatchObject({ previous: { used: 1_500, end: expires } })
})

test('at the same time on all nodes, one id grants once and several ids add up', async () => {
  const cluster = await DisklessCluster.start(3, { rules: quotaRules() })
  const calls = [0, 1, 2].flatMap((at) => [
    editorOf(cluster, at).grant(GRANT, ANN),
    editorOf(cluster, at).grant({ ...GRANT, id: `own-${at}`, amount: 100 }, ANN),
  ])
  await cluster.until(Promise.all(calls))
  expect(await useUp(cluster)).toBe(1_800)
})

test('a grant follows an upgrade and own limits, and lifts no block', async () => {
  const cluster = await DisklessCluster.start(2, { rules: plans(TOGETHER) })
  await grant(cluster)
  await cluster.use(['acme'], 1_200, onPlan())
  expect(await quotaOf(cluster, onPlan('pro'))).toMatchObject({ limit: 9_500, used: 1_200 })
  const id = await cluster.setLimits({ ...ACME, limits: [{ rate: '0/s' }] })
  expect(await useUp(cluster)).toBe(0)
  await cluster.setLimits({ ...ACME, limits: [{ rate: '2000/month' }] })
  const editor = new LimitEditor(cluster.first.control.limits)
  await cluster.until(Promise.resolve(editor.remove(id, { author: 'ann', waitForAll: true })))
  expect(await useUp(cluster)).toBe(1_300)
})

test.each([{}, { overshoot: 10 }])(
  'with %j, a revoked grant stays revoked, and its use stays',
  async (more) => {
    const cluster = await DisklessCluster.start(3, { rules: quotaRules(more) })
    await grant(cluster, { amount: 50_000 })
    await cluster.use(['acme'], 1_200, onPlan())
    const backup = await cluster.backup()
    await cluster.pause(2_000)
    await cluster.until(editorOf(cluster, 1).revoke(GRANT, ANN))
    expect(await useUp(cluster, 1)).toBe(0)
    await cluster.restore(backup)
    expect(await grant(cluster, { amount: 50_000 })).toMatchObject({ grant: { state: 'revoked' } })
    expect(await quotaOf(cluster)).toMatchObject({ limit: 1_000, used: 1_200 })
  },
)

test('after a changed billing day, a grant lasts as long as the prolonged period', async () => {
  const cluster = await DisklessCluster.start(2, { rules: plans(TOGETHER) })
  await cluster.use(['acme'], 100, onPlan())
  expect(await grant(cluster, { billing_day: '2026-01-12' })).toMatchObject({
    grant: { expires: '2027-04-12T00:00:00.000Z' },
    warnings: [expect.stringContaining('had another billing day')],
  })
})

test.each([
  ['a week before', TOGETHER, 7 * DAY_MS],
  ['an hour before', TOGETHER, 3_600_000],
  ['with tiers that count apart', BILLED, 7 * DAY_MS],
])('a billing day without a time gets that of the checks: %s', async (_, more, beforeMs) => {
  const start = new Date(Date.parse(BILLING) - beforeMs).toISOString()
  const cluster = await DisklessCluster.start(2, { rules: plans(more) }, start)
  await cluster.use(['acme'], 9_000, onPlan('pro'))
  const granted = await grant(cluster, { billing_day: '2026-01-17' })
  expect(granted).toMatchObject({ grant: { expires: BILLING }, warnings: [] })
})

test('a time that the checks contradict gets a warning', async () => {
  const cluster = await DisklessCluster.start(2, { rules: plans(TOGETHER) })
  const warningsOf = async (billing_day: string, id: string) => {
    const granted = await grant(cluster, { billing_day, id })
    return granted.type === 'edited' ? granted.warnings.join() : granted
  }
  expect(await warningsOf('2026-01-17', 'unused')).toBe('')
  await cluster.use(['acme'], 100, onPlan())
  expect(await warningsOf('2026-01-17T08:30:00Z', 'early')).toContain('another billing day')
  await cluster.deploy()
  expect(await warningsOf(GRANT.billing_day, 'right')).toBe('')
})

test.each(['text', 'hash'] as const)(
  'a grant for a key as %s is inactive while its month is a day',
  async (form) => {
    const settings = { rules: quotaRules(), ...(form === 'hash' && { limitKeys: form }) }
    const cluster = await DisklessCluster.start(1, settings)
    await grant(cluster)
    const stateWith = async (target: object, rate: string) => {
      await cluster.setLimits({ ...target, limits: [{ rate }] })
      return listGrants(cluster.first.control.limits, { limit: 1 }).grants[0]?.state
    }
    expect(await stateWith({ rule: 'api' }, '20/day')).toBe('inactive')
    expect(await stateWith(ACME, '20/month')).toBe('active')
    expect(await stateWith(ACME, '30/day')).toBe('inactive')
  },
)

if (runsAllCases()) {
  test('10,000 keys have different amounts, which are removed 90 days after their end', async () => {
    const cluster = await DisklessCluster.start(2, { rules: quotaRules(), keysMax: 65_536 })
    const keys = customers(10_000)
    const editor = editorOf(cluster)
    for (let start = 0; start < keys.length; start += 200) {
      const some = keys.slice(start, start + 200)
      const amounts = some.map((_, at) => start + at + 1)
      await cluster.until(
        Promise.all(
          some.map((key, at) => editor.grant({ ...GRANT, key, amount: start + at + 1 }, ANN)),
        ),
      )
      await cluster.use(some, 1_000, onPlan())
      expect(await cluster.remaining(some, onPlan())).toEqual(amounts)
    }
    cluster.kill(...cluster.nodes.slice(1))
    vi.setSystemTime(Date.parse(APRIL) + 90 * DAY_MS)
    for (const id of '0123456789') await cluster.until(editor.grant({ ...GRANT, id }, ANN))
    expect(cluster.first.control.limits.grants.all.size).toBe(10)
  }, 120_000)
}
