import { describe, expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

const KEYS_MAX = 1_000
const RULES = {
  rules: [
    { name: 'login', limits: [{ rate: '5/h' }] },
    { name: 'plan', limits: [{ rate: '100/m' }, { rate: '100000/month' }] },
  ],
}
const CUSTOMERS = Array.from({ length: 200 }, (_, at) => `customer-${at}`)

/** The keys are spread over all nodes. */
async function checkAll(cluster: MemoryCluster, rule: string, keys: string[], cost: number) {
  const { length } = cluster.nodes
  const checks = keys.map((key, at) => cluster.node(at % length).checks.check({ rule, key, cost }))
  return cluster.until(Promise.all(checks))
}

/** Uses more keys once than all tables have rows. */
async function flood(cluster: MemoryCluster, name: string): Promise<void> {
  const rounds = (Math.max(4, cluster.nodes.length) / 2) * (KEYS_MAX / 250)
  for (let round = 0; round < rounds; round++) {
    const keys = Array.from({ length: 250 }, (_, at) => `${name}-${round}-${at}`)
    for (const { name: rule } of RULES.rules) await checkAll(cluster, rule, keys, 1)
    await cluster.pause(200)
  }
  await cluster.pause(2_000)
}

/** Uses up the login of each customer, and 60 tokens of its quota. */
async function useLimits(cluster: MemoryCluster): Promise<void> {
  await checkAll(cluster, 'login', CUSTOMERS, 5)
  await checkAll(cluster, 'plan', CUSTOMERS, 60)
  // Only the quota remembers the usage after this time.
  await cluster.pause(40_000)
}

/** The numbers of customers who can log in, and whose quota lacks usage. */
async function forgotten(cluster: MemoryCluster) {
  const logins = await checkAll(cluster, 'login', CUSTOMERS, 1)
  const quotas = CUSTOMERS.filter((key) => {
    const used = cluster.nodes.map(({ driver }) => {
      const state = driver.core.limiter.rule('plan')
      return state?.useOf(state.hash(key), Date.now())[1]
    })
    // The owner and two further nodes have a copy.
    return used.filter((tokens) => tokens === 60).length < 3
  })
  return {
    logins: logins.filter((one) => 'allowed' in one && one.allowed).length,
    quotas: quotas.length,
  }
}

describe('tables that a stranger fills with keys that are used once', () => {
  test.each([
    [3, 'before'],
    [3, 'after'],
    [10, 'before'],
    [10, 'after'],
  ])('%i nodes keep all usage in a rolling restart, with a flood %s it', async (nodes, when) => {
    const cluster = await MemoryCluster.startWithRoom(nodes, RULES, KEYS_MAX)
    if (when === 'before') await flood(cluster, 'stranger')
    await useLimits(cluster)
    if (when === 'after') await flood(cluster, 'stranger')
    for (let index = 0; index < nodes; index++) await cluster.replace(index)
    await cluster.pause(3_000)
    expect(await forgotten(cluster)).toEqual({ logins: 0, quotas: 0 })
  })

  test('full nodes stop exchanging keys, and seldom compare their tables', async () => {
    const rules = [{ name: 'login', limits: [{ rate: '5/20m' }] }, RULES.rules[1]]
    const cluster = await MemoryCluster.startWithRoom(2, { rules }, KEYS_MAX)
    cluster.setCut(0, true)
    await flood(cluster, 'stranger')
    cluster.setCut(0, false)
    // Comparisons leave out the running slice, which lasts 150 s for the logins.
    await cluster.pause(150_000)
    const merged = { raised: 0, dropped: 0 }
    for (const { driver } of cluster.nodes) {
      const { limiter } = driver.core
      const merge = limiter.merge.bind(limiter)
      limiter.merge = (...received) => {
        const result = merge(...received)
        merged.raised += result.raised
        merged.dropped += result.dropped ?? 0
        return result
      }
    }
    await cluster.pause(60_000)
    expect(merged.raised).toBe(0)
    // Each node begins one comparison, in which both sides send a table.
    expect(merged.dropped).toBeGreaterThan(0)
    expect(merged.dropped).toBeLessThanOrEqual(2 * 2 * KEYS_MAX)
  })
})
