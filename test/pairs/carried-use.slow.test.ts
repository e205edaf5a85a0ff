import { describe, expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'
import { play } from './ledger/play.ts'
import { type Limits, PACE, type Properties, type Step } from './ledger/sequence.ts'

const slow = (count: number) => ({ rate: `${count}/30d` })
const permits = (count: number) => ({ algorithm: 'concurrency', count, expires: '30d' }) as const
const TIERS: Properties = { tier: '{descriptor.plan}' }
const READS = [0, 1, 2].map((node): Step => ({ action: 'read', node }))

async function differences(
  key: string,
  properties: Properties,
  free: Limits,
  steps: Step[],
  seed = 650_054,
) {
  const file = { properties, limits: { free, pro: [slow(180)] }, other: [slow(120)] }
  return (await play({ key, file, steps: [...steps, ...READS] }, seed)).wrong
}

test.each([{}, TIERS])('a debt that moves to several limits counts once: %o', async (rule) => {
  const wrong = await differences(
    'key-22',
    rule,
    [slow(60)],
    [
      { action: 'penalty', node: 2, cost: 180 },
      { action: 'set key', node: 1, limits: [slow(240), slow(90)] },
      { action: 'refund', node: 0, cost: 180 },
      { action: 'check', node: 1, cost: 15 },
    ],
  )
  expect(wrong).toEqual([])
})

test('a fast limit does not pay the debt that has moved to a slow one', async () => {
  const wrong = await differences(
    'key-235',
    {},
    [slow(120)],
    [
      { action: 'file', limits: [slow(90), PACE] },
      { action: 'set key', node: 0, limits: [slow(60), PACE] },
      { action: 'budget', node: 1, cost: 37 },
      { action: 'budget', node: 2, cost: 69 },
      { action: 'set key', node: 1 },
      { action: 'penalty', node: 1, cost: 164 },
      { action: 'suspend', what: 'rule', as: 'off' },
      { action: 'refund', node: 0, cost: 90 },
      { action: 'refund', node: 2, cost: 100 },
    ],
  )
  expect(wrong).toEqual([])
})

// The pauses move the change through a gossip interval.
test.each(['set key', 'override'] as const)(
  'use that is not gossiped yet follows a key to its tier: %s',
  async (action) => {
    for (const ms of [0, 50, 200]) {
      const wrong = await differences(
        'key-936',
        TIERS,
        [slow(120)],
        [
          { action, node: 1, limits: [slow(180)] },
          ...(ms > 0 ? [{ action: 'pause', ms } as const] : []),
          { action: 'budget', node: 0, cost: 2 },
          { action, node: 1 },
          { action: 'budget', node: 2, cost: 3 },
        ],
      )
      expect(wrong).toEqual([])
    }
  },
)

test('the extra charge of a past split does not hide use that a tier lacks', async () => {
  const wrong = await differences(
    'key-936',
    TIERS,
    [slow(120)],
    [
      { action: 'budget', node: 0, cost: 7, cut: 1 },
      { action: 'set key', node: 1, limits: [slow(180)] },
      { action: 'budget', node: 0, cost: 2 },
      { action: 'set key', node: 1 },
      { action: 'budget', node: 2, cost: 3 },
    ],
  )
  expect(wrong).toEqual([])
})

test('use above the burst of a bucket counts under a higher limit later', async () => {
  const steps: Step[] = [
    { action: 'check', node: 1, cost: 100 },
    { action: 'override', limits: [slow(90)] },
    { action: 'penalty', node: 0, cost: 12 },
    { action: 'override', limits: [slow(180)] },
    { action: 'check', node: 2, cost: 40 },
    { action: 'file', limits: [slow(60)] },
    { action: 'override' },
    { action: 'file', limits: [slow(240)] },
  ]
  expect(await differences('key-109', TIERS, [slow(120)], steps)).toEqual([])
})

test('use returns to a tier whose owner has a lower level than its counts', async () => {
  const steps: Step[] = [
    { action: 'penalty', node: 1, cost: 70 },
    { action: 'rollout', node: 2, limits: [slow(60)] },
    { action: 'budget', node: 1, cost: -67 },
    { action: 'override', limits: [slow(60)] },
    { action: 'check', node: 0, cost: 3 },
    { action: 'override' },
    { action: 'read', node: 2 },
  ]
  expect(await differences('key-949', TIERS, [slow(240)], steps)).toEqual([])
})

test('a tier that has only permits does not delay the use for another tier', async () => {
  const steps: Step[] = [
    { action: 'check', node: 1, cost: 15 },
    { action: 'refund', node: 1, cost: 15 },
    { action: 'override', limits: [{ algorithm: 'fixed-window', ...slow(240) }] },
    { action: 'tier', tier: 'pro' },
    { action: 'penalty', node: 0, cost: 186 },
    { action: 'override' },
    { action: 'check', node: 2, cost: 8 },
  ]
  expect(await differences('key-671', TIERS, [permits(90)], steps)).toEqual([])
})

test('a window keeps its use while its rule has permits with the same period', async () => {
  const window = (count: number) => ({ algorithm: 'sliding-window', ...slow(count) }) as const
  const steps: Step[] = [
    { action: 'set rule', node: 2, limits: [window(120), PACE] },
    { action: 'penalty', node: 0, cost: 250 },
    { action: 'set rule', node: 2, limits: [permits(180), PACE] },
    { action: 'pause', ms: 3_000 },
    { action: 'set rule', node: 2 },
  ]
  expect(await differences('key-494', {}, [window(90)], steps)).toEqual([])
})

test.each<[string, Step]>([
  ['key-769', { action: 'override', limits: [slow(60)] }],
  ['key-769', { action: 'penalty', node: 2, cost: 65 }],
  ['key-692', { action: 'reset', node: 2 }],
])('a restarted node knows the use that waits for the tier of %s: %o', async (key, step) => {
  const steps: Step[] = [
    { action: 'override', limits: [slow(90)] },
    { action: 'check', node: 1, cost: 10 },
    { action: 'override' },
    { action: 'restart', node: 2 },
    step,
    { action: 'check', node: 1, cost: 6 },
  ]
  expect(await differences(key, TIERS, [slow(180)], steps)).toEqual([])
})

test('a cost above the lowered burst passes only while the key is unused', async () => {
  const properties = { adapt: { down_to: '50%', when: { errors: '5%' } } }
  const steps: Step[] = [
    { action: 'lower', node: 2 },
    { action: 'budget', node: 2, cost: 77 },
    { action: 'budget', node: 2, cost: 77 },
  ]
  expect(await differences('key-57', properties, [slow(120)], steps)).toEqual([])
})

test('use that did not fit into a bucket counts once after its debt has moved there', async () => {
  const steps: Step[] = [
    { action: 'set key', node: 0, limits: [slow(180)] },
    { action: 'check', node: 0, cost: 6 },
    { action: 'set key', node: 0 },
    { action: 'penalty', node: 0, cost: 174 },
    { action: 'file', limits: [slow(60), slow(90)] },
    { action: 'set key', node: 0, limits: [slow(240)] },
  ]
  expect(await differences('key-588', {}, [slow(240), slow(60)], steps)).toEqual([])
})

test('use above the burst is not carried again beside a refund', async () => {
  const steps: Step[] = [
    { action: 'penalty', node: 1, cost: 216 },
    { action: 'refund', node: 2, cost: 120 },
    { action: 'set key', node: 1, limits: [slow(60)] },
    { action: 'refund', node: 0, cost: 4 },
    { action: 'refund', node: 1, cost: 60 },
    { action: 'check', node: 0, cost: 10 },
  ]
  expect(await differences('key-249', {}, [slow(180)], steps)).toEqual([])
})

describe.each([0, 1, 2])('node %i restarts after a key has lost its override', (node) => {
  const LOSS: readonly Step[] = [
    { action: 'override', limits: [slow(180)] },
    { action: 'check', node: 1, cost: 10 },
    { action: 'override' },
    { action: 'restart', node },
  ]
  const USE_UP: Step = { action: 'use up', node: (node + 2) % 3 }

  test.each([
    ['a reset there lasts', {}, { action: 'reset', node }],
    ['the next override counts the use once', {}, { action: 'override', limits: [slow(240)] }],
    ['the use goes to its tier', TIERS, { action: 'use up', node }],
  ] as const)('%s', async (_, rule, step) => {
    expect(await differences('key-30', rule, [slow(240)], [...LOSS, step, USE_UP])).toEqual([])
  })
})

test('a refund is counted in full although earlier use does not fit into the bucket', async () => {
  const wrong = await differences(
    'key-588',
    { limits_from_request: true },
    [slow(240), slow(60)],
    [
      { action: 'send', limits: [slow(180)] },
      { action: 'check', node: 0, cost: 6 },
      { action: 'send' },
      { action: 'penalty', node: 0, cost: 174 },
      { action: 'file', limits: [slow(60), slow(90)] },
      { action: 'refund', node: 1, cost: 120 },
      { action: 'rollout', node: 1, limits: [slow(240)] },
    ],
  )
  expect(wrong).toEqual([])
})

test('limits for all regions and per region do not carry use to each other', async () => {
  const steps: Step[] = [
    { action: 'check', node: 2, cost: 6 },
    { action: 'suspend', what: 'rule', as: 'unlimited' },
    { action: 'reserve', node: 0, cost: 11 },
    { action: 'settle', node: 0, cost: 2 },
  ]
  const limits = [{ rate: '180/month' }, { rate: '120/month', per: 'region' }] as const
  const free = limits.map((limit) => ({ algorithm: 'calendar-window', ...limit }) as const)
  expect(await differences('key-910', {}, free, steps, 900_001_404)).toEqual([])
})

test('a refund counts once after a rule has gained a limit per region', async () => {
  const rulesWith = (...limits: object[]) => ({ version: 1, rules: [{ name: 'main', limits }] })
  const cluster = await MemoryCluster.start(1, rulesWith(slow(60)))
  const check = { rule: 'main', key: 'key', cost: 40 }
  await cluster.check(check)
  await cluster.reload(rulesWith(slow(60), { ...slow(90), per: 'region' }))
  await cluster.until(cluster.node().checks.adjust('refund', { ...check, cost: 10 }))
  expect((await cluster.check({ ...check, cost: 0 })).remaining).toBe(30)
})

test('a suspension does not carry old use to a tier that the key has entered since', async () => {
  const steps: Step[] = [
    { action: 'set key', node: 2, limits: [permits(120)] },
    { action: 'check', node: 2, cost: 11 },
    { action: 'set key', node: 2 },
    { action: 'check', node: 1, cost: 10 },
    { action: 'tier', tier: 'pro' },
    { action: 'check', node: 0, cost: 9 },
    { action: 'suspend', what: 'key', as: 'blocked' },
  ]
  expect(await differences('key-235', TIERS, [slow(240)], steps)).toEqual([])
})

test('a debt under former limits outlasts a split', async () => {
  const steps: Step[] = [
    { action: 'penalty', node: 1, cost: 125 },
    { action: 'rollout', node: 1, limits: [slow(90)] },
    { action: 'check', node: 2, cost: 2, cut: 0 },
  ]
  expect(await differences('key-518', {}, [slow(120)], steps)).toEqual([])
})

test('use that moves reaches all nodes at once', async () => {
  const steps: Step[] = [
    ...[60, 60, 47].map((cost, node): Step => ({ action: 'check', node, cost })),
    { action: 'override', limits: [slow(240)] },
    { action: 'check', node: 2, cost: 7 },
    { action: 'override' },
    { action: 'check', node: 1, cost: 9 },
  ]
  expect(await differences('key-263', TIERS, [slow(180)], steps)).toEqual([])
})

test('a refund of permits returns no token that a window has admitted before', async () => {
  const window = { algorithm: 'sliding-window', rate: '240/30d' } as const
  const monthly = (count: number) =>
    ({ algorithm: 'calendar-window', rate: `${count}/month` }) as const
  const steps: Step[] = [
    { action: 'rollout', node: 0, limits: [permits(90), window] },
    { action: 'check', node: 2, cost: 2 },
    { action: 'override', limits: [monthly(180)] },
    { action: 'check', node: 2, cost: 1 },
    { action: 'override' },
    { action: 'penalty', node: 0, cost: 237 },
    { action: 'refund', node: 0, cost: 240 },
  ]
  const free = [{ ...monthly(120), per: 'region' }] as const
  const file = {
    properties: {},
    limits: { free, pro: free },
    other: [slow(60)],
  } as const
  const { lines } = await play({ key: 'key-761', file, steps }, 900_002_533)
  expect(lines.at(-1)).toMatch(/, 0 left$/)
})

test('a slow debt moves completely although a fast limit has room', async () => {
  const steps: Step[] = [
    { action: 'override', limits: [slow(90), PACE] },
    { action: 'penalty', node: 2, cost: 68 },
    { action: 'pause', ms: 1_000 },
    { action: 'penalty', node: 0, cost: 127 },
    { action: 'check', node: 2, cost: 3 },
    { action: 'refund', node: 2, cost: 150 },
    { action: 'pause', ms: 10_000 },
  ]
  expect(await differences('key-528', {}, [slow(60)], steps)).toEqual([])
})

test('no use moves to limits of a key that are only permits', async () => {
  const steps: Step[] = [
    { action: 'check', node: 2, cost: 53 },
    { action: 'override', limits: [permits(120)] },
    { action: 'refund', node: 1, cost: 120 },
  ]
  const free = [{ algorithm: 'sliding-window', rate: '90/30d' }] as const
  expect(await differences('key-542', TIERS, free, steps, 900_004_581)).toEqual([])
})

test.each(['k1', 'k2', 'k3'])(
  'use under an override reaches a tier that %s has just used',
  async (key) => {
    const rulesWith = (...keys: string[]) => ({
      version: 1,
      tiers: { free: { limits: [slow(10)] }, pro: { limits: [slow(100)] } },
      rules: [{ name: 'main', ...TIERS, tier_default: 'free', tiers_count: 'apart' }],
      overrides: ['other', ...keys].map((one) => ({
        rule: 'main',
        key: one,
        limits: [slow(1_000)],
      })),
    })
    const cluster = await MemoryCluster.start(3, rulesWith())
    const check = async (plan: string, cost: number) => {
      const answer = await cluster.check({ rule: 'main', key, cost, descriptor: () => plan })
      await cluster.pause(2_000)
      return answer.remaining
    }
    await check('pro', 20)
    await check('free', 1)
    await cluster.reload(rulesWith(key))
    await check('free', 50)
    await cluster.reload(rulesWith(), [0])
    await check('free', 1)
    await cluster.reload(rulesWith())
    await cluster.pause(2_000)
    expect(await check('free', 0)).toBe(0)
  },
)

test('a restarted node knows the debt under former limits of the rule', async () => {
  const steps: Step[] = [
    { action: 'file', limits: [slow(180), PACE] },
    { action: 'penalty', node: 1, cost: 184 },
    { action: 'file', limits: [slow(120)] },
    { action: 'restart', node: 0 },
    { action: 'suspend', what: 'rule', as: 'off' },
  ]
  expect(await differences('key-180', {}, [slow(120)], steps)).toEqual([])
})

test('a new debt moves to an override that has counted more than its present burst', async () => {
  const steps: Step[] = [
    { action: 'penalty', node: 0, cost: 202 },
    { action: 'override', limits: [slow(240)] },
    { action: 'override' },
    { action: 'penalty', node: 2, cost: 11 },
    { action: 'override', limits: [slow(120)] },
    { action: 'read', node: 1 },
    { action: 'override', limits: [slow(240)] },
  ]
  expect(await differences('key-239', {}, [slow(180)], steps)).toEqual([])
})

test('use returns to a tier whose first counts were not gossiped yet', async () => {
  const steps: Step[] = [
    { action: 'check', node: 0, cost: 6 },
    { action: 'set key', node: 0, limits: [slow(90)] },
    { action: 'check', node: 1, cost: 6 },
    { action: 'set key', node: 0 },
    { action: 'check', node: 0, cost: 4 },
  ]
  expect(await differences('key-328', TIERS, [slow(60)], steps, 905_001_607)).toEqual([])
})

test('a key whose use waits for its tier has the lowered limits', async () => {
  const steps: Step[] = [
    { action: 'lower', node: 2 },
    { action: 'override', limits: [slow(240)] },
    { action: 'check', node: 2, cost: 5 },
    { action: 'override' },
  ]
  const rule = { ...TIERS, adapt: { down_to: '50%', when: { errors: '5%' } } }
  expect(await differences('key-832', rule, [slow(90)], steps)).toEqual([])
})

test('more use moves to a tier that has the debt of its key already', async () => {
  const steps: Step[] = [
    { action: 'check', node: 0, cost: 6 },
    { action: 'override', limits: [slow(60)] },
    { action: 'suspend', what: 'key', as: 'unlimited' },
    { action: 'penalty', node: 2, cost: 182 },
    { action: 'refund', node: 2, cost: 60 },
    { action: 'override' },
    { action: 'set key', node: 0, limits: [slow(180)] },
    { action: 'check', node: 2, cost: 15 },
    { action: 'set key', node: 0 },
    { action: 'set rule', node: 1, limits: [slow(240)] },
    { action: 'penalty', node: 2, cost: 91 },
  ]
  expect(await differences('key-502', TIERS, [slow(60)], steps, 908_001_020)).toEqual([])
})

test('use that only a fast limit lacks does not count twice for later slow ones', async () => {
  const window = (count: number) => ({ algorithm: 'fixed-window', ...slow(count) }) as const
  const steps: Step[] = [
    { action: 'check', node: 0, cost: 11 },
    { action: 'file', limits: [window(180), window(180), PACE] },
    { action: 'restart', node: 1 },
    { action: 'set key', node: 2, limits: [slow(90)] },
    { action: 'set key', node: 2 },
    { action: 'file', limits: [window(90)] },
    { action: 'check', node: 0, cost: 9 },
  ]
  expect(await differences('key-995', TIERS, [slow(180)], steps, 908_001_741)).toEqual([])
})

test('a refund returns in full to a slow limit, although a fast one has other tokens', async () => {
  const steps: Step[] = [
    { action: 'penalty', node: 0, cost: 189 },
    { action: 'file', limits: [slow(120), PACE] },
    { action: 'refund', node: 0, cost: 120 },
    { action: 'override', limits: [slow(90)] },
    { action: 'override' },
    { action: 'refund', node: 2, cost: 60 },
    { action: 'use up', node: 0 },
  ]
  expect(await differences('key-798', TIERS, [slow(240)], steps, 905_003_926)).toEqual([])
})

test('a settlement adds its excess to the use under an override that has ended', async () => {
  const wrong = await differences(
    'key-18',
    TIERS,
    [slow(60)],
    [
      { action: 'reserve', node: 2, cost: 1 },
      { action: 'set key', node: 0, limits: [slow(120)] },
      { action: 'check', node: 1, cost: 39 },
      { action: 'set key', node: 0 },
      { action: 'settle', node: 1, cost: 5 },
    ],
  )
  expect(wrong).toEqual([])
})

test.each([0, 1, 2])(
  '`used` has the debt of another tier while node %i is cut off',
  async (node) => {
    const wrong = await differences(
      'key-629',
      { ...TIERS, tiers_count: 'together' },
      [slow(480)],
      [
        { action: 'check', node: 0, cost: 160 },
        { action: 'file', limits: [slow(360)] },
        { action: 'check', node: 0, cost: 100 },
        { action: 'tier', tier: 'pro' },
        { action: 'penalty', node: 1, cost: 140 },
        { action: 'tier', tier: 'free' },
        { action: 'check', node, cost: 1, asksUsage: true, cut: node },
      ],
    )
    expect(wrong).toEqual([])
  },
)
