import { expect, test, vi } from 'vitest'
import { GrantEditor } from '../../../../src/control/managed/grants/grant-editor.ts'
import { listGrants } from '../../../../src/control/managed/grants/grant-view.ts'
import { DisklessCluster } from '../../../support/backups/diskless-cluster.ts'

// On 10 March 2027, a customer with `100/month` from the 10th gets a grant of 500.

const ANN = { author: 'ann', waitForAll: true }
const ACME = { rule: 'api', key: 'acme' }
const TENTH = '2026-01-10'
const UPGRADE = '2027-03-20'
const GRANT = { ...ACME, id: 'ticket-1', amount: 500, billing_day: TENTH }

function onPlan(plan: string, since: string) {
  return { ...ACME, descriptor: (name: string) => (name === 'plan' ? plan : since) }
}

async function startWithGrant({ used = 400, rule = {}, settings = {}, per = 'month' } = {}) {
  const tier = (count: number) => ({ limits: [{ rate: '10000/s' }, { rate: `${count}/${per}` }] })
  const api = {
    name: 'api',
    tier: '{descriptor.plan}',
    tier_default: 'free',
    tiers_count: 'together',
    billing_day: '{descriptor.since}',
    ...rule,
  }
  const rules = { tiers: { free: tier(100), pro: tier(200) }, rules: [api] }
  const cluster = await DisklessCluster.start(3, { rules, ...settings })
  const editor = () => new GrantEditor(cluster.first.control.limits, cluster.first.driver)
  await cluster.until(editor().grant(GRANT, ANN))
  if (used > 0) await cluster.use(['acme'], used, onPlan('free', TENTH))
  return {
    cluster,
    editor,
    goTo: (time: string) => cluster.skip(Date.parse(time) - Date.now()),
    listed: (key?: string) => listGrants(cluster.first.control.limits, { key, limit: 1 }).grants,
    /** The quota in an allowed check at each node. */
    async limits(since: string) {
      const limits = []
      for (const { checks } of cluster.nodes) {
        const check = { ...onPlan('pro', since), cost: 1 }
        const [answer] = await cluster.until(checks.checkAll([check]))
        limits.push(answer?.type === 'answer' && answer.allowed ? answer.limit : 'refused')
      }
      return [...new Set(limits)]
    },
  }
}

test.each([
  ['the 20th', UPGRADE, '2027-04-20', {}],
  ['the 5th', '2026-01-05', '2027-05-05', {}],
  ['a later hour', '2026-01-10T09:30Z', '2027-04-10T09:30Z', {}],
  ['the 20th, before any check', UPGRADE, '2027-04-20', { used: 0 }],
  ['the 20th, with overshoot', UPGRADE, '2027-04-20', { rule: { overshoot: 10 } }],
  ['the 20th, with tiers apart', UPGRADE, '2027-04-20', { rule: { tiers_count: 'apart' } }],
  ['the 20th, with hashed keys', UPGRADE, '2027-04-20', { settings: { limitKeys: 'hash' } }],
])('a grant lasts until a renewal that has moved to %s', async (_, since, renewal, more) => {
  const { cluster, goTo, limits, listed } = await startWithGrant(more)
  await goTo('2027-03-20T12:00Z')
  expect(await limits(since)).toEqual([700])
  await goTo('2027-04-10T01:00Z')
  await cluster.deploy()
  expect(await limits(since)).toEqual([700])
  expect(listed()).toMatchObject([{ state: 'active', expires: new Date(renewal).toISOString() }])
  await cluster.skip(Date.parse(renewal) - Date.now() - 60_000)
  expect(await limits(since)).toEqual([700])
  await goTo(renewal)
  expect(await limits(since)).toEqual([200])
  expect(listed('acme')).toMatchObject([{ state: 'ended' }])
})

test('the first reading and the first reservation with the new day have the grant', async () => {
  const { cluster, goTo } = await startWithGrant()
  await goTo('2027-04-15')
  const check = onPlan('pro', UPGRADE)
  const read = await cluster.until(cluster.first.checks.usage({ ...check, keys: ['acme'] }))
  expect(read).toMatchObject([{ usage: [{}, { limit: 700, granted: 500, used: 400 }] }])
  const { checks } = cluster.nodes[1] ?? expect.unreachable()
  const reserved = await cluster.until(checks.reserve({ ...check, cost: 250 }))
  expect(reserved).toMatchObject({ answer: { allowed: true, remaining: 50 } })
  const settled = await cluster.until(checks.settle((reserved as { id: string }).id, 100))
  expect(settled).toMatchObject({ answer: { remaining: 200 } })
})

test('the first batch may cost more than the plan alone allows', async () => {
  const { cluster, goTo } = await startWithGrant()
  await goTo('2027-04-15')
  const batch = cluster.first.checks.checkAllOrNone([{ ...onPlan('pro', UPGRADE), cost: 250 }])
  expect(await cluster.until(Promise.resolve(batch))).toMatchObject([{ remaining: 50 }])
})

test('a period that an upgrade begins just before the stored end keeps the grant', async () => {
  const { goTo, limits } = await startWithGrant({ rule: { tiers_count: 'apart' } })
  await goTo('2027-04-08')
  expect(await limits('2027-04-08')).toEqual([700])
  await goTo('2027-04-15')
  expect(await limits('2027-04-08')).toEqual([700])
})

test('a reading with the former day does not end a lengthened grant', async () => {
  const { cluster, goTo, limits, listed } = await startWithGrant()
  await goTo('2027-04-15')
  await limits(UPGRADE)
  await cluster.until(cluster.first.checks.usage({ ...onPlan('free', TENTH), keys: ['acme'] }))
  expect(listed()).toMatchObject([{ state: 'active' }])
})

test.each(['2027-04-15', '2026-01-25', '2026-01-09T22:00Z', '2026-01-05'])(
  'a grant stays ended if the day moves to %s after the renewal',
  async (since) => {
    const { goTo, limits, listed } = await startWithGrant()
    await goTo('2027-04-15T12:00Z')
    expect(await limits(TENTH)).toEqual([200])
    expect(await limits(since)).toEqual([200])
    expect(listed()).toEqual([])
  },
)

test('a renewal that moves some hours forward gives the grant no second period', async () => {
  const { goTo, limits } = await startWithGrant()
  await goTo('2027-04-10T01:00Z')
  expect(await limits('2026-01-09T22:00Z')).toEqual([200])
})

test('a node asks the owner once, and not at all if the day stays', async () => {
  const { cluster, goTo, limits } = await startWithGrant()
  await goTo('2027-04-15')
  const asked = vi.spyOn(cluster.first.driver, 'check')
  await cluster.until(cluster.first.checks.checkAll([{ ...onPlan('free', TENTH), cost: 0 }]))
  expect(asked).toHaveBeenCalledTimes(1)
  for (let round = 0; round < 5; round++) await limits(UPGRADE)
  expect(asked).toHaveBeenCalledTimes(1 + 1 + 5)
})

test('a lengthened grant of a year is not removed as old, and can be revoked', async () => {
  const { cluster, editor, goTo, limits } = await startWithGrant({ per: 'year' })
  await goTo('2028-06-01')
  await cluster.until(editor().grant({ ...GRANT, key: 'other' }, ANN))
  expect(await limits('2027-09-01')).toEqual([700])
  await cluster.until(editor().revoke(GRANT, ANN))
  expect(await limits('2027-09-01')).toEqual(['refused'])
})
