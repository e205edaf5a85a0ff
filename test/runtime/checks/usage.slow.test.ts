import { describe, expect, test } from 'vitest'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import type { CheckInput } from '../../../src/runtime/checks/checks.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { planCheck, planRules } from '../../support/in-process/plans.ts'

const MONTH = { rate: '1000/month' }

function rulesOf(...rules: object[]): object {
  return { version: 1, rules }
}

function usedIn({ usage }: Pick<RuleAnswer, 'usage'>): string | undefined {
  return usage?.map(({ rate, used }) => `${used} of ${rate}`).join(', ')
}

/** Sends all checks at the same time, to the nodes in turn. */
async function checkAtOnce(cluster: MemoryCluster, inputs: CheckInput[]): Promise<RuleAnswer[]> {
  const { nodes } = cluster
  const results = inputs.map((input, at) => cluster.node(at % nodes.length).checks.check(input))
  return (await cluster.until(Promise.all(results))) as RuleAnswer[]
}

describe('a check that asks for its usage', () => {
  test('gets the size, the use and the renewal of each limit, at every node', async () => {
    const cluster = await MemoryCluster.start(
      3,
      rulesOf({ name: 'api', limits: [{ rate: '5/s' }, MONTH] }),
    )
    await cluster.check({ rule: 'api', key: 'acme', cost: 3 })
    await cluster.pause(1_000)
    for (const index of [0, 1, 2]) {
      const answer = await cluster.check({ rule: 'api', key: 'acme', cost: 0, usage: true }, index)
      expect(answer).toMatchObject({ limit: 5, remaining: 5, used: 0 })
      expect(answer.usage).toEqual([
        { rule: 'api', rate: '5/s', limit: 5, used: 0, remaining: 5, renews: expect.any(String) },
        {
          rule: 'api',
          rate: '1000/month',
          limit: 1_000,
          used: 3,
          remaining: 997,
          renews: '2027-02-01T00:00:00.000Z',
          previous: { used: 0, start: '2026-12-01T00:00:00.000Z', end: '2027-01-01T00:00:00.000Z' },
        },
      ])
    }
    const plain = await cluster.check({ rule: 'api', key: 'acme' })
    expect([plain.used, plain.usage]).toEqual([undefined, undefined])
  })

  test.each([
    ['by default', {}],
    ['with leases', { leases: true }],
    ['with allotments of regions', { regions: 'lease' }],
  ])('counts each number once %s, so that one check crosses 80 %%', async (_, more) => {
    const regionOf = 'regions' in more ? (name: string) => name : undefined
    const cluster = await MemoryCluster.start(
      3,
      rulesOf({ name: 'api', limits: [MONTH], ...more }),
      regionOf,
    )
    const used: unknown[] = []
    for (let round = 0; round < 12; round++) {
      const answers = await checkAtOnce(
        cluster,
        Array(100).fill({ rule: 'api', key: 'acme', usage: true }),
      )
      used.push(...answers.filter(({ allowed }) => allowed).map((answer) => answer.used))
      expect(answers.filter(({ usage }) => usage === undefined)).toEqual([])
    }
    expect(used.toSorted((a, b) => Number(a) - Number(b))).toEqual(
      Array.from({ length: 1_000 }, (_, at) => at + 1),
    )
  })

  test('counts each number once if the rate is another rule, which refuses some checks', async () => {
    const rate = { name: 'rate', limits: [{ rate: '2/s' }] }
    const cluster = await MemoryCluster.start(
      3,
      rulesOf(rate, { name: 'quota', limits: [{ rate: '300/month' }] }),
    )
    const used: number[] = []
    for (let round = 0; round < 20; round++) {
      const inputs = Array.from({ length: 60 }, (_, at) => {
        const all = [
          { rule: 'quota', key: 'team' },
          { rule: 'rate', key: `user-${at % 7}` },
        ]
        return { all, usage: true }
      })
      const answers = await checkAtOnce(cluster, inputs)
      used.push(
        ...answers.flatMap(({ allowed, usage }) => (allowed ? (usage?.[0]?.used ?? 0) : [])),
      )
      await cluster.pause(1_000)
    }
    expect(used.length).toBeGreaterThan(240)
    expect(used.toSorted((a, b) => a - b)).toEqual(used.map((_, at) => at + 1))
  })

  test('does not count the tokens that a refused check has given back', async () => {
    const rules = rulesOf(
      { name: 'a', limits: [{ rate: '9/m' }] },
      { name: 'b', limits: [{ rate: '1/m' }] },
    )
    const cluster = await MemoryCluster.start(1, rules)
    const all = ['a', 'b'].map((rule) => ({ rule, key: 'acme' }))
    await cluster.check({ all })
    expect(usedIn(await cluster.check({ all, usage: true }))).toBe('1 of 9/m, 1 of 1/m')
  })

  test('lists every algorithm, overshoot, limits per region and shadow rules, and no unlimited rule', async () => {
    const limits = [
      [{ rate: '10/h', algorithm: 'sliding-window' }],
      [{ rate: '10/d', algorithm: 'fixed-window', opens: 'first-hit' }],
      [{ algorithm: 'concurrency', count: 10, expires: '1h' }],
      [{ rate: '20/d' }, { rate: '30/d', per: 'region' }],
      'unlimited',
    ]
    const rules = [
      ...limits.map((own, at) => ({ name: `r${at}`, limits: own })),
      { name: 'quick', limits: [{ rate: '90/d' }], overshoot: '25%' },
      { name: 'shadow', limits: [{ rate: '40/d' }], mode: 'shadow' },
    ]
    const cluster = await MemoryCluster.start(3, rulesOf(...rules))
    const all = rules.map(({ name }) => ({ rule: name, key: 'acme', cost: 2 }))
    expect(usedIn(await cluster.check({ all, usage: true }))).toBe(
      '2 of 10/h, 2 of 10/d, 2 of 10 at once, 2 of 20/d, 2 of 30/d, 2 of 90/d, 2 of 40/d',
    )
  })
})

describe('in a split', () => {
  async function split(limits: object[], cost: number) {
    const rule = { name: 'api', limits, on_partition: 'share' }
    const cluster = await MemoryCluster.start(3, rulesOf(rule))
    const check = { rule: 'api', key: cluster.keyOf('api', 0), usage: true }
    await cluster.until(cluster.node().checks.adjust('penalise', { ...check, cost }))
    await cluster.pause(200_000)
    cluster.setCut(0, true)
    await cluster.pause(2_000)
    return { cluster, check }
  }

  test('`used` is the use of the customer, and `remaining` the share of a side', async () => {
    const { cluster, check } = await split([MONTH], 620)
    for (const index of [0, 1]) {
      const answer = await cluster.check(check, index)
      expect(answer).toMatchObject({ consistency: 'partitioned', used: 621 })
      expect(answer.usage).toMatchObject([{ used: 621, remaining: 379 }])
      expect(answer.remaining).toBeLessThan(260)
    }
    expect(cluster.node().status.inspect('api', check.key)).toMatchObject({
      limits: [{ level: 621 }],
    })
  })

  test('a side without a share asks for a retry within seconds', async () => {
    const { cluster, check } = await split([MONTH], 775)
    await cluster.check({ ...check, cost: 75 })
    expect(await cluster.check(check)).toMatchObject({
      reason: 'partition_share',
      retryAfterMs: 2_000,
      usage: [{ used: 850, remaining: 150 }],
    })
  })

  test('so does a side that also has used up a rate', async () => {
    const { cluster, check } = await split([{ rate: '75/10s' }, MONTH], 775)
    await cluster.check({ ...check, cost: 75 })
    const { reason, retryAfterMs } = await cluster.check({ ...check, cost: 10 })
    expect(reason).toBe('over_limit')
    expect(retryAfterMs).toBeLessThan(60_000)
  })

  test('a fallback without the counts of a key reports no usage, and not 0', async () => {
    const cluster = await MemoryCluster.start(10, rulesOf({ name: 'api', limits: [MONTH] }))
    const keys = Array.from({ length: 30 }, (_, at) => `key-${at}`)
    for (const key of keys) await cluster.check({ rule: 'api', key, cost: 7 }, 1)
    await cluster.pause(2_000)
    const read = async () => {
      const found = await cluster.until(cluster.node().checks.usage({ rule: 'api', keys }))
      return new Set('code' in found ? [] : found.map(usedIn))
    }
    expect(await read()).toEqual(new Set(['7 of 1000/month']))
    cluster.setCut(0, true)
    expect(await read()).toEqual(new Set(['7 of 1000/month', undefined]))
    await cluster.pause(20_000)
    expect(await read()).toEqual(new Set(['7 of 1000/month', undefined]))
  })
})

describe('reading the usage', () => {
  test('answers 1,000 keys with their own plans and days, in their order', async () => {
    const cluster = await MemoryCluster.start(3, planRules())
    const checks = Array.from({ length: 1_000 }, (_, at) => {
      return planCheck(`key-${at}`, at % 2 ? 'pro' : 'team', `2026-05-${10 + (at % 5)}`, at % 50)
    })
    await checkAtOnce(cluster, checks)
    const read = await cluster.until(cluster.node().checks.usage({ rule: 'api', keys: checks }))
    const summary =
      'code' in read
        ? []
        : read.map(({ key, tier, usage }) => {
            return `${key} ${tier} ${usage?.[1]?.used} ${usage?.[1]?.renews.slice(0, 10)}`
          })
    expect(summary).toEqual(
      checks.map(
        ({ key, cost }, at) => `${key} ${at % 2 ? 'pro' : 'team'} ${cost} 2027-02-${10 + (at % 5)}`,
      ),
    )
  })

  test('changes nothing, also with another plan and day than those of the key', async () => {
    const cluster = await MemoryCluster.start(3, planRules())
    await cluster.check(planCheck('acme', 'pro', '2026-05-10', 300))
    await cluster.pause(1_000)
    const stateOf = () => {
      return cluster.nodes.map(({ driver, observed }) => {
        const rows = driver.core.limiter.tables.map(({ store }) => store.table.keyCount)
        return [observed.length, rows.reduce((a, b) => a + b)]
      })
    }
    const before = stateOf()
    const keys = [planCheck('acme', 'team', '2026-05-20'), 'new']
    const read = await cluster.until(cluster.node().checks.usage({ rule: 'api', keys }))
    expect(read).toMatchObject([{ usage: [{}, { limit: 10_000, used: 300 }] }, { tier: 'free' }])
    await cluster.pause(1_000)
    expect(stateOf()).toEqual(before)
    expect(await cluster.until(cluster.node().checks.lastTiers.find('api', 'acme'))).toBe('pro')
    const { usage } = await cluster.check(planCheck('acme', 'pro', undefined, 0))
    expect(usage?.[1]?.renews).toBe('2027-02-10T00:00:00.000Z')
  })

  test('names the key that is not valid', async () => {
    const cluster = await MemoryCluster.start(1, planRules())
    const read = (keys: string[], rule = 'api') => cluster.node().checks.usage({ rule, keys })
    expect(await read(['a', ''])).toMatchObject({
      code: 'invalid_key',
      detail: expect.stringMatching(/^keys\[1\]: /),
    })
    expect(await read(Array(1_001).fill('a'))).toMatchObject({ code: 'invalid_key' })
    expect(await read(['a'], 'apo')).toMatchObject({ code: 'unknown_rule' })
    expect(await read([])).toEqual([])
  })
})
