import { describe, expect, test } from 'vitest'
import type { RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { planCheck, planRules, skipTo } from '../../support/in-process/plans.ts'

const DAY_MS = 86_400_000

function monthly(limits: object = [{ rate: '100/month' }], more: object = {}): object {
  return {
    version: 1,
    rules: [{ name: 'api', limits, billing_day: '{descriptor.since}', ...more }],
  }
}

function use(since: string | undefined, cost: number): RuleCheck {
  return planCheck('acme', 'free', since, cost)
}

/** The use and the day of renewal of the last limit. All nodes have to agree. */
async function quotaOf(cluster: MemoryCluster, check: RuleCheck): Promise<string> {
  const texts = new Set<string>()
  for (const { checks } of cluster.nodes) {
    const read = await cluster.until(checks.usage({ ...check, keys: [check.key] }))
    const usage = 'code' in read ? undefined : read[0]?.usage?.at(-1)
    texts.add(`${usage?.used} until ${usage?.renews.slice(0, 10)}`)
  }
  return [...texts].join(' or ')
}

async function replaceAll(cluster: MemoryCluster): Promise<void> {
  for (const index of cluster.nodes.keys()) await cluster.replace(index)
}

/** The key has used 90 of 100 on 20 March, in a period since the 10th. */
async function usedInMarch(rules = monthly()): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.start(3, rules)
  await skipTo(cluster, '2027-03-01')
  await cluster.check(use('2026-05-10', 100))
  await skipTo(cluster, '2027-03-20')
  await cluster.check(use('2026-05-10', 90))
  return cluster
}

describe('a quota with a billing day', () => {
  test('renews at the time of the subscription, and says so to the millisecond', async () => {
    const cluster = await MemoryCluster.start(3, monthly())
    const since = '2026-12-31T09:30:00Z'
    await skipTo(cluster, '2027-02-26T20:30:00Z')
    await cluster.check(use(since, 100))
    for (const index of [0, 1, 2]) {
      const askedMs = Date.now()
      const { allowed, retryAfterMs, resetMs } = await cluster.check(use(since, 1), index)
      const decidedMs = Date.parse('2027-02-28T09:30:00Z') - retryAfterMs
      expect([allowed, decidedMs >= askedMs, decidedMs <= Date.now()]).toEqual([false, true, true])
      expect(resetMs).toBe(retryAfterMs)
    }
    await skipTo(cluster, '2027-02-28T09:29:59.900Z')
    expect(await cluster.check(use(since, 1))).toMatchObject({ allowed: false })
    await cluster.pause(100)
    expect(await cluster.check(use(since, 1))).toMatchObject({ allowed: true, remaining: 99 })
    expect(await quotaOf(cluster, use(since, 0))).toBe('1 until 2027-03-31')
  })

  test('counts a month and a year from the same day, and a day from midnight', async () => {
    const limits = [{ rate: '50/day' }, { rate: '100/month' }, { rate: '150/year' }]
    const cluster = await MemoryCluster.start(1, monthly(limits))
    const states: string[] = []
    for (const day of ['2027-03-01', '2027-03-09', '2027-03-11', '2027-06-11']) {
      await skipTo(cluster, `${day}T18:00:00Z`)
      const { usage = [] } = await cluster.check(use('2026-06-10T12:00:00Z', 40))
      states.push(usage.map(({ used, renews }) => `${used} ${renews.slice(2, 13)}`).join(', '))
    }
    expect(states).toEqual([
      '40 27-03-02T00, 40 27-03-10T12, 40 27-06-10T12',
      '40 27-03-10T00, 80 27-03-10T12, 80 27-06-10T12',
      '40 27-03-12T00, 40 27-04-10T12, 120 27-06-10T12',
      '40 27-06-12T00, 40 27-07-10T12, 40 28-06-10T12',
    ])
  })
})

describe('a billing day that changes or is missing', () => {
  test.each([
    ['today', '2027-03-20', '2027-04-20'],
    ['tomorrow', '2027-03-21', '2027-04-21'],
    ['a day that has passed in this period', '2027-03-15', '2027-04-15'],
    ['an earlier day', '2027-01-03', '2027-05-03'],
  ])('keeps its use for a whole period if the day changes to %s', async (_, since, renewal) => {
    const cluster = await usedInMarch()
    expect(await cluster.check(use(since, 11))).toMatchObject({ allowed: false, used: 90 })
    await replaceAll(cluster)
    await skipTo(cluster, Date.parse(renewal) - 60_000)
    expect(await quotaOf(cluster, use(since, 0))).toBe(`90 until ${renewal}`)
    await skipTo(cluster, renewal)
    expect(await cluster.check(use(since, 100))).toMatchObject({ allowed: true, used: 100 })
  })

  test.each([0, 1, 15])(
    'is given once in four weeks if the day is always in %i days',
    async (days) => {
      const cluster = await MemoryCluster.start(1, monthly())
      const admittedMs: number[] = []
      for (let day = 0; day < 100; day++) {
        await skipTo(cluster, Date.parse('2027-03-01') + day * DAY_MS)
        const since = new Date(Date.now() + days * DAY_MS).toISOString()
        if ((await cluster.check(use(since, 100))).allowed) admittedMs.push(Date.now())
      }
      expect(admittedMs.length).toBeGreaterThanOrEqual(3)
      expect(admittedMs.length).toBeLessThanOrEqual(4)
    },
  )

  test('without a day, continues the period of the key, and says that the day is assumed', async () => {
    const cluster = await usedInMarch()
    const { usage } = await cluster.check(use(undefined, 1))
    expect(usage).toMatchObject([{ used: 91, renews: '2027-04-10T00:00:00.000Z', assumed: true }])

    await replaceAll(cluster)
    await skipTo(cluster, '2027-04-02')
    expect(await quotaOf(cluster, use('', 0))).toMatch(/^91 until 2027-04-(09|10)$/)
    await skipTo(cluster, '2027-04-11')
    expect(await cluster.check(use(undefined, 30))).toMatchObject({ used: 30 })
    expect(await quotaOf(cluster, use('2026-05-10', 0))).toBe('30 until 2027-05-10')
  })

  test.each([
    ['shares its slice with a first of the month', 'UTC', '2026-05-30', '05-05', '06-02', '06-30'],
    ['is cut short by February', 'America/New_York', '2026-05-30', '02-05', '03-02', '03-30'],
  ])(
    'costs no renewal if a new owner begins a period without a day that %s',
    async (_, timezone, since, usedOn, renewedOn, renewal) => {
      const cluster = await MemoryCluster.start(1, monthly([{ rate: '100/month', timezone }]))
      await skipTo(cluster, `2027-${usedOn}`)
      await cluster.check(use(since, 100))
      await replaceAll(cluster)
      await skipTo(cluster, `2027-${renewedOn}`)
      await cluster.check(use(undefined, 30))
      expect(await quotaOf(cluster, use(since, 0))).toBe(`30 until 2027-${renewal}`)
    },
  )

  test('without a day, uses the last one also under another plan', async () => {
    const cluster = await MemoryCluster.start(1, planRules())
    await cluster.check(planCheck('acme', 'pro', '2026-05-10T13:00:00Z', 300))
    const { usage } = await cluster.check(planCheck('acme', 'team', undefined))
    expect(usage?.[1]).toMatchObject({ used: 301, renews: '2027-02-10T13:00:00.000Z' })
  })

  test('follows the calendar for a key that never has a day', async () => {
    const cluster = await MemoryCluster.start(
      1,
      monthly([{ rate: '100/month', timezone: 'Asia/Tokyo' }]),
    )
    const renewals: unknown[] = []
    for (const month of ['02', '03', '04', '05']) {
      await skipTo(cluster, `2027-${month}-20`)
      const { usage } = await cluster.check(use(undefined, 100))
      renewals.push(usage?.[0]?.renews.slice(5, 13))
    }
    expect(renewals).toEqual(['02-28T15', '03-31T15', '04-30T15', '05-31T15'])
  })

  test('rejects a text that is no date, and counts nothing', async () => {
    const cluster = await usedInMarch()
    expect(cluster.node().checks.check(use('None', 1))).toEqual({
      type: 'rejected',
      code: 'invalid_billing_day',
      detail:
        '{descriptor.since} of rule "api" is "None", which is not a date: write it like 2026-01-31 or 2026-01-31T09:30:00Z, or in seconds since 1970, or leave it out',
    })
    expect(await quotaOf(cluster, use('2026-05-10', 0))).toBe('90 until 2027-04-10')
  })
})

describe('a limit with a billing day that gets another time zone', () => {
  const dates = Array.from({ length: 31 }, (_, at) => `2026-01-${`${at + 1}`.padStart(2, '0')}`)
  const days = [...dates, ...dates.map((date) => `${date}T23:30:00Z`), '2026-03-01T00:00:00Z']
  const SHIFT_MS_MAX = 4 * DAY_MS

  test.each([
    ['month', 'UTC', 'Europe/Berlin'],
    ['month', 'Europe/Berlin', 'UTC'],
    ['month', 'UTC', 'America/New_York'],
    ['month', 'America/Los_Angeles', 'Pacific/Auckland'],
    ['year', 'UTC', 'Europe/Berlin'],
  ])('keeps its use and its next renewal: per %s, from %s to %s', async (unit, from, to) => {
    const rulesIn = (timezone: string) => monthly([{ rate: `10/${unit}`, timezone }])
    const cluster = await MemoryCluster.start(2, rulesIn(from))
    const usageOf = async (since: string, cost: number) => {
      const { usage } = await cluster.check(planCheck(since, 'free', since, cost))
      return { ...usage?.[0], renewsMs: Date.parse(usage?.[0]?.renews ?? '') }
    }
    await skipTo(cluster, '2027-05-15T09:00:00Z')
    const before = new Map<string, number>()
    for (const since of days) before.set(since, (await usageOf(since, 9)).renewsMs)
    await cluster.reload(rulesIn(to))
    const renewals: [atMs: number, since: string][] = []
    for (const [since, formerMs] of before) {
      const { used, renewsMs } = await usageOf(since, 1)
      expect([since, used, Math.abs(renewsMs - formerMs) < SHIFT_MS_MAX]).toEqual([since, 10, true])
      renewals.push([renewsMs, since])
    }
    await replaceAll(cluster)
    for (const [atMs, since] of renewals.sort(([a], [b]) => a - b)) {
      if (atMs > Date.now()) await skipTo(cluster, atMs)
      const previous = { used: 10, end: new Date(atMs).toISOString() }
      expect(await usageOf(since, 3), since).toMatchObject({ used: 3, previous })
    }
  })
})

describe('a billing day with other features', () => {
  test('takes the day from the limits of the key, before that of the check', async () => {
    const overrides = [
      { rule: 'api', key: 'acme', limits: [{ rate: '500/month' }], billing_day: '2026-05-10' },
    ]
    const cluster = await MemoryCluster.start(3, { ...monthly(), overrides })
    await skipTo(cluster, '2027-03-20')
    expect((await cluster.check(use('2026-05-17', 7))).usage).toEqual([
      {
        rule: 'api',
        rate: '500/month',
        limit: 500,
        used: 7,
        remaining: 493,
        renews: '2027-04-10T00:00:00.000Z',
        previous: { used: 0, start: '2027-02-10T00:00:00.000Z', end: '2027-03-10T00:00:00.000Z' },
      },
    ])
  })

  test('keeps the use of this month when its rule gains a billing day, and when it loses it', async () => {
    const plain = { version: 1, rules: [{ name: 'api', limits: [{ rate: '100/month' }] }] }
    const cluster = await MemoryCluster.start(3, plain)
    await skipTo(cluster, '2027-02-27')
    await cluster.check(use(undefined, 100))
    await skipTo(cluster, '2027-03-20')
    await cluster.check(use(undefined, 40))
    await cluster.reload(monthly())
    expect(await cluster.check(use('2026-05-25', 5))).toMatchObject({ used: 45 })
    expect(await quotaOf(cluster, use('2026-05-25', 0))).toBe('45 until 2027-04-25')
    await cluster.reload(plain)
    expect(await cluster.check(use(undefined, 1))).toMatchObject({ used: 46 })
  })

  test('refunds the use of this month after its rule has gained a billing day', async () => {
    const cluster = await MemoryCluster.start(1, monthly(undefined, { billing_day: undefined }))
    await skipTo(cluster, '2027-04-20')
    await cluster.check(use(undefined, 100))
    await skipTo(cluster, '2027-05-20')
    await cluster.check(use(undefined, 40))
    await cluster.reload(monthly())
    await cluster.until(cluster.node().checks.adjust('refund', use('2026-05-25', 30)))
    expect(await quotaOf(cluster, use('2026-05-25', 0))).toBe('10 until 2027-06-25')
  })

  test('refunds the use of the period after its rule has lost the billing day', async () => {
    const cluster = await MemoryCluster.start(1, monthly())
    await cluster.check(use('2026-05-25', 100))
    await skipTo(cluster, '2027-02-05')
    await cluster.check(use('2026-05-25', 40))
    await cluster.reload(monthly(undefined, { billing_day: undefined }))
    await cluster.until(cluster.node().checks.adjust('refund', use(undefined, 30)))
    await replaceAll(cluster)
    expect(await quotaOf(cluster, use(undefined, 0))).toBe('10 until 2027-03-01')
  })

  test('reports a penalty of ten quotas in full, and keeps it under other limits', async () => {
    const cluster = await MemoryCluster.start(1, monthly(undefined, { limits_from_request: true }))
    await cluster.until(cluster.node().checks.adjust('penalise', use('2026-05-10', 1_000)))
    expect.soft(await quotaOf(cluster, use('2026-05-10', 0))).toBe('1000 until 2027-02-10')
    const upgraded = { ...use('2026-05-10', 1), limits: [{ rate: '5000/month' }] }
    expect(await cluster.check(upgraded)).toMatchObject({ used: 1_001 })
  })

  test('counts penalties, refunds and resets in the running period', async () => {
    const cluster = await usedInMarch()
    const adjust = async (action: 'penalise' | 'refund' | 'reset', cost: number) => {
      await cluster.until(cluster.node(1).checks.adjust(action, use('2026-05-10', cost)))
      await replaceAll(cluster)
      return quotaOf(cluster, use('2026-05-10', 0))
    }
    expect(await adjust('penalise', 150)).toBe('240 until 2027-04-10')
    expect(await adjust('refund', 200)).toBe('40 until 2027-04-10')
    expect(await adjust('reset', 0)).toBe('0 until 2027-04-10')
  })

  test('does not return the tokens of an ended period to the next one', async () => {
    const cluster = await MemoryCluster.start(3, monthly())
    const since = '2026-05-10T13:00:00Z'
    await skipTo(cluster, '2027-03-10T12:59:50Z')
    const reserved = await cluster.until(cluster.node().checks.reserve(use(since, 50)))
    await cluster.pause(20_000)
    await cluster.check(use(since, 70))
    const id = ('id' in reserved && reserved.id) || ''
    expect(await cluster.until(cluster.node().checks.settle(id, 0))).toMatchObject({ again: false })
    expect(await quotaOf(cluster, use(since, 0))).toBe('70 until 2027-04-10')
  })
})

describe('a change of the plan in mid-month', () => {
  test.each(['together', 'apart'])('with tiers that count %s keeps the day', async (count) => {
    const cluster = await MemoryCluster.start(3, planRules('UTC', { tiers_count: count }))
    await skipTo(cluster, '2027-03-05')
    await cluster.check(planCheck('acme', 'pro', '2026-05-10', 500))
    await skipTo(cluster, '2027-03-20')
    await cluster.check(planCheck('acme', 'pro', '2026-05-10', 300))
    await replaceAll(cluster)
    await skipTo(cluster, '2027-03-25')
    const upgraded = planCheck('acme', 'team', '2026-05-10', 7)
    await cluster.check(upgraded)
    expect(await quotaOf(cluster, upgraded)).toBe(`${count === 'apart' ? 7 : 307} until 2027-04-10`)
  })

  test.each([
    ['500/h', 'the same nodes'],
    ['500/d', 'new nodes'],
    ['500/day', 'the same nodes'],
    ['500/day', 'new nodes'],
  ])('to %s counts only recent use against it, on %s', async (rate, nodes) => {
    const tiers = {
      free: { limits: [{ rate: '10/s' }, { rate: '1000/month' }] },
      pro: { limits: [{ rate }, { rate: '100000/month' }] },
    }
    const cluster = await MemoryCluster.start(2, { ...planRules(), tiers })
    const useFree = (cost: number) => cluster.check(planCheck('acme', 'free', '2026-05-10', cost))
    await skipTo(cluster, '2027-03-12')
    for (let second = 0; second < 60; second++) {
      await useFree(10)
      await cluster.pause(1_100)
    }
    await skipTo(cluster, '2027-03-20T12:00:00Z')
    await useFree(7)
    if (nodes === 'new nodes') await replaceAll(cluster)
    const { allowed, usage } = await cluster.check(planCheck('acme', 'pro', '2026-05-10', 1))
    expect([allowed, usage?.map(({ used }) => used)]).toEqual([true, [8, 608]])
  })

  test.each(['500/h', '500/day'])('to %s does so without a billing day, too', async (rate) => {
    const tiers = {
      free: { limits: [{ rate: '10/s' }, { rate: '1000/month' }] },
      pro: { limits: [{ rate }, { rate: '100000/month' }] },
    }
    const rules = { ...planRules('UTC', { billing_day: undefined }), tiers }
    const cluster = await MemoryCluster.start(2, rules)
    await skipTo(cluster, '2027-03-12')
    for (let second = 0; second < 60; second++) {
      await cluster.check(planCheck('acme', 'free', '', 10))
      await cluster.pause(1_100)
    }
    await skipTo(cluster, '2027-03-20T12:00:00Z')
    await cluster.check(planCheck('acme', 'free', '', 7))
    const { allowed, usage } = await cluster.check(planCheck('acme', 'pro', '', 1))
    expect([allowed, usage?.map(({ used }) => used)]).toEqual([true, [8, 608]])
  })

  test('from a plan without a quota does not move the renewal', async () => {
    const cluster = await MemoryCluster.start(
      3,
      monthly([{ rate: '5/s' }], { limits_from_request: true }),
    )
    await skipTo(cluster, '2027-03-20')
    await cluster.check(use('2026-05-10', 5))
    const paid = { ...use('2026-05-10', 1), limits: [{ rate: '50/s' }, { rate: '100/month' }] }
    await cluster.check(paid)
    expect(await quotaOf(cluster, paid)).toBe('1 until 2027-04-10')
  })

  test.each([{}, { billing_day: '{descriptor.since}' }])(
    'by limits in checks keeps the use, also on nodes that never saw the former plan: %o',
    async (more) => {
      const api = { name: 'api', limits: 'unlimited', limits_from_request: true, ...more }
      const cluster = await MemoryCluster.start(3, { version: 1, rules: [api] })
      const plan = (rate: string, quota: string, cost: number) => {
        return { ...use('2026-05-01', cost), limits: [{ rate }, { rate: quota }] }
      }
      await skipTo(cluster, '2027-03-05')
      await cluster.check(plan('1000/h', '1000/month', 600))
      await replaceAll(cluster)
      await skipTo(cluster, '2027-03-20')
      const { usage } = await cluster.check(plan('50/s', '5000/month', 1))
      expect(usage?.[1]).toMatchObject({ used: 601 })
    },
  )
})

test('with full tables, each node shows the right ended period or marks it', async () => {
  const cluster = await MemoryCluster.startWithRoom(3, monthly(), 100)
  const keys = Array.from({ length: 90 }, (_, at) => `c${at}`)
  const since = '2026-05-10'
  await skipTo(cluster, '2027-03-20')
  for (const key of keys) await cluster.check(planCheck(key, 'free', since, 7))
  await skipTo(cluster, '2027-04-12')
  for (const key of keys) await cluster.check(planCheck(`once-${key}`, 'free', since, 50))
  await skipTo(cluster, '2027-04-13')
  for (const { checks } of cluster.nodes) {
    const read = await cluster.until(checks.usage({ ...use(since, 0), keys }))
    const quotas = 'code' in read ? [] : read.map(({ usage }) => usage?.[0])
    const wrong = quotas.filter((quota) => quota?.previous?.used !== 7)
    expect(new Set(wrong.map((quota) => quota?.tableWasFull))).toEqual(new Set([true]))
  }
})
