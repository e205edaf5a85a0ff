import { describe, expect, test, vi } from 'vitest'
import type { CheckInput } from '../../../src/runtime/checks/checks.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const NODES = 6
/** With this pause between checks, a plain flood causes 0.02 to 0.04 forwards for each check. */
const PAUSE_MS = 2
/** The abuser uses up its burst in this time. */
const WARM_UP_MS = 1_000
const FLOOD_MS = 1_800
const GOSSIP_INTERVAL_MS = 500

async function start(rate: string, properties: object = {}) {
  const limits = [{ rate }]
  const cluster = await MemoryCluster.start(NODES, {
    rules: [
      { name: 'user', limits, ...properties },
      { name: 'login', limits, block: '1m', ...properties },
      { name: 'team', limits: [{ rate: '1000/m' }], ...properties },
    ],
  })
  const stepOf = (rule: string, owner: number) => ({ rule, key: cluster.keyOf(rule, owner) })
  return { cluster, user: stepOf('user', 1), login: stepOf('login', 1), team: stepOf('team', 2) }
}

/** Sends the checks in turn to each node. Returns the forwards for each check. */
async function flood(cluster: MemoryCluster, checks: readonly CheckInput[], forMs: number) {
  const spies = cluster.nodes.map(({ driver }) => vi.spyOn(driver.core.replica, 'forward'))
  const count = Math.floor(forMs / PAUSE_MS)
  for (let at = 0; at < count; at++) {
    const check = checks[Math.floor(at / NODES) % checks.length] as CheckInput
    void cluster.node(at % NODES).checks.check(check)
    await cluster.pause(PAUSE_MS)
  }
  const forwards = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)
  for (const spy of spies) spy.mockRestore()
  return forwards / count
}

describe.each([
  { rate: '100/m', properties: {} },
  { rate: '100/m', properties: { overshoot: '25%' } },
  { rate: '20/h', properties: {} },
  { rate: '20/h', properties: { overshoot: '25%' } },
])('the asked node refuses a flood above $rate with $properties', ({ rate, properties }) => {
  test.each(['plain checks', 'two costs', 'two rules', 'a block'] as const)('%s', async (kind) => {
    const { cluster, user, login, team } = await start(rate, properties)
    const checks = {
      'plain checks': [user],
      'two costs': [user, { ...user, cost: 2 }],
      'two rules': [{ all: [team, user] }],
      'a block': [login],
    }[kind]
    await flood(cluster, checks, WARM_UP_MS)
    expect(await flood(cluster, checks, FLOOD_MS)).toBeLessThanOrEqual(0.1)
  })
})

describe.each([{}, { overshoot: '25%' }])('the answers in a flood, with %j', (properties) => {
  test('each cost has its own wait', async () => {
    const { cluster, user } = await start('20/h', properties)
    const double = { ...user, cost: 2 }
    await flood(cluster, [user, double], WARM_UP_MS)
    for (const check of [user, double]) {
      await cluster.check(check, 0)
      const cached = await cluster.check(check, 0)
      const ofOwner = await cluster.check(check, 1)
      expect(cached.decidedBy).toBe('cache')
      expect(Math.abs(cached.retryAfterMs - ofOwner.retryAfterMs)).toBeLessThanOrEqual(1)
    }
  })

  test('two rules have the longer wait, as soon as the second is used up through this node', async () => {
    const { cluster, user, team } = await start('100/m', properties)
    const check = {
      all: [
        { ...team, cost: 50 },
        { ...user, cost: 10 },
      ],
    }
    await cluster.check({ ...user, cost: 100 }, 1)
    await flood(cluster, [check], WARM_UP_MS)
    await cluster.check(check)
    const before = await cluster.check(check)
    expect(before).toMatchObject({ allowed: false, rule: 'user', decidedBy: 'cache' })
    expect(before.each?.[0]).toMatchObject({ allowed: true, remaining: 1_000 })

    await cluster.until(cluster.node().checks.adjust('penalise', { ...team, cost: 1_500 }))
    const after = await cluster.check(check)
    expect(after.rule).toBe('team')
    expect(after.retryAfterMs).toBeGreaterThan(30_000)
  })

  test('the team has given tokens only for admitted checks', async () => {
    const { cluster, user, team } = await start('20/h', properties)
    await flood(cluster, [{ all: [team, user] }], FLOOD_MS)
    expect(await cluster.check({ ...team, cost: 1_000 }, 3)).toMatchObject({ allowed: true })
  })

  test('a block ends when its refusals have said', async () => {
    const { cluster, login } = await start('100/m', properties)
    await flood(cluster, [login], WARM_UP_MS)
    await cluster.pause((await cluster.check(login)).retryAfterMs - 100)
    await cluster.check(login)
    const last = await cluster.check(login)
    expect(last).toMatchObject({ allowed: false, decidedBy: 'cache' })
    await cluster.pause(last.retryAfterMs)
    expect(await cluster.check(login)).toMatchObject({ allowed: true })
  })

  test('a reset ends a block at once at its node, and after a gossip interval at all', async () => {
    const { cluster, login } = await start('20/h', properties)
    await flood(cluster, [login], WARM_UP_MS)
    await cluster.check(login)
    void cluster.node().checks.adjust('reset', login)
    expect(await cluster.check(login)).toMatchObject({ allowed: true })
    // Checks that meet the former block start no new one.
    for (let at = 0; at < NODES; at++) await cluster.check(login, at)
    await cluster.pause(GOSSIP_INTERVAL_MS)
    for (let at = 0; at < NODES; at++)
      expect(await cluster.check(login, at)).toMatchObject({ allowed: true })
  })
})
