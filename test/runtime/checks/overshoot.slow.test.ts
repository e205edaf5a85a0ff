import { expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { describeDecisions } from '../../../src/protocols/envoy/decisions.ts'
import type { RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { virtualClient } from '../../sdk/stores/virtual-client.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const OVERSHOOT = 4
/** Until nodes admit at once, and until owners have all reports. */
const CALM_MS = 3_000
const limits = [{ rate: '50/30d' }]
const TIERED = { tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }
const RULES = {
  version: 1,
  tiers: { free: { limits: [{ rate: '30/month' }] }, pro: { limits: [{ rate: '60/month' }] } },
  rules: [
    { name: 'api', limits },
    { name: 'team', limits },
    { name: 'exact', limits, overshoot: 0 },
    { name: 'apart', ...TIERED },
    { name: 'together', ...TIERED, tiers_count: 'together' },
    { name: 'billed', ...TIERED, tiers_count: 'together', billing_day: '{descriptor.since}' },
    { name: 'limits', limits: 'unlimited', limits_from_request: true },
  ].map((rule) => ({ overshoot: OVERSHOOT, ...rule })),
  overrides: [{ rule: 'team', key: 'acme', limits: [{ rate: '40/30d' }] }],
}
const descriptor = (name: string) => (name === 'plan' ? 'pro' : '2026-05-20')

/** The second node owns the key of `check`. Tests ask the first one by default. */
async function start() {
  const cluster = await MemoryCluster.start(3, RULES)
  await cluster.pause(CALM_MS)
  return { cluster, check: { rule: 'api', key: cluster.keyOf('api', 1) } }
}

test('an answer that was given at once has its bound, and is no fault', async () => {
  const { cluster, check } = await start()
  const answer = await cluster.check(check)
  const bounded = { decidedBy: 'at_once', consistency: 'bounded', overshootBound: OVERSHOOT }
  expect(answer).toMatchObject({ allowed: true, remaining: 49, ...bounded })
  const { checks } = cluster.node().metrics
  // The tick does this before it ends a second.
  checks.catchUp()
  const { present } = checks.recentAnswers
  expect(present).toMatchObject({ answers: 1, degraded: 0, partitioned: 0, bounded: 1, atOnce: 1 })
  expect(describeDecisions([answer], false)).toBeUndefined()
  expect(describeDecisions([answer], true)).toMatchObject(bounded)
  const degraded = { ...answer, consistency: 'degraded', overshootBound: 1 } as const
  for (const both of [
    [answer, degraded],
    [degraded, answer],
  ])
    expect(describeDecisions(both, true)).toMatchObject({ consistency: 'degraded' })
})

test.each([{ cost: 0 }, { usage: true }, { maxWaitMs: 500 }, { maxWaitMs: 500, wait: true }])(
  'the owner decides a check with %j, and knows what the asked node has admitted',
  async (options: Partial<RuleCheck>) => {
    const { cluster, check } = await start()
    expect((await cluster.check(check)).decidedBy).toBe('at_once')
    const answer = await cluster.check({ ...check, ...options })
    expect(answer).toMatchObject({ decidedBy: 'owner', remaining: 49 - (options.cost ?? 1) })
  },
)

test('the owner decides a reservation', async () => {
  const { cluster, check } = await start()
  const reserved = await cluster.until(cluster.node().checks.reserve(check))
  expect(reserved).toMatchObject({ answer: { decidedBy: 'owner', remaining: 49 } })
})

test('a settlement corrects each rule of its reservation', async () => {
  const { cluster, check } = await start()
  const all = [check, { rule: 'exact', key: 'ada' }]
  const { checks } = cluster.node()
  const reserved = await cluster.until(checks.reserve({ all }))
  await cluster.until(checks.settle(('id' in reserved && reserved.id) || '', 10))
  for (const step of all) expect((await cluster.check({ ...step, cost: 0 })).remaining).toBe(40)
})

test('a check of several rules waits for no node while its keys are far from their limits', async () => {
  const { cluster, check } = await start()
  const all = [check, { rule: 'team', key: cluster.keyOf('team', 2) }]
  for (const { checks } of cluster.nodes)
    expect(checks.check({ all })).toMatchObject({
      allowed: true,
      each: expect.arrayContaining([expect.objectContaining({ decidedBy: 'at_once' })]),
    })
})

test('tokens that were admitted at once return if another rule refuses the check', async () => {
  const { cluster, check } = await start()
  const exact = { rule: 'exact', key: cluster.keyOf('exact', 2), cost: 50 }
  await cluster.check(exact, 2)
  const answer = await cluster.check({ all: [check, exact] })
  expect(answer).toMatchObject({ allowed: false, decidedBy: 'owner', consistency: 'bounded' })
  expect(answer.each?.[0]?.decidedBy).toBe('at_once')
  await cluster.pause(CALM_MS)
  expect((await cluster.check({ ...check, cost: 0 })).remaining).toBe(50)
})

test.each([
  ['key', '0/s'],
  ['key', '2/30d'],
  ['rule', '0/s'],
  ['rule', '2/30d'],
])('the limit of a %s that is set to %s at run time applies at once', async (target, rate) => {
  const { cluster, check } = await start()
  for (const node of [0, 2]) expect((await cluster.check(check, node)).decidedBy).toBe('at_once')
  await cluster.pause(CALM_MS)
  const change = { ...(target === 'key' ? check : { rule: 'api' }), limits: [{ rate }] }
  await cluster.until(new LimitEditor(cluster.node().control.limits).set(change, { author: '' }))
  for (const node of [0, 1, 2]) expect((await cluster.check(check, node)).allowed).toBe(false)
})

test.each([
  [{ rule: 'api' }, 50],
  [{ rule: 'team' }, 40],
  [{ rule: 'apart' }, 60],
  [{ rule: 'together' }, 60],
  [{ rule: 'billed' }, 60],
  [{ rule: 'limits', limits }, 50],
])('a key of %j gets its %i tokens, and each counts once', async (selection, limit) => {
  const { cluster } = await start()
  const check = { ...selection, key: 'acme', descriptor }
  const deciders: string[] = []
  for (let sent = 0; sent < 2 * limit; sent++) {
    const { allowed, decidedBy } = await cluster.check(check, sent % 3)
    if (allowed) deciders.push(decidedBy)
    await cluster.pause(150)
  }
  expect(deciders.length).toBeGreaterThanOrEqual(limit)
  expect(deciders.length).toBeLessThanOrEqual(limit + OVERSHOOT)
  expect(deciders.filter((one) => one === 'at_once').length).toBeGreaterThan(limit / 4)
  expect((await cluster.check({ ...check, cost: 0, usage: true })).used).toBe(deciders.length)
})

test('the report of the first check of a key gives the owner its billing day', async () => {
  const { cluster } = await start()
  const check = { rule: 'billed', key: cluster.keyOf('billed', 1), descriptor }
  expect((await cluster.check(check)).decidedBy).toBe('at_once')
  await cluster.pause(CALM_MS)
  const withoutDay = (name: string) => (name === 'plan' ? 'pro' : undefined)
  const { usage } = await cluster.check(
    { ...check, descriptor: withoutDay, cost: 0, usage: true },
    2,
  )
  expect(usage).toMatchObject([{ used: 1, renews: '2027-01-20T00:00:00.000Z' }])
})

test('the store for express-rate-limit counts each hit', async () => {
  const { cluster } = await start()
  for (let hits = 1; hits <= 12; hits++) {
    const store = new WeirStore({ client: virtualClient(cluster, hits % 3) })
    store.init({ windowMs: 60_000 })
    expect((await cluster.until(store.increment('ada'))).totalHits).toBe(hits)
    await cluster.pause(500)
  }
})

test('the store for NestJS blocks a key only above its limit', async () => {
  const { cluster } = await start()
  for (let hits = 1; hits <= 21; hits++) {
    const store = new WeirThrottlerStorage({ client: virtualClient(cluster, hits % 3) })
    const { isBlocked, totalHits } = await cluster.until(
      store.increment('ada', 60_000, 20, 5_000, 'a'),
    )
    expect([isBlocked, totalHits > 20]).toEqual([hits > 20, hits > 20])
    await cluster.pause(1_000)
  }
})

test.each([
  { cost: 0, replacesOwner: false },
  { cost: 1, replacesOwner: false },
  { cost: 0, replacesOwner: true },
])('a used-up key gets nothing from checks in a higher tier: %j', async (options) => {
  const { cluster } = await start()
  const free = { rule: 'together', key: cluster.keyOf('together', 1) }
  await cluster.check({ ...free, cost: 30 }, 1)
  if (options.replacesOwner) await cluster.roll(1, { keepsDisk: false })
  let admitted = 0
  for (let round = 0; round < 4; round++) {
    await cluster.pause(CALM_MS)
    await cluster.check({ ...free, descriptor, cost: options.cost })
    await cluster.pause(CALM_MS)
    for (const node of [0, 0, 2, 2]) if ((await cluster.check(free, node)).allowed) admitted += 1
  }
  expect(admitted).toBe(0)
})

test.each([
  { rule: 'api', nodes: [0, 1, 2], replaces: false },
  { rule: 'api', nodes: [1], replaces: false },
  { rule: 'api', nodes: [0, 1, 2], replaces: true },
  { rule: 'apart', nodes: [0, 1, 2], replaces: false },
  { rule: 'billed', nodes: [0, 1, 2], replaces: false },
])('the last admissions of a rule that goes missing count: %j', async (options) => {
  const { cluster } = await start()
  const { rule, nodes } = options
  const checks = Array.from({ length: 30 }, (_, index) => ({ rule, key: `${index}`, descriptor }))
  const answers = checks.map((check) => cluster.node().checks.check(check))
  expect(answers).toContainEqual(expect.objectContaining({ decidedBy: 'at_once' }))
  await cluster.reload({ ...RULES, rules: RULES.rules.filter(({ name }) => name !== rule) }, nodes)
  if (options.replaces) for (const node of nodes) await cluster.replace(node)
  await cluster.pause(CALM_MS)
  await cluster.reload(RULES)
  await cluster.pause(CALM_MS)
  const used: unknown[] = []
  for (const check of checks)
    used.push((await cluster.check({ ...check, cost: 0, usage: true })).used)
  expect(used).toEqual(checks.map(() => 1))
})

test('a key that keeps a history for other tiers is admitted at once after its bucket has refilled', async () => {
  const tiers = {
    free: { limits: [{ rate: '600/h' }, { rate: '10000/month' }] },
    pro: { limits: [{ rate: '50000/d' }, { rate: '1000000/month' }] },
  }
  const rule = { name: 'api', ...TIERED, tiers_count: 'together', overshoot: OVERSHOOT }
  const cluster = await MemoryCluster.start(3, { version: 1, tiers, rules: [rule] })
  const check = { rule: 'api', key: cluster.keyOf('api', 1) }
  for (let sent = 0; sent < 3; sent++) {
    await cluster.pause(20_000)
    expect(await cluster.check(check)).toMatchObject({ decidedBy: 'at_once', remaining: 599 })
  }
})
