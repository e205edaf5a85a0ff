import { LatencyHistogram } from '../../load/latency-histogram.ts'
import type { Fleet } from './fleet.ts'

export const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: 10/s, burst: 10 }] }
  - { name: plan, limits: [{ rate: 100/month }] }
`

/** About 100 checks/s in all. Honest customers use 80 % of their limit, and each visitor comes once. */
const CUSTOMERS = [
  { kind: 'honest', count: 5, perSecond: 8 },
  { kind: 'greedy', count: 2, perSecond: 24 },
  { kind: 'visitor', count: 1, perSecond: 12.5 },
] as const
export const QUOTA = { customers: 200, used: 60, left: 40 }

/** What customers have seen. */
export interface Experience {
  readonly failedPercent: number
  readonly inexactPercent: number
  /** Of the answers to honest customers. */
  readonly refusedPercent: number
  readonly p99Ms: number
}

/** Sends the checks of all customers to any ready pods, until `during` has ended. */
export async function sendChecks(fleet: Fleet, during: () => Promise<void>): Promise<Experience> {
  const counts = { sent: 0, failed: 0, inexact: 0, honest: 0, refused: 0 }
  const latencies = new LatencyHistogram()
  const open = new Set<Promise<void>>()
  const check = async (kind: string, index: number) => {
    counts.sent += 1
    const key = `${kind}-${kind === 'visitor' ? `${Date.now()}-${counts.sent}` : index}`
    const startMs = performance.now()
    const answer = await fleet.check('api', key, 1)
    latencies.add(performance.now() - startMs)
    if (answer === undefined) counts.failed += 1
    else if (answer.consistency !== 'exact') counts.inexact += 1
    if (answer === undefined || kind !== 'honest') return
    counts.honest += 1
    if (!answer.allowed) counts.refused += 1
  }
  // The customers of one kind take turns.
  const timers = CUSTOMERS.map(({ kind, count, perSecond }) => {
    let turn = 0
    const send = () => {
      const sent: Promise<void> = check(kind, turn++ % count).finally(() => open.delete(sent))
      open.add(sent)
    }
    return setInterval(send, Math.round(1_000 / (count * perSecond)))
  })
  try {
    await during()
  } finally {
    for (const timer of timers) clearInterval(timer)
    await Promise.all(open)
  }
  return {
    failedPercent: (100 * counts.failed) / counts.sent,
    inexactPercent: (100 * counts.inexact) / counts.sent,
    refusedPercent: (100 * counts.refused) / Math.max(1, counts.honest),
    p99Ms: latencies.percentile(0.99) / 1_000,
  }
}

/** New customers use a part of their monthly quota. Returns the keys whose check has passed. */
export async function useQuotas(fleet: Fleet, prefix: string): Promise<string[]> {
  const keys: string[] = []
  for (let index = 0; index < QUOTA.customers; index++) {
    const key = `${prefix}-${index}`
    if ((await fleet.check('plan', key, QUOTA.used))?.allowed) keys.push(key)
  }
  return keys
}

/** How many of the keys of `useQuotas` have more or less left than they should. A failed check does not count. */
export async function countWrongQuotas(fleet: Fleet, keys: readonly string[]): Promise<number> {
  let wrong = 0
  for (const key of keys) {
    const answer = await fleet.check('plan', key, 0)
    if (answer !== undefined && answer.remaining !== QUOTA.left) wrong += 1
  }
  return wrong
}
