import { expect, test } from 'vitest'
import { RolloutEditor } from '../../src/control/rollouts/rollout-editor.ts'
import {
  type Feature,
  QUOTA_EVENT,
  REFUSALS,
  type Refusal,
} from '../../src/rules/validation/feature-pairs.ts'
import { outputOf } from '../cli/command-output.ts'
import type { Limit } from '../model/limit.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { ALGORITHMS, PROPERTIES } from './ledger/feature-settings.ts'

// Each cell "refused" of the table, as users meet it.

const { write } = temporaryFolder()

const PAIRS = REFUSALS.flatMap((refusal) => {
  return refusal.others.map((other) => ({ ...refusal, other, when: refusal.only ?? 'always' }))
})
type Pair = (typeof PAIRS)[number]

const SETTINGS: Partial<Record<Feature, object>> = {
  ...PROPERTIES,
  on_partition: { on_partition: 'closed' },
  envoy_budgets: { match: { domain: 'edge' } },
}

/** It is faster than the other limits, but has the smallest burst. */
const SHORT: Limit = { rate: '5/s' }

function rulesWith({ feature, other, only }: Pair): object {
  const has = (one: Feature) => one === feature || one === other
  const create = ALGORITHMS[other] ?? ALGORITHMS.token_bucket
  const limit = {
    ...create?.(only === 'small_burst' ? 5 : 60),
    ...(has('per_region') && { per: 'region' }),
  }
  const limits = has('several_limits') || only === 'some_per_region' ? [limit, SHORT] : [limit]
  const selection = { match: { descriptor: { user: '*' } }, key: '{descriptor.user}' }
  const rule = { name: 'main', ...selection, ...SETTINGS[feature], ...SETTINGS[other] }
  const more = has('several_rules') ? [{ name: 'other', ...selection, limits: [SHORT] }] : []
  return has('tiers') || has('tiers_together')
    ? {
        version: 1,
        tiers: { free: { limits } },
        rules: [{ tiers_count: 'apart', ...rule, tier_default: 'free' }],
      }
    : { version: 1, rules: [{ ...rule, limits }, ...more] }
}

/** The message of the list, with any name of the other feature. */
function expectReason(text: string, { message }: Refusal): void {
  for (const part of message('\n', 'main').split('\n')) expect(text).toContain(part)
}

const isOfQuotas = ({ code }: Pair) => code === QUOTA_EVENT
const isOfRollouts = ({ other }: Pair) => other === 'rollouts'

test.each(PAIRS.filter((pair) => !isOfQuotas(pair) && !isOfRollouts(pair)))(
  'weir rules check refuses $feature with $other: $when',
  async (pair) => {
    const path = write('rules.json', JSON.stringify(rulesWith(pair)))
    const [exit, ...lines] = await outputOf('rules', 'check', path)
    expect(exit).toBe(pair.instead === undefined ? 'configuration' : 'ok')
    expect(lines.join('\n')).toContain(pair.code)
    expectReason(lines.join('\n'), pair)
  },
)

test.each(PAIRS.filter(isOfRollouts))('the API refuses $feature with $other', async (pair) => {
  const cluster = await MemoryCluster.start(1, rulesWith(pair))
  const { limits, rollouts } = cluster.node().control
  const change = { rule: 'main', limits: [{ rate: '90/d' }] }
  const result = await cluster.until(
    new RolloutEditor(limits, rollouts).start(change, { author: '' }),
  )
  expectReason(result.type === 'refused' ? result.detail : '', pair)
})

test.each(PAIRS.filter(isOfQuotas))(
  'a node warns about $feature with $other: $when',
  async (pair) => {
    const cluster = await MemoryCluster.start(1, rulesWith(pair))
    const { quotas, quotaWarnings } = cluster.node()
    const usage = { bucket: [{ key: 'user', value: 'ann' }], elapsedMs: 0, allowed: 1, denied: 0 }
    quotas
      .open({ address: 'envoy', send: () => undefined })
      .onReport({ domain: 'edge', usages: [usage] })
    await cluster.pause(100)
    // A month with a billing day is also a calendar window, which has a warning of its own.
    expect([...quotaWarnings]).toHaveLength(pair.other === 'billing_day' ? 2 : 1)
    expectReason([...quotaWarnings].join(), pair)
  },
)
