import { expect, test } from 'vitest'
import { findTiersOfKey } from '../../src/insight/keys/tiers-of-key.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

const TIERS = {
  free: { limits: [{ rate: '100/month' }] },
  pro: { limits: [{ rate: '1000/month' }] },
}
const RULE = {
  name: 'api',
  tier: '{descriptor.plan}',
  tier_default: 'free',
}
const checkOf = (plan: string, cost: number) => ({
  rule: 'api',
  key: 'a',
  cost,
  descriptor: () => plan,
})

test('a key keeps its use in another tier and under an override, all in one counter', async () => {
  const rules = { tiers: TIERS, rules: [RULE] }
  const cluster = await MemoryCluster.start(2, rules)
  await cluster.check(checkOf('free', 90))
  expect(await cluster.check(checkOf('pro', 5), 1)).toMatchObject({ limit: 1_000, remaining: 905 })
  expect(await cluster.check(checkOf('free', 6))).toMatchObject({ allowed: false, remaining: 5 })
  await cluster.reload({
    ...rules,
    overrides: [{ rule: 'api', key: 'a', limits: [{ rate: '120/month' }] }],
  })
  expect(await cluster.check(checkOf('pro', 0))).toMatchObject({ remaining: 25 })
  for (const { driver } of cluster.nodes) {
    const counters = driver.core.limiter.rules.filter(({ rule }) => !rule.isInternal)
    expect(counters.map(({ rule }) => rule.name)).toEqual(['api'])
  }
})

test('an operator who names no tier sees that of the last check', async () => {
  const cluster = await MemoryCluster.start(2, { tiers: TIERS, rules: [RULE] })
  for (const [tier, limit, remaining] of [
    ['pro', 1_000, 990],
    ['free', 100, 80],
  ] as const) {
    await cluster.check(checkOf(tier, 10))
    for (const node of cluster.nodes) {
      const found = await cluster.until(findTiersOfKey(node, { rule: 'api', key: 'a' }))
      expect(found.tiers).toEqual([{ tier, limit, remaining, assumed: true }])
    }
  }
})

test.each([
  ['tiers_count without tier', { name: 'api', limits: 'unlimited', tiers_count: 'together' }],
  [
    'a rule with tiers_count: together has at most 51 characters',
    { ...RULE, name: 'a'.repeat(52), tiers_count: 'together' },
  ],
])('a file is refused: %s', (message, rule) => {
  const options = { nowMs: 0, onWarning: () => undefined }
  expect(() => parseRulesValue({ tiers: TIERS, rules: [rule] }, options)).toThrow(message)
})

test('by default, a customer who changes to a smaller tier gets no second quota', async () => {
  const cluster = await MemoryCluster.start(2, { tiers: TIERS, rules: [RULE] })
  await cluster.check(checkOf('pro', 1_000))
  expect(await cluster.check(checkOf('free', 1), 1)).toMatchObject({ allowed: false, limit: 100 })
})

test.each(['Pro', 'PRO', ' pro '])('the plan %j selects the tier pro', async (plan) => {
  const cluster = await MemoryCluster.start(1, { tiers: TIERS, rules: [RULE] })
  expect(await cluster.check(checkOf(plan, 1))).toMatchObject({ limit: 1_000 })
})

test('a number selects the tier with its digits', async () => {
  const tiers = { ...TIERS, 1: TIERS.pro }
  const cluster = await MemoryCluster.start(1, { tiers, rules: [RULE] })
  expect(await cluster.check(checkOf(1 as never, 1))).toMatchObject({ limit: 1_000 })
})

const MANY_PERIODS = Array.from({ length: 64 }, (_, at) => [
  { rate: `10/${at + 1}m`, algorithm: 'fixed-window' },
])

test.each([
  ['its name is too long', { tiers: TIERS, rules: [{ ...RULE, name: 'a'.repeat(52) }] }],
  [
    'its tiers and overrides need too many tables',
    {
      tiers: TIERS,
      rules: [RULE],
      overrides: MANY_PERIODS.map((limits, at) => ({ rule: 'api', key: `${at}`, limits })),
    },
  ],
])('the tiers of a rule count apart if %s for one counter', (_, rules) => {
  const book = parseRulesValue(rules)
  const name = rules.rules[0]?.name ?? ''
  expect(book.countersOfTiers(name)).toEqual([`${name}@free`, `${name}@pro`])
})
