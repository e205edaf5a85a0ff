import { vi } from 'vitest'
import type { RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import type { MemoryCluster } from './memory-cluster.ts'

/** Three plans, each with a rate and a monthly quota. Their rates need different tables. */
export const PLANS = {
  free: { rate: { rate: '5/s' }, quota: 100 },
  pro: { rate: { rate: '600/m' }, quota: 1_000 },
  team: { rate: { rate: '5000/h' }, quota: 10_000 },
} as const
export type Plan = keyof typeof PLANS

/** Rules with `PLANS` as the tiers of the rule `api`. */
export function planRules(timezone = 'UTC', more: object = {}): object {
  const tiers = Object.entries(PLANS).map(([name, { rate, quota }]) => {
    return [name, { limits: [rate, { rate: `${quota}/month`, timezone }] }]
  })
  const api = {
    name: 'api',
    tier: '{descriptor.plan}',
    tier_default: 'free',
    tiers_count: 'together',
    billing_day: '{descriptor.since}',
    ...more,
  }
  return { version: 1, tiers: Object.fromEntries(tiers), rules: [api] }
}

/** A check of the rule `api` that asks for the usage. */
export function planCheck(key: string, plan: Plan, since: string | undefined, cost = 1): RuleCheck {
  const values = new Map([
    ['plan', plan],
    ['since', since],
  ])
  return { rule: 'api', key, cost, usage: true, descriptor: (name) => values.get(name) }
}

/** Gossip delivers all counts first. Then the clocks of all nodes jump, and the nodes recover from that. */
export async function skipTo(cluster: MemoryCluster, time: string | number): Promise<void> {
  await cluster.pause(SETTLE_MS)
  vi.setSystemTime(new Date(time).getTime() - SETTLE_MS)
  await cluster.pause(SETTLE_MS)
}

const SETTLE_MS = 2_000
