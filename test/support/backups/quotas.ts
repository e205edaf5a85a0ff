import type { DisklessCluster } from './diskless-cluster.ts'

export const QUOTA = 1_000
export const DAY_MS = 86_400_000
export const API = { rule: 'api' }

/** One rule `api` with a monthly quota. */
export function quotaRules(more: object = {}, ...others: readonly object[]): object {
  const api = { name: 'api', limits: [{ rate: `${QUOTA}/month` }], ...more }
  return { version: 1, rules: [api, ...others] }
}

export function customers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `customer-${index}`)
}

export const KEYS = customers(12)

/** Tables that are half full after a deployment with `KEYS`, so that summaries follow within seconds. */
export const SMALL_TABLES = { rules: quotaRules(), keysMax: 4 * KEYS.length }

/** Each key uses a token before and after a deployment. Then the nodes write summaries. */
export async function useTwoAndSummarise(cluster: DisklessCluster): Promise<void> {
  await cluster.use(KEYS, 1, API)
  await cluster.deploy()
  await cluster.use(KEYS, 1, API)
  await cluster.pause(20_000)
  if (!cluster.nodes.every(({ driver }) => driver.core.limiter.actors.hasSummaries))
    throw new Error('a node has written no summaries')
}
