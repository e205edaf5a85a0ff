import { describe, expect, it } from 'vitest'
import { overrideCounterName } from '../../../src/rules/book/counter-name.ts'
import type { Matched } from '../../../src/rules/book/find-limits.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'

const NOW_MS = 0

const text = `version: 1
tiers:
  free: { limits: [{ rate: 1/s }] }
  paid: { limits: [{ rate: 2/s }] }
rules:
  - { name: plain, limits: [{ rate: 5/s }], drain_on_deny: true }
  - { name: tiered, tier: "{descriptor.plan}", tier_default: free, tiers_count: apart }
  - { name: open, limits: unlimited }
  - { name: asked, limits: unlimited, limits_from_request: true }
  - { name: old, limits: [{ rate: 5/s }], mode: off }
overrides:
  - { rule: plain, key: a, limits: [{ rate: 7/s }] }
  - { rule: plain, key: "b*", limits: [{ rate: 7/s }] }
  - { rule: plain, key: c, limits: [{ rate: 0/s }, { rate: 7/s }] }
  - { rule: plain, key: d, limits: unlimited }
  - { rule: tiered, key: a, limits: [{ rate: 7/s }] }
  - { rule: open, key: a, limits: [{ rate: 8/s }] }
  - { rule: old, key: a, limits: [{ rate: 0/s }] }
`
const book = parseRules(text, 'rules.yaml')
const policy = (count: number) => ({ rate: { count, periodMs: 1_000 }, burst: count })
const named = (rule: string, key: string, from = book) => {
  const {
    rule: _,
    override: __,
    ...rest
  } = from.named(rule, key, () => undefined, NOW_MS) as Matched
  return rest
}

describe('keys with individual limits', () => {
  it('are counted by the counter with the name of the rule', () => {
    expect(named('plain', 'a')).toEqual({ key: 'a', counter: 'plain', limits: [policy(7)] })
    expect(named('plain', 'b1').limits).toBe(named('plain', 'a').limits)
    expect(named('plain', 'c')).toEqual({ key: 'c', isBlocked: true })
    expect(named('plain', 'd')).toEqual({ key: 'd' })
    expect(named('plain', 'e')).toEqual({ key: 'e', counter: 'plain' })
    expect(named('old', 'a')).toEqual({ key: 'a' })
  })

  it('have a counter of their own if their limits are too long to be sent with each check', () => {
    const rates = ['minute', 'hour', 'day', 'week', 'month', 'year'].map((unit, index) => {
      return `{ rate: ${10 ** index}/${unit}, timezone: America/Argentina/Buenos_Aires }`
    })
    const override = `  - { rule: plain, key: long, limits: [${rates.join(', ')}] }\n`
    const counter = overrideCounterName('plain', 'long')
    expect(named('plain', 'long', parseRules(text + override, 'rules.yaml'))).toEqual({
      key: 'long',
      counter,
    })
  })

  it('add one counter to a rule that has none with its name', () => {
    const individualLimits = [[policy(7)]]
    expect(book.coreRules).toEqual([
      { name: 'plain', limits: [policy(5)], individualLimits, leases: false },
      { name: 'tiered@free', limits: [policy(1)] },
      { name: 'tiered@paid', limits: [policy(2)] },
      { name: 'tiered', limits: [policy(1)], individualLimits },
      { name: 'open', limits: [policy(8)], individualLimits: [[policy(8)]] },
      { name: 'asked', limits: [policy(1)], acceptsLimits: true },
    ])
    expect([...book.consequences.keys()]).toEqual(['plain'])
  })
})

describe('a file with 10,000 overrides', () => {
  const lines = Array.from({ length: 10_000 }, (_, index) => {
    const key = [`k${index}`, `10.${index >> 8}.${index & 255}.0/24`, `"g${index}-*"`][index % 3]
    return `  - { rule: open, key: ${key}, limits: [{ rate: ${1_000 + (index % 50)}/m, burst: 5 }] }\n`
  })
  const start = process.cpuUsage()
  const large = parseRules(text + lines.join(''), 'f', { nowMs: 0, onWarning: () => undefined })
  const { user, system } = process.cpuUsage(start)

  it('loads quickly, so that a reload does not hold up checks for long', () => {
    expect((user + system) / 1_000).toBeLessThan(4_000)
    expect(large.coreRules.find(({ name }) => name === 'open')?.individualLimits).toHaveLength(51)
  })

  it('finds the override of a key without a search through all of them', () => {
    const burstOf = (key: string) => named('open', key, large).limits?.[0]?.rate.count
    const began = process.cpuUsage()
    for (let round = 0; round < 1_000; round++) {
      expect([burstOf('k9'), burstOf('10.0.1.7'), burstOf('g11-x'), burstOf('z')]).toEqual([
        1_009,
        1_001,
        1_011,
        undefined,
      ])
    }
    expect(process.cpuUsage(began).user / 1_000).toBeLessThan(1_000)
  })
})
