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
  tiers_count: 'together',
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
    { ...RULE, name: 'a'.repeat(52) },
  ],
])('a file is refused: %s', (message, rule) => {
  const options = { nowMs: 0, onWarning: () => undefined }
  expect(() => parseRulesValue({ tiers: TIERS, rules: [rule] }, options)).toThrow(message)
})
