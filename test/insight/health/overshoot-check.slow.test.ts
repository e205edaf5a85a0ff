import { pino } from 'pino'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { isHealthy, ownProblems } from '../../../src/insight/health/doctor-checks.ts'
import { checkOvershoot } from '../../../src/insight/health/overshoot-check.ts'
import { OvershootLog } from '../../../src/runtime/status/noticeable-overshoots.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { virtualClient } from '../../sdk/stores/virtual-client.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { example } from '../../support/manual/page-examples.ts'

const CHECKS = 30
const RULES = {
  version: 1,
  tiers: { free: { limits: [{ rate: '100/s' }] } },
  rules: [
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free', overshoot: '1/node' },
    { name: 'limits', limits: 'unlimited', limits_from_request: true, overshoot: '1/node' },
    { name: 'exact', limits: [{ rate: '100/s' }] },
  ],
}

async function start(nodes = 3, rules: object = RULES) {
  const cluster = await MemoryCluster.start(nodes, rules)
  await cluster.pause(nodes * 1_000)
  const { metrics, status } = cluster.node()
  return {
    cluster,
    advice: () => checkOvershoot(status.node()),
    /** The series about overshoots and inexact answers that are above 0. */
    async counted() {
      const text = await cluster.until(metrics.exposition())
      return text.match(/(?<=^rate_limiter_)(overshoot|inexact)\S+ [1-9].*/gm) ?? []
    },
    /** Asks for many keys that another node owns. */
    async ask(send: (key: string) => unknown) {
      for (let at = 0; at < CHECKS; at++)
        await cluster.until(send(cluster.keyOf('api', 1, `${at}`)))
    },
  }
}

const series = (reason: string) =>
  `overshoot_forwards_total{reason="${reason}",rule="api"} ${CHECKS}`

test('checks that are admitted at once, and those of exact rules, raise no metric and no advice', async () => {
  const { cluster, ask, counted, advice } = await start()
  for (const rule of ['api', 'exact'])
    await ask((key) => cluster.node().checks.check({ rule, key }))
  expect([await counted(), advice().result]).toEqual([[], 'pass'])
})

test.each([
  ['check', { usage: true }, 'request', 'ask for usage only'],
  ['reserve', {}, 'request', '"count"'],
  ['check', { cost: 2 }, 'cap', 'raise the overshoot if it is below 25%'],
] as const)(
  'a %s with %j is counted as %s, and gets its remedy',
  async (call, options, reason, remedy) => {
    const { cluster, ask, counted, advice } = await start()
    await ask((key) => cluster.node().checks[call]({ rule: 'api', key, ...options }))
    expect(await counted()).toEqual([series(reason)])
    expect(advice()).toEqual({
      result: 'warn',
      detail: expect.stringContaining('rule api forwards 100 % of its checks'),
      mend: expect.stringContaining(remedy),
    })
    expect(ownProblems(cluster.node().status.node())).toEqual([])
  },
)

test('the advice lasts for a minute and ends after two, but the metric stays', async () => {
  const { cluster, ask, counted, advice } = await start()
  await ask((key) => cluster.node().checks.check({ rule: 'api', key, cost: 2 }))
  await cluster.pause(59_000)
  expect(advice().result).toBe('warn')
  await cluster.pause(61_000)
  expect([await counted(), advice().result]).toEqual([[series('cap')], 'pass'])
})

test.each([
  [100, 50],
  [19, 19],
])('%i checks with %i forwards get no advice', async (checks, cap) => {
  const { cluster } = await start(1)
  const overshootForwards = [{ rule: 'api', checks, forwarded: { cap } }]
  expect(checkOvershoot({ ...cluster.node().status.node(), overshootForwards }).result).toBe('pass')
})

test.each(['near_limit', 'no_cap'])('forwards for %s get no advice', async (reason) => {
  const { cluster } = await start(1)
  const overshootForwards = [{ rule: 'api', checks: 100, forwarded: { [reason]: 90, cap: 10 } }]
  expect(checkOvershoot({ ...cluster.node().status.node(), overshootForwards }).result).toBe('pass')
})

test('each remedy names its rules', async () => {
  const { cluster } = await start(1)
  const overshootForwards = [
    { rule: 'api', checks: 100, forwarded: { partition: 90 } },
    { rule: 'plan', checks: 100, forwarded: { key_limits: 90 } },
    { rule: 'search', checks: 100, forwarded: { partition: 90 } },
  ]
  expect(checkOvershoot({ ...cluster.node().status.node(), overshootForwards }).mend).toBe(
    'rules api, search: fix the network; rule plan: use tiers for limits that many keys share',
  )
})

test.each([10_000, 60_000])('the hits of a store are counted: %i ms', async (windowMs) => {
  const { cluster, ask, counted } = await start()
  const store = new WeirStore({ client: virtualClient(cluster, 0) })
  store.init({ windowMs })
  await ask((key) => store.increment(key))
  expect(await counted()).toEqual([expect.stringContaining('reason="request",rule="limits"')])
})

test.each([
  // A quarter of its burst is 2 tokens.
  ['free', 500, 2],
  ['pro', 5_000, 9],
])(
  'the plan %s of the manual, with %i used, stays at %i of the 9 nodes beside the owner',
  async (plan, cost, atOnce) => {
    const { cluster } = await start(10, parse(example('docs/tasks/plans.md', 'yaml')))
    const descriptor = (name: string) => (name === 'plan' ? plan : '2026-01-31')
    const check = { rule: 'api', key: cluster.keyOf('api', 1), descriptor }
    const burst = plan === 'free' ? 10 : 100
    for (let used = 0; used < cost; used += burst) {
      await cluster.check({ ...check, cost: burst }, 1)
      await cluster.pause(1_000)
    }
    const deciders = []
    for (const node of [0, 2, 3, 4, 5, 6, 7, 8, 9]) {
      await cluster.pause(3_000)
      deciders.push((await cluster.check(check, node)).decidedBy)
    }
    expect(deciders.filter((one) => one === 'at_once')).toHaveLength(atOnce)
    const withoutCap = [0, 2, 3, 4, 5, 6, 7, 8, 9].filter((node) => {
      const { overshootForwards = [] } = cluster.node(node).status.node()
      return overshootForwards.some(({ forwarded }) => forwarded.no_cap === 1)
    })
    expect(withoutCap).toHaveLength(9 - atOnce)
  },
)

const rulesWith = (rule: object) => ({
  version: 1,
  tiers: { small: { limits: [{ rate: '6/m' }] }, large: { limits: [{ rate: '100/m' }] } },
  rules: [{ name: 'api', ...rule }],
})
const limited = (rate: string, overshoot: string | number, more = {}) =>
  rulesWith({ limits: [{ rate, ...more }], overshoot })

test.each([
  ['25%', 3, limited('10/s', '25%')],
  ['exactly a quarter', 3, limited('8/m', '1/node')],
  ['a single node', 1, limited('3/m', '1/node')],
  ['an overshoot without effect', 3, limited('3/m', 3, { algorithm: 'leaky-bucket' })],
  ['a rule that is off', 3, rulesWith({ limits: [{ rate: '3/m' }], overshoot: 3, mode: 'off' })],
])('customers do not notice %s', async (_, nodes, rules) => {
  expect((await start(nodes, rules)).advice().result).toBe('pass')
})

test.each([
  [
    '4 nodes, a key can get 3 above the burst of 8,',
    'write "overshoot: 25%"',
    limited('8/m', '1/node'),
  ],
  ['get 26 above the burst of 100,', 'write "overshoot: 25%"', limited('100/m', '26%')],
  ['get 3 above the burst of 3,', 'remove overshoot', limited('3/m', '1/node')],
  [
    'get 3 above the burst of 6 of tier small,',
    'write "overshoot: 25%"',
    rulesWith({ tier: '{descriptor.plan}', tier_default: 'large', overshoot: '1/node' }),
  ],
])('a healthy cluster gets the advice "%s": %s', async (numbers, remedy, rules) => {
  const { cluster, advice } = await start(4, rules)
  expect(advice()).toEqual({
    result: 'warn',
    detail: expect.stringContaining(numbers),
    mend: expect.stringContaining(`rule api: ${remedy}`),
  })
  const status = cluster.node().status.node()
  expect([isHealthy(status), ownProblems(status)]).toEqual([true, []])
})

test('the log says it once, when the cluster has grown and is calm', async () => {
  const lines: object[] = []
  const log = pino({}, { write: (line) => void lines.push(JSON.parse(line)) })
  const cluster = await MemoryCluster.start(3, limited('8/m', '1/node'))
  const { driver } = cluster.node()
  const overshootLog = new OvershootLog(driver, log)
  driver.onTick((nowMs) => overshootLog.tick(nowMs))
  await cluster.pause(30_000)
  expect(lines).toEqual([])
  for (const pauseMs of [6_000, 6_000, 30_000, 30_000]) {
    await cluster.add()
    await cluster.pause(pauseMs)
  }
  await cluster.reload(limited('9/m', '1/node'))
  await cluster.pause(30_000)
  expect(lines).toMatchObject([
    { event: 'overshoot_noticeable', rule: 'api', nodes: 6, bound: 5, burst: 8 },
  ])
})
