import { describe, expect, test } from 'vitest'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import { targetOf } from '../../src/control/managed/limit-entry.ts'
import { RolloutEditor } from '../../src/control/rollouts/rollout-editor.ts'
import { findTiersOfKey } from '../../src/insight/keys/tiers-of-key.ts'
import type { BucketAction } from '../../src/protocols/envoy/quota-protocol.ts'
import { countersInUse } from '../support/in-process/counters-in-use.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

const BY = { author: '' }
const GOSSIP_MS = 600
const KEYS = ['a', 'b', 'c', 'd']

const tiered = (rate: string, more: object = {}, overrides: readonly object[] = []) => ({
  tiers: { free: { limits: [{ rate: '5/day' }] }, pro: { limits: [{ rate }] } },
  rules: [
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart', ...more },
  ],
  overrides,
})
const plain = (more: object = {}, overrides: readonly object[] = []) => ({
  rules: [{ name: 'api', limits: [{ rate: '60/d' }], ...more }],
  overrides,
})
const overridesOf = (rate: string, more: object = {}) =>
  KEYS.map((key) => ({ rule: 'api', key, limits: [{ rate }], ...more }))

/** The keys have different owners in each counter. */
async function start(rules: object) {
  const cluster = await MemoryCluster.start(3, rules)
  const { limits, rollouts } = cluster.node().control
  const editor = new LimitEditor(limits)
  const ask = (key: string, cost: number, plan: string) =>
    cluster.check({ rule: 'api', key, cost, descriptor: () => plan }, 1)
  const done = async (change: unknown) => {
    const result = await cluster.until(change)
    await cluster.pause(GOSSIP_MS)
    return result
  }
  const rolloutEditor = new RolloutEditor(limits, rollouts)
  return {
    cluster,
    rolloutEditor,
    done,
    async use(cost: number, keys = KEYS) {
      for (const key of keys) expect((await ask(key, cost, 'pro')).allowed).toBe(true)
      await cluster.pause(GOSSIP_MS)
    },
    /** The different numbers of tokens that the keys have left. */
    async left(keys = KEYS, plan = 'pro') {
      const all = new Set<number>()
      for (const key of keys) all.add((await ask(key, 0, plan)).remaining)
      return [...all].sort((a, b) => a - b)
    },
    reload: (next: object) => done(cluster.reload(next)),
    async set(...entries: readonly object[]) {
      for (const entry of entries)
        expect(await done(editor.set(entry, BY))).toMatchObject({ type: 'edited' })
    },
    async remove(...entries: readonly object[]) {
      for (const entry of entries)
        await done(editor.remove(limits.idOf(targetOf(entry as never)), BY))
    },
  }
}

describe('a key of a rule with tiers keeps what it has used', () => {
  test.each(['day', 'd'])('with limits of its own for a while, per %s', async (unit) => {
    const { use, left, set, remove } = await start(tiered(`20/${unit}`))
    await use(12)
    await set(...overridesOf(`30/${unit}`))
    expect(await left()).toEqual([18])
    await use(5)
    await set(...overridesOf(`40/${unit}`))
    expect(await left()).toEqual([23])
    await remove(...overridesOf(`40/${unit}`))
    expect(await left()).toEqual([3])
    expect(await left(KEYS, 'free')).toEqual([5])
  })

  test('with an override in the file that expires', async () => {
    const { cluster, use, left, reload } = await start(tiered('20/day'))
    await use(12)
    const expires = new Date(Date.now() + 3_000).toISOString()
    await reload(tiered('20/day', {}, overridesOf('30/day', { expires })))
    await use(5)
    expect(await left()).toEqual([13])
    await cluster.pause(3_000)
    expect(await left()).toEqual([3])
  })

  test('if its override in the file was unlimited at first', async () => {
    const other = { rule: 'api', key: 'other', limits: [{ rate: '1/day' }] }
    const { use, left, reload } = await start(tiered('20/day', {}, [other]))
    await use(12)
    await reload(tiered('20/day', {}, [other, ...overridesOf('', { limits: 'unlimited' })]))
    await reload(tiered('20/day', {}, [other, ...overridesOf('30/day')]))
    expect(await left()).toEqual([18])
  })

  test('if the counts of its tier still have tokens that are refilled', async () => {
    const { cluster, use, left, set, remove } = await start(tiered('60/4m'))
    await use(4)
    await cluster.pause(14_000)
    await set(...overridesOf('60/4m'))
    await use(2)
    await remove(...overridesOf('60/4m'))
    expect(Math.max(...(await left()))).toBeLessThanOrEqual(58)
  })

  test('and owes nothing under lower limits', async () => {
    const { cluster, use, left, set } = await start(tiered('1000/day'))
    await use(900)
    await set(...overridesOf('10/s'))
    await cluster.pause(2_000)
    expect(await left()).toEqual([10])
  })

  test('and its debt', async () => {
    const { cluster, done, set } = await start(tiered('20/h'))
    const check = { rule: 'api', key: 'a', descriptor: () => 'pro' }
    await done(cluster.node().checks.adjust('penalise', { ...check, cost: 39 }))
    await set({ rule: 'api', key: 'a', limits: [{ rate: '20/h', burst: 30 }] })
    expect(Math.round((await cluster.check(check)).retryAfterMs / 60_000)).toBe(30)
  })

  test('and the debt of one of its limits', async () => {
    const limits = [{ rate: '20/h' }, { rate: '30/s' }]
    const { cluster, done, set } = await start({ ...tiered('1/s'), tiers: { free: { limits } } })
    const check = { rule: 'api', key: 'a' }
    await done(cluster.node().checks.adjust('penalise', { ...check, cost: 39 }))
    await set({ ...check, limits })
    expect(Math.round((await cluster.check(check)).retryAfterMs / 60_000)).toBe(60)
  })

  test('also above a lower window', async () => {
    const { use, left, set, remove } = await start(tiered('20/day'))
    await set(...overridesOf('50/day'))
    await use(45)
    await remove(...overridesOf('50/day'))
    await set({ tier: 'pro', limits: [{ rate: '60/day' }] })
    expect(await left()).toEqual([15])
  })
})

describe('the use of a key of a rule with tiers stays right', () => {
  test('after a refund and a settlement', async () => {
    const { cluster, done, use, left, set, remove } = await start(tiered('90/d'))
    const { checks } = cluster.node()
    const check = { rule: 'api', key: 'a', descriptor: () => 'pro' }
    await use(30, ['a'])
    const { id } = (await done(checks.reserve({ ...check, cost: 50 }))) as { id: string }
    await set(...overridesOf('120/d'))
    await done(checks.settle(id, 10))
    expect(await left(['a'])).toEqual([80])
    await done(checks.adjust('refund', { ...check, cost: 25 }))
    await remove(...overridesOf('120/d'))
    expect(await left(['a'])).toEqual([75])
  })

  test('when it is reset in another tier', async () => {
    const { cluster, done, left, set, remove } = await start(tiered('20/day'))
    await done(cluster.check({ rule: 'api', key: 'a', cost: 4 }))
    await set(...overridesOf('30/day'))
    await remove(...overridesOf('30/day'))
    await done(
      cluster.node().checks.adjust('reset', { rule: 'api', key: 'a', descriptor: () => 'pro' }),
    )
    expect(await left(['a'], 'free')).toEqual([1])
  })

  test('if a reservation is settled after a reset under other limits', async () => {
    const { cluster, done, use, left, set } = await start(tiered('90/d'))
    const { checks } = cluster.node()
    const check = { rule: 'api', key: 'a', descriptor: () => 'pro' }
    const { id } = (await done(checks.reserve({ ...check, cost: 50 }))) as { id: string }
    await set(...overridesOf('120/d'))
    await done(checks.adjust('reset', check))
    await use(30, ['a'])
    await done(checks.settle(id, 10))
    expect(await left(['a'])).toEqual([90])
  })

  test('after a reset', async () => {
    const { cluster, done, use, left, set, remove } = await start(tiered('20/day'))
    await use(12)
    await set(...overridesOf('30/day'))
    for (const key of KEYS) await done(cluster.node().checks.adjust('reset', { rule: 'api', key }))
    await remove(...overridesOf('30/day'))
    expect(await left()).toEqual([20])
  })

  test('while limits of the rule replace those of its tiers', async () => {
    const { use, left, set, remove } = await start(tiered('20/day'))
    const entry = { rule: 'api', limits: [{ rate: '30/day' }] }
    await use(12)
    await set(entry)
    await use(5)
    expect(await left()).toEqual([13])
    await remove(entry)
    expect(await left()).toEqual([3])
  })

  test.each([
    [{ tier: 'pro' }, 'promote', [13, 18]],
    [{ tier: 'pro' }, 'abort', [3, 8]],
    [{ rule: 'api' }, 'promote', [13, 18]],
  ] as const)('in a rollout of %j, and after %s', async (target, end, expected) => {
    const { rolloutEditor, done, use, left } = await start(tiered('20/day'))
    const keys = Array.from({ length: 40 }, (_, index) => `key-${index}`)
    await use(12, keys)
    await done(rolloutEditor.start({ ...target, limits: [{ rate: '30/day' }] }, BY))
    expect(await left(keys)).toEqual([8, 18])
    const canaries: string[] = []
    for (const key of keys) if ((await left([key]))[0] === 18) canaries.push(key)
    await use(5, canaries)
    await done(rolloutEditor[end](rolloutEditor.list()[0]?.id ?? '', BY))
    expect(await left(keys)).toEqual(expected)
  })
})

describe.each(['day', 'd'])('after limits of its own per %s have ended', (unit) => {
  const own = overridesOf(`200/${unit}`)
  const checkOf = (key: string, cost = 0) => ({ rule: 'api', key, cost, descriptor: () => 'pro' })

  /** The keys have used `inTier` tokens in the tier `pro`, and then `cost` under their own limits. */
  async function startAfter(inTier: number, cost: number, entries = own) {
    const started = await start(tiered(`100/${unit}`))
    await started.use(inTier)
    await started.set(...entries)
    await started.use(cost)
    await started.remove(...entries)
    return started
  }

  test.each([
    ['reset', 0, 150, 0],
    ['reset', 10, 140, 0],
    ['refund', 0, 80, 30],
    ['refund', 10, 70, 30],
  ] as const)('a %s lasts, after %i + %i tokens', async (action, inTier, cost, used) => {
    const { cluster, done, left, set, remove } = await startAfter(inTier, cost)
    for (const key of KEYS) await done(cluster.node().checks.adjust(action, checkOf(key, 50)))
    expect(await left()).toEqual([100 - used])
    await set(...own)
    expect(await left()).toEqual([200 - used])
    await remove(...own)
    expect(await left()).toEqual([100 - used])
  })

  test.each([
    ['keys', own],
    ['a pattern', [{ rule: 'api', key: '*', limits: [{ rate: `200/${unit}` }] }]],
  ])('the use of %s stays out of a tier that they have not used', async (_, entries) => {
    const { cluster, done, left } = await startAfter(10, 30, entries)
    expect(await left(KEYS, 'free')).toEqual([5])
    for (const index of [0, 1, 2])
      for (const key of KEYS) await done(cluster.check({ rule: 'api', key }, index))
    expect(await left(KEYS, 'free')).toEqual([2])
    expect(await left()).toEqual([60])
  })

  test('only a check with a cost names the tier of a key that had none', async () => {
    const { cluster, done, use, left } = await startAfter(0, 30)
    const check = { rule: 'api', key: 'a', cost: 0 }
    const find = () => done(findTiersOfKey(cluster.node(), check).then(({ tiers }) => tiers))
    expect(await find()).toEqual([{ tier: 'pro', limit: 100, remaining: 70, assumed: true }])
    expect(await left(KEYS, 'free')).toEqual([0])
    expect(await left()).toEqual([70])
    await use(1)
    expect(await left(KEYS, 'free')).toEqual([5])
    expect(await find()).toEqual([{ tier: 'pro', limit: 100, remaining: 69 }])
  })

  test('a settlement counts in the tier of its reservation', async () => {
    const { cluster, done, left, set, remove } = await start(tiered(`100/${unit}`))
    const { checks } = cluster.node()
    await set(...own)
    const { id } = (await done(checks.reserve(checkOf('a', 30)))) as { id: string }
    await remove(...own)
    expect(await done(checks.settle(id, 40))).toMatchObject({ answer: { limit: 100 } })
    expect(await left(['a'])).toEqual([60])
  })
})

test('a reset in all tiers lasts, also if one of them owes tokens', async () => {
  const rules = tiered('100/day')
  const tiers = { ...rules.tiers, free: { limits: [{ rate: '20/d' }] } }
  const { cluster, done, use, left, set, remove } = await start({ ...rules, tiers })
  const own = overridesOf('200/day')
  await use(1)
  for (const key of KEYS) await done(cluster.check({ rule: 'api', key }))
  await set(...own)
  await use(150)
  await remove(...own)
  const { checks } = cluster.node()
  for (const key of KEYS)
    await done(
      Promise.all(
        ['free', 'pro'].map((tier) => checks.adjust('reset', { rule: 'api', key, tier })),
      ),
    )
  await set(...own)
  expect(await left()).toEqual([200])
})

test('a key whose tokens were all returned keeps its tier', async () => {
  const { cluster, done, use, left, set, remove } = await start(tiered('20/day'))
  await use(3)
  await set(...overridesOf('30/day'))
  for (const key of KEYS) await done(cluster.node().checks.adjust('reset', { rule: 'api', key }))
  await use(12)
  await remove(...overridesOf('30/day'))
  expect(await left(KEYS, 'free')).toEqual([5])
  expect(await left()).toEqual([8])
})

test('a debt follows a key into the tier of its next check', async () => {
  const { cluster, done, left, set, remove } = await start(tiered('20/h'))
  const check = { rule: 'api', key: 'a', descriptor: () => 'pro' }
  await set(...overridesOf('20/h'))
  await done(cluster.node().checks.adjust('penalise', { ...check, cost: 39 }))
  await remove(...overridesOf('20/h'))
  await done(Promise.all(cluster.nodes.map(({ checks }) => checks.check(check))))
  await cluster.pause(2_000)
  expect(Math.round((await cluster.check(check)).retryAfterMs / 60_000)).toBe(60)
  expect(await left(['a'], 'free')).toEqual([5])
})

const EVERYWHERE = { rate: '90/d' }
const EACH = { rate: '60/d', per: 'region' }
const PATTERN = [{ rule: 'api', key: '*', limits: [{ rate: '70/d' }] }]

test.each([
  ['its tiers', tiered('60/d'), plain(), 15],
  ['no tiers', plain(), tiered('70/d'), 25],
  ['tiers without a pattern', tiered('60/d'), tiered('60/d', {}, PATTERN), 25],
  ['only limits per region', plain({ limits: [EACH] }), plain({ limits: [EVERYWHERE, EACH] }), 15],
  ['both kinds of limits', plain({ limits: [EVERYWHERE, EACH] }), plain({ limits: [EACH] }), 15],
  ['no limits per region', plain(), plain({ limits: [{ ...EACH, rate: '70/d' }] }), 25],
])(
  'keys keep what they have used if a rule with %s changes and returns',
  async (_, first, second, expected) => {
    const { use, left, reload } = await start(first)
    await use(45)
    await reload(second)
    expect(await left()).toEqual([expected])
    await use(5)
    await reload(first)
    expect(await left()).toEqual([10])
  },
)

test('use is carried once, however many nodes get checks at the same time', async () => {
  const { cluster, done, use, left, reload } = await start(plain())
  await use(20)
  await reload(tiered('60/d'))
  const check = (key: string) => ({ rule: 'api', key, descriptor: () => 'pro' })
  await done(
    Promise.all(cluster.nodes.flatMap(({ checks }) => KEYS.map((key) => checks.check(check(key))))),
  )
  expect(await left()).toEqual([37])
})

test('a node does not carry use that a reset at another node has returned', async () => {
  const { cluster, done, use, left, reload } = await start(plain({ limits: [EACH] }))
  await use(45)
  await reload(plain({ limits: [EVERYWHERE, EACH] }))
  for (const key of KEYS) await done(cluster.node().checks.adjust('reset', { rule: 'api', key }))
  expect(await left()).toEqual([60])
})

test('each limit of a key keeps its own use', async () => {
  const { cluster, use, left, set } = await start(tiered('1000/day'))
  await use(900)
  const limits = [{ rate: '10/s' }, { rate: '2000/day' }]
  await set(...KEYS.map((key) => ({ rule: 'api', key, limits })))
  await cluster.pause(1_000)
  expect(await left()).toEqual([10])
  await set(...overridesOf('2000/day'))
  expect(await left()).toEqual([1_100])
})

test.each([
  ['off', { mode: 'off' }],
  ['in shadow mode', { mode: 'shadow' }],
  ['unlimited', { limits: 'unlimited' }],
  ['blocked', { limits: [{ rate: '0/s' }] }],
  ['with a block', { block: '1m' }],
  ['open to limits in requests', { limits_from_request: true }],
  ['per region', { limits: [{ rate: '60/d', per: 'region' }] }],
  ['also per region', { limits: [{ rate: '60/d' }, { rate: '99/d', per: 'region' }] }],
])('keys keep what they have used while their rule is %s for a while', async (_, more) => {
  const { use, left, reload } = await start(plain())
  await use(45)
  await reload(plain(more))
  await reload(plain({ ...more, description: 'a further change' }))
  await reload(plain())
  expect(await left()).toEqual([15])
})

test('the use in two tiers is carried once', async () => {
  const limits = [{ rate: '60/d' }]
  const rules = tiered('60/d')
  const { cluster, use, left, set } = await start({
    ...rules,
    tiers: { ...rules.tiers, free: { limits } },
  })
  await use(5)
  for (const key of KEYS) await cluster.check({ rule: 'api', key, cost: 6 })
  await cluster.pause(GOSSIP_MS)
  await set(...overridesOf('24/d'))
  await use(8)
  await use(8)
  expect(await left()).toEqual([2])
})

test('a node does not carry use that a refund at another node has returned', async () => {
  const { cluster, done, use, left, reload } = await start(tiered('60/d'))
  await use(45)
  await reload(plain())
  for (const key of KEYS)
    await done(cluster.node().checks.adjust('refund', { rule: 'api', key, cost: 20 }))
  expect(await left()).toEqual([35])
})

test('keys keep what they have used if their rule is off while it loses its tiers', async () => {
  const { use, left, reload } = await start(tiered('60/d'))
  await use(45)
  await reload(tiered('60/d', { mode: 'off' }))
  await reload(plain())
  expect(await left()).toEqual([15])
})

test('a node that has joined keeps no counter that no key has used', async () => {
  const { cluster } = await start(tiered('20/h'))
  const [first, ...joiners] = cluster.nodes.map(countersInUse)
  expect(joiners).toEqual([first, first])
})

test('a restart does not carry use or debts again', async () => {
  const { cluster, done, set } = await start(tiered('20/h'))
  const checks = KEYS.map((key) => ({ rule: 'api', key, descriptor: () => 'pro' }))
  for (const check of checks)
    await done(cluster.node().checks.adjust('penalise', { ...check, cost: 39 }))
  await set(...overridesOf('20/h'))
  for (const index of [0, 1, 2]) await cluster.restart(index)
  for (const check of checks)
    expect(Math.round((await cluster.check(check)).retryAfterMs / 60_000)).toBe(60)
})

test('the quota of an Envoy counts what its key has used before the rule got tiers', async () => {
  const selection = { match: { descriptor: { user: '*' } }, key: '{descriptor.user}' }
  const { cluster, use, reload } = await start(plain(selection))
  await use(45)
  await reload(tiered('60/d', { ...selection, tier_default: 'pro' }))
  const bursts = new Map<string, number>()
  const send = (actions: readonly BucketAction[]) => {
    for (const action of actions) {
      if (action.type === 'assign' && typeof action.limit === 'object')
        bursts.set(JSON.stringify(action.bucket), action.limit.burst)
    }
  }
  const usages = KEYS.map((value) => {
    return { bucket: [{ key: 'user', value }], elapsedMs: 0, allowed: 0, denied: 0 }
  })
  cluster.node().quotas.open({ address: 'envoy', send }).onReport({ domain: 'edge', usages })
  await cluster.pause(2_500)
  expect([...bursts.values()]).toEqual(KEYS.map(() => 15))
})

test('use is carried once if the nodes get the new file one after the other', async () => {
  const { cluster, done, use, left } = await start(plain())
  await use(20)
  const reload = (index: number) => cluster.node(index).control.reloader.reload(tiered('60/d'))
  const peek = (index: number) =>
    KEYS.map((key) => {
      return cluster.node(index).checks.peek({ rule: 'api', key, descriptor: () => 'pro' })
    })
  await done(Promise.all([reload(0), reload(1)]))
  await done(Promise.all([...peek(0), ...peek(1)]))
  await done(reload(2))
  await cluster.pause(10_000)
  expect(await left()).toEqual([40])
})

test('an override counts the use in two tiers once if its owner gets the file last', async () => {
  const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)
  const { cluster, done, use, left } = await start(tiered('20/day'))
  for (const key of keys) await cluster.check({ rule: 'api', key, cost: 4 })
  await use(12, keys)
  const overrides = keys.map((key) => ({ rule: 'api', key, limits: [{ rate: '30/day' }] }))
  const reload = (index: number) => {
    return cluster.node(index).control.reloader.reload(tiered('20/day', {}, overrides))
  }
  await done(Promise.all([reload(0), reload(1)]))
  await done(reload(2))
  await cluster.pause(10_000)
  expect(await left(keys)).toEqual([18])
})

describe('the first limits of its own get the debt of a key on resting nodes', () => {
  test.each([
    ['in the file', 30],
    ['at run time', 130],
  ])('%s within %i ms', async (where, withinMs) => {
    const { cluster } = await start(tiered('20/h'))
    const checks = KEYS.map((key) => ({ rule: 'api', key, descriptor: () => 'pro' }))
    for (const check of checks)
      await cluster.until(cluster.node().checks.adjust('penalise', { ...check, cost: 39 }))
    await cluster.pause(20_000)
    const overrides = overridesOf('20/h')
    const editor = new LimitEditor(cluster.node().control.limits)
    if (where === 'in the file') await cluster.reload(tiered('20/h', {}, overrides))
    else await cluster.until(Promise.all(overrides.map((entry) => editor.set(entry, BY))))
    await cluster.pause(withinMs)
    for (const check of checks)
      expect(Math.round((await cluster.check(check)).retryAfterMs / 60_000)).toBe(60)
  })
})

test('a debt is not carried twice after its tier has lost a limit', async () => {
  const free = (...rates: string[]) => ({
    ...tiered('1/s'),
    tiers: { free: { limits: rates.map((rate) => ({ rate })) } },
  })
  const { cluster, done, reload, set, remove } = await start(free('90/h', '60/h'))
  const checks = KEYS.map((key) => ({ rule: 'api', key }))
  const expectDebts = async () => {
    for (const check of checks) {
      for (const index of [0, 1, 2])
        expect(Math.round((await cluster.check(check, index)).retryAfterMs / 60_000)).toBe(40)
    }
  }
  for (const check of checks)
    await done(cluster.node().checks.adjust('penalise', { ...check, cost: 99 }))
  await reload(free('60/h'))
  await expectDebts()
  await set(...overridesOf('60/h'))
  await remove(...overridesOf('60/h'))
  await expectDebts()
})
