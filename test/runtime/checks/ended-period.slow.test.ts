import { describe, expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import type { RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { type Plan, planCheck, planRules, skipTo } from '../../support/in-process/plans.ts'

const BLOCK = { limits: [{ rate: '0/s' }] }
const OWN = { limits: [{ rate: '5000/month' }] }

/** The use of the running and of the ended period, by the last limit. All nodes have to agree. */
async function periodsOf(cluster: MemoryCluster, check: RuleCheck): Promise<string> {
  const texts = new Set<string>()
  for (const { checks } of cluster.nodes) {
    const read = await cluster.until(
      checks.usage({ ...check, keys: [check.key], includeBlocked: true }),
    )
    const { used, previous } = ('code' in read ? undefined : read[0]?.usage?.at(-1)) ?? {}
    texts.add(`${used} after ${previous?.used} in ${previous?.start}/${previous?.end}`)
  }
  return [...texts].join(' or ').replace(/2027-|T00:00:00.000Z/g, '')
}

async function replaceAll(cluster: MemoryCluster): Promise<void> {
  for (const index of cluster.nodes.keys()) await cluster.replace(index)
}

async function setLimits(cluster: MemoryCluster, entry: object): Promise<void> {
  const editor = new LimitEditor(cluster.node().control.limits)
  const edited = await cluster.until(
    editor.set({ rule: 'api', key: 'acme', ...entry }, { author: '' }),
  )
  if (edited.type === 'refused') throw new Error(edited.detail)
  await cluster.pause(100)
}

function monthsFrom(name: string, day: string, billing: object) {
  const use = (plan: Plan, cost = 0) => planCheck('acme', plan, `2026-05-${day}`, cost)
  async function usedInMarch(more: object = {}): Promise<MemoryCluster> {
    const cluster = await MemoryCluster.start(2, planRules('UTC', { ...billing, ...more }))
    await skipTo(cluster, '2027-02-20')
    await cluster.check(use('pro', 11))
    await skipTo(cluster, '2027-03-20')
    await cluster.check(use('pro', 300))
    return cluster
  }
  const endMs = Date.parse(`2027-04-${day}`)
  return { name, day, billing, use, usedInMarch, endMs, march: `03-${day}/04-${day}` }
}

const MONTHS = [
  monthsFrom('with a billing day', '10', {}),
  monthsFrom('of the calendar', '01', { billing_day: undefined }),
]

describe.each(MONTHS)(
  'the ended month $name',
  ({ day, billing, use, usedInMarch, endMs, march }) => {
    test('has the use of all plans until the next renewal, on new nodes', async () => {
      const cluster = await usedInMarch()
      await cluster.check(use('team', 40))
      await skipTo(cluster, endMs)
      expect(await periodsOf(cluster, use('team'))).toBe(`0 after 340 in ${march}`)
      await skipTo(cluster, Date.parse(`2027-05-${day}`) - 60_000)
      await replaceAll(cluster)
      expect(await periodsOf(cluster, use('free'))).toBe(`0 after 340 in ${march}`)
      await skipTo(cluster, `2027-05-${day}`)
      await cluster.check(use('team', 2))
      expect(await periodsOf(cluster, use('team'))).toBe(`2 after 0 in 04-${day}/05-${day}`)
    })

    test.each(['together', 'apart'])(
      'follows own limits and a block, with tiers that count %s',
      async (count) => {
        const cluster = await usedInMarch({ tiers_count: count })
        await setLimits(cluster, OWN)
        await cluster.check(use('pro', 40))
        await skipTo(cluster, '2027-04-12')
        await cluster.check(use('pro', 2))
        expect(await periodsOf(cluster, use('pro'))).toBe(`2 after 340 in ${march}`)
        await setLimits(cluster, BLOCK)
        await replaceAll(cluster)
        expect(await periodsOf(cluster, use('pro'))).toBe(`2 after 340 in ${march}`)
        expect(await cluster.check(use('pro', 1))).toMatchObject({ reason: 'blocked' })
      },
    )

    test.each(['together', 'apart'])(
      'stays if own limits come after it, with tiers that count %s',
      async (count) => {
        const cluster = await usedInMarch({ tiers_count: count })
        await skipTo(cluster, '2027-04-12')
        await setLimits(cluster, OWN)
        expect(await periodsOf(cluster, use('pro'))).toBe(`0 after 300 in ${march}`)
      },
    )

    test('is shown behind a block in the file, with nothing left', async () => {
      const cluster = await usedInMarch()
      await cluster.reload({
        ...planRules('UTC', billing),
        overrides: [{ rule: 'api', key: 'acme', ...BLOCK }],
      })
      await skipTo(cluster, endMs)
      const read = await cluster.until(
        cluster.node().checks.usage({ ...use('pro'), keys: ['acme'], includeBlocked: true }),
      )
      expect(read).toMatchObject([
        { usage: [{ remaining: 0 }, { remaining: 0, previous: { used: 300 } }] },
      ])
    })

    test('is shown for a plan that blocks', async () => {
      const cluster = await usedInMarch()
      const rules = planRules('UTC', billing) as { tiers: object }
      await cluster.reload({ ...rules, tiers: { ...rules.tiers, team: BLOCK } })
      await skipTo(cluster, endMs)
      expect(await periodsOf(cluster, use('team'))).toBe(`0 after 300 in ${march}`)
    })
  },
)

describe.each(MONTHS)('after its end, a month $name', ({ use, usedInMarch, endMs, march }) => {
  test.each([
    ['refund', use('team', 100)],
    ['reset', use('team')],
    ['reset', planCheck('acme', 'free', undefined, 0)],
  ] as const)('does not change with a later %s (%#)', async (action, check) => {
    const cluster = await usedInMarch()
    await skipTo(cluster, '2027-04-12')
    await cluster.check(use('team', 7))
    await replaceAll(cluster)
    for (const { checks } of cluster.nodes) await cluster.until(checks.adjust(action, check))
    await replaceAll(cluster)
    expect(await periodsOf(cluster, use('team'))).toBe(`0 after 300 in ${march}`)
  })

  test('does not change with a refund that a limit per year counts, too', async () => {
    const cluster = await usedInMarch({ limits_from_request: true })
    const plan = (rate: string, cost: number) => {
      return {
        ...use('pro', cost),
        key: 'ada',
        limits: [{ rate }, { rate: '900/year' }, { rate: '100/month' }],
      }
    }
    await cluster.check(plan('50/s', 30))
    await skipTo(cluster, '2027-04-12')
    await cluster.check(plan('50/m', 7))
    await cluster.until(cluster.node().checks.adjust('refund', plan('50/m', 2)))
    expect(await periodsOf(cluster, plan('50/m', 0))).toBe(`5 after 30 in ${march}`)
  })

  test('gets back what a reservation has not needed', async () => {
    const cluster = await usedInMarch()
    await skipTo(cluster, endMs - 5_000)
    const reserved = await cluster.until(cluster.node().checks.reserve(use('pro', 50)))
    await cluster.pause(10_000)
    await cluster.check(use('pro', 70))
    await cluster.until(cluster.node().checks.settle(('id' in reserved && reserved.id) || '', 20))
    await replaceAll(cluster)
    expect(await periodsOf(cluster, use('pro'))).toBe(`70 after 320 in ${march}`)
  })

  test.each([0, 5])(
    'has an admission that is reported after %i tokens of the next one',
    async (cost) => {
      const cluster = await usedInMarch({ overshoot: 20 })
      const key = cluster.keyOf('api', 1)
      await skipTo(cluster, endMs - 5_000)
      await cluster.pause(4_990)
      cluster.setLatency(0, 20)
      expect(await cluster.check({ ...use('pro', 3), key, usage: false })).toMatchObject({
        decidedBy: 'at_once',
      })
      await cluster.pause(10)
      await cluster.check({ ...use('pro', cost), key }, 1)
      await cluster.pause(3_000)
      await replaceAll(cluster)
      expect(await periodsOf(cluster, { ...use('pro'), key })).toBe(`${cost} after 3 in ${march}`)
    },
  )
})

test.each([
  ['day', '03-27T23:00:00.000Z/03-28T22:00:00.000Z'],
  ['week', '03-21T23:00:00.000Z/03-28T22:00:00.000Z'],
])('the ended %s follows the clocks of its zone', async (unit, period) => {
  const limits = [{ rate: `10/${unit}`, timezone: 'Europe/Berlin' }]
  const cluster = await MemoryCluster.start(2, { version: 1, rules: [{ name: 'api', limits }] })
  const check = { rule: 'api', key: 'acme', cost: 4 }
  await skipTo(cluster, '2027-03-28')
  await cluster.check(check)
  await skipTo(cluster, '2027-03-29')
  expect(await periodsOf(cluster, check)).toBe(`0 after 4 in ${period}`)
})

describe('after a change of the billing day', () => {
  async function usedTwice(): Promise<MemoryCluster> {
    const cluster = await MemoryCluster.start(1, planRules())
    await skipTo(cluster, '2027-02-20')
    await cluster.check(planCheck('acme', 'pro', '2026-05-10', 11))
    await skipTo(cluster, '2027-03-20')
    await cluster.check(planCheck('acme', 'pro', '2026-05-10', 300))
    return cluster
  }
  const changed = planCheck('acme', 'pro', '2026-05-25', 0)

  test('the lengthened period is one period', async () => {
    const cluster = await usedTwice()
    await skipTo(cluster, '2027-03-30')
    expect(await periodsOf(cluster, changed)).toBe('300 after 11 in 02-09/03-09')
    await skipTo(cluster, '2027-04-25')
    expect(await periodsOf(cluster, changed)).toBe('0 after 300 in 03-09/04-25')
  })

  test('a reset gives a whole quota', async () => {
    const cluster = await usedTwice()
    await cluster.until(cluster.node().checks.adjust('reset', changed))
    expect(await periodsOf(cluster, changed)).toMatch(/^0 after/)
  })
})

test('a suspended key has the ended period of its stored billing day', async () => {
  const cluster = await MemoryCluster.start(1, planRules())
  const check = planCheck('acme', 'free', undefined, 300)
  await setLimits(cluster, { ...OWN, billing_day: '2026-05-10' })
  await skipTo(cluster, '2027-03-20')
  await cluster.check(check)
  await setLimits(cluster, { ...BLOCK, expires: '2027-06-01T00:00:00Z' })
  await replaceAll(cluster)
  await skipTo(cluster, '2027-04-10')
  expect(await periodsOf(cluster, check)).toBe('0 after 300 in 03-10/04-10')
})

test.each(MONTHS)(
  'a settlement finds a month $name that only other limits have counted',
  async ({ billing, use, endMs, march }) => {
    const cluster = await MemoryCluster.start(
      2,
      planRules('UTC', {
        ...billing,
        tier: undefined,
        tier_default: undefined,
        tiers_count: undefined,
        limits: [{ rate: '100/month' }],
      }),
    )
    await skipTo(cluster, endMs - 5_000)
    await setLimits(cluster, { ...OWN, expires: new Date(endMs).toISOString() })
    const reserved = await cluster.until(cluster.node().checks.reserve(use('pro', 50)))
    await cluster.pause(10_000)
    await cluster.check(use('pro', 70))
    await cluster.until(cluster.node().checks.settle(('id' in reserved && reserved.id) || '', 20))
    expect(await periodsOf(cluster, use('pro'))).toBe(`70 after 20 in ${march}`)
  },
)
