import { expect, onTestFinished, test, vi } from 'vitest'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { playModel } from '../model/random-sequences.ts'
import { runsAllCases } from '../support/main-cases.ts'
import { drawWithGrants, FIRST_OVERSHOOT_SEED } from './ledger/draw-sequence.ts'
import { LEDGER } from './ledger/ledger-model.ts'
import { play } from './ledger/play.ts'
import type { Sequence } from './ledger/sequence.ts'

const limits = [{ rate: '60/30d' }]
const SEQUENCE: Sequence = {
  key: 'key',
  file: { properties: { leases: true }, limits: { free: limits, pro: limits }, other: limits },
  steps: [
    { action: 'check', node: 0, cost: 10, isJoint: true },
    { action: 'set key', node: 1, limits: [{ rate: '90/30d' }] },
    { action: 'penalty', node: 2, cost: 30 },
    { action: 'read', node: 0 },
  ],
}

test('the ledger finds a wrong count, and reports the steps that it needs', async () => {
  const run = () => playModel({ ...LEDGER, draw: () => SEQUENCE }, { firstSeed: 1, sequences: 1 })
  expect((await run()).failures).toEqual([])
  const { adjust } = Checks.prototype
  const planted = vi.spyOn(Checks.prototype, 'adjust')
  onTestFinished(() => planted.mockRestore())
  planted.mockImplementation(function (this: Checks, action, check) {
    return adjust.call(this, action, { ...check, cost: 29 })
  })
  expect((await run()).failures.flatMap((text) => text.split('\n'))).toEqual([
    expect.stringContaining('seed 1, key, {properties: {}'),
    expect.stringContaining('{action: penalty, node: 2, cost: 30}'),
    '    wrong: remaining: 31, expected 30: the key has used 30 of 60',
  ])
})

test('grants raise a month beside the other features', async () => {
  const seeds = {
    firstSeed: FIRST_OVERSHOOT_SEED,
    sequences: runsAllCases() ? 20 : 4,
    isBrief: true,
  }
  const { failures } = await playModel({ ...LEDGER, draw: drawWithGrants }, seeds)
  expect(failures.join('\n')).toBe('')
}, 120_000)

test('a refund right after a reload gives tokens back to a lowered bucket', async () => {
  const properties = { adapt: { down_to: '50%', when: { errors: '5%' } } }
  const free = [{ rate: '240/30d' }, { rate: '120/30d' }]
  const sequence: Sequence = {
    key: 'key-167',
    file: { properties, limits: { free, pro: limits }, other: limits },
    steps: [
      { action: 'check', node: 0, cost: 2 },
      { action: 'rollout', node: 0, limits: [{ rate: '240/30d' }] },
      { action: 'promote', node: 0 },
      { action: 'lower', node: 0 },
      { action: 'restart', node: 1 },
      { action: 'check', node: 2, cost: 3 },
      { action: 'file', limits: [{ rate: '60/30d' }, { rate: '30/s' }] },
      { action: 'refund', node: 1, cost: 240 },
    ],
  }
  expect((await play(sequence, 290)).wrong).toEqual([])
})

test.each([
  ['120/30d', '90/30d'],
  ['90/30d', '120/30d'],
  ['90/30d', '120/20d'],
  ['120/20d', '90/30d'],
])('the debt of one of the buckets %s and %s lasts through a restart', async (...rates) => {
  const steps: Sequence['steps'] = [
    { action: 'check', node: 1, cost: 49 },
    { action: 'file', limits: [{ rate: '240/30d' }, { rate: '180/30d' }] },
    { action: 'check', node: 1, cost: 15 },
    { action: 'set key', node: 1, limits: rates.map((rate) => ({ rate })) },
    { action: 'penalty', node: 2, cost: 40 },
    { action: 'restart', node: 2 },
    { action: 'check', node: 2, cost: 70 },
  ]
  const file = { ...SEQUENCE.file, properties: {} }
  const { wrong, lines } = await play({ key: 'key-746', file, steps }, 798_404_982)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('over_limit by owner')
})

test('a rollout ends when an operator gives its limits to all keys', async () => {
  const [tried, next] = [[{ rate: '90/30d' }], [{ rate: '120/30d' }]]
  const steps: Sequence['steps'] = [
    { action: 'rollout', node: 0, limits: tried },
    { action: 'set rule', node: 1, limits: tried },
    { action: 'rollout', node: 2, limits: next },
    { action: 'read', node: 0 },
  ]
  const sequence = { ...SEQUENCE, file: { ...SEQUENCE.file, properties: {} }, steps }
  expect((await play(sequence, 1)).wrong).toEqual([])
})

test('a former fallback counts the use between two splits at its real cost', async () => {
  const steps: Sequence['steps'] = [
    { action: 'check', node: 1, cost: 1, cut: 1 },
    { action: 'check', node: 2, cost: 20 },
    { action: 'check', node: 1, cost: 9, cut: 1 },
  ]
  const sequence = { key: 'key-290', file: { ...SEQUENCE.file, properties: {} }, steps }
  const { wrong, lines } = await play(sequence, 1)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('under_limit by local')
})

test('a check that a leaky bucket would delay too long is not in the usage', async () => {
  const free = [...limits, { algorithm: 'leaky-bucket', rate: '120/30d', per: 'region' }] as const
  const steps: Sequence['steps'] = [
    { action: 'check', node: 0, cost: 9 },
    { action: 'check', node: 0, cost: 4, isHeld: true, asksUsage: true },
  ]
  for (const properties of [{}, { mode: 'shadow' }] as const) {
    const file = { properties, limits: { free, pro: limits }, other: limits }
    expect.soft((await play({ key: 'key-152', file, steps }, 624_818_841)).wrong).toEqual([])
  }
})

test('a held check gets the tokens that a region has of a rule in shadow mode', async () => {
  const steps: Sequence['steps'] = [
    { action: 'series', node: 1, cost: 1, times: 3, gapMs: 200 },
    { action: 'read', node: 0 },
    { action: 'check', node: 0, cost: 25, isJoint: true, isHeld: true },
  ]
  const file = { ...SEQUENCE.file, properties: { regions: 'lease', mode: 'shadow' } } as const
  expect((await play({ key: 'key-929', file, steps }, 2_442)).wrong).toEqual([])
})

test('the allotment of a holder that has restarted keeps no tokens from other regions', async () => {
  const sequence: Sequence = {
    key: 'key-240',
    file: {
      properties: { regions: 'lease' },
      limits: {
        free: [{ algorithm: 'calendar-window', rate: '60/month' }],
        pro: [{ algorithm: 'calendar-window', rate: '90/month' }],
      },
      other: [{ rate: '60/30d' }],
    },
    steps: [
      { action: 'toggle', property: 'regions' },
      { action: 'toggle', property: 'regions' },
      { action: 'budget', node: 2, cost: 5, isJoint: false },
      { action: 'check', node: 1, cost: 51, isJoint: false, isHeld: false, asksUsage: true },
      { action: 'read', node: 1, asksUsage: false },
      { action: 'set key', node: 2, limits: [{ algorithm: 'calendar-window', rate: '90/month' }] },
      { action: 'budget', node: 0, cost: 3, isJoint: false },
      { action: 'check', node: 1, cost: 7, isJoint: false, isHeld: false, asksUsage: false },
      { action: 'restart', node: 1 },
      { action: 'check', node: 2, cost: 9, isJoint: false, isHeld: false },
    ],
  }
  expect((await LEDGER.play(sequence, 726_400_098)).wrong).toEqual([])
})

test('an owner that has restarted knows the usage of each limit after a reload', async () => {
  const free = [{ algorithm: 'fixed-window', opens: 'first-hit', rate: '240/30d' }] as const
  const months = [
    { algorithm: 'calendar-window', rate: '120/month' },
    { algorithm: 'calendar-window', rate: '180/month' },
  ] as const
  const steps: Sequence['steps'] = [
    { action: 'check', node: 0, cost: 1 },
    { action: 'set key', node: 0, limits: months },
    { action: 'check', node: 0, cost: 120 },
    { action: 'restart', node: 2 },
    { action: 'override', limits },
    { action: 'check', node: 1, cost: 3 },
    { action: 'override' },
    { action: 'read', node: 0, asksUsage: true },
  ]
  const properties = { drain_on_deny: true } as const
  const file = { properties, limits: { free, pro: free }, other: limits }
  expect((await play({ key: 'key-630', file, steps }, 19_105_379)).wrong).toEqual([])
})

test('under `overshoot`, the first check after an override shows the quota that it has brought near', async () => {
  const month = (count: number) =>
    ({ algorithm: 'calendar-window', rate: `${count}/month` }) as const
  const free = [month(90), { rate: '30/s' }]
  const steps: Sequence['steps'] = [
    { action: 'check', node: 0, cost: 5 },
    { action: 'set key', node: 1, limits: [month(180)] },
    { action: 'check', node: 2, cost: 57 },
    { action: 'set key', node: 1 },
    { action: 'check', node: 0, cost: 5 },
  ]
  const properties = { overshoot: 12, tier: '{descriptor.plan}' }
  const file = { properties, limits: { free, pro: limits }, other: limits }
  const { wrong, lines } = await play({ key: 'key-499', file, steps }, 826_825_080)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('23 left')
})

const FIRST_HIT = { algorithm: 'fixed-window', opens: 'first-hit', rate: '90/30d' } as const

test.each([
  [{ algorithm: 'fixed-window', rate: '60/30d' }, FIRST_HIT],
  [{ algorithm: 'sliding-window', rate: '240/30d' }, FIRST_HIT],
  [{ algorithm: 'calendar-window', rate: '60/month' }, { rate: '90/30d' }],
] as const)(
  'under `overshoot`, usage under %j shows in the first answer by %j',
  async (sent, own) => {
    const steps: Sequence['steps'] = [
      { action: 'send', limits: [sent] },
      { action: 'check', node: 2, cost: 3 },
      { action: 'send' },
      { action: 'check', node: 0, cost: 4 },
      { action: 'check', node: 0, cost: 1 },
    ]
    const properties = { overshoot: 12, limits_from_request: true } as const
    const file = { properties, limits: { free: [own], pro: limits }, other: limits }
    const { wrong, lines } = await play({ key: 'key-938', file, steps }, 742_822_955)
    expect(wrong).toEqual([])
    expect(lines.at(-1)).toContain('by at_once, 82 left')
  },
)

test.each([
  [{ action: 'reset', node: 2 }, 78],
  [{ action: 'refund', node: 2, cost: 200 }, 36],
] as const)(
  '%j reaches a window that has replaced permits at a former fallback',
  async (step, left) => {
    const atFallback = { action: 'check', node: 1, cost: 12, cut: 0 } as const
    const steps: Sequence['steps'] = [
      { action: 'penalty', node: 0, cost: 242 },
      atFallback,
      { action: 'file', limits: [FIRST_HIT, FIRST_HIT] },
      step,
      atFallback,
    ]
    const free = [FIRST_HIT, { algorithm: 'concurrency', count: 120, expires: '30d' }] as const
    const properties = { on_partition: 'fair' } as const
    const file = { properties, limits: { free, pro: limits }, other: limits }
    const { wrong, lines } = await play({ key: 'key-292', file, steps }, 242_823_126)
    expect(wrong).toEqual([])
    expect(lines.at(-1)).toContain(`by replica, ${left} left`)
  },
)

test.each([
  [
    [{ algorithm: 'calendar-window', rate: '180/month' }],
    [{ algorithm: 'calendar-window', rate: '240/month' }, { rate: '90/30d' }],
  ],
  [[{ algorithm: 'sliding-window', rate: '240/30d' }], [FIRST_HIT]],
] as const)(
  'under `overshoot`, usage under the tier %j shows in the first answer by %j',
  async (free, pro) => {
    const steps: Sequence['steps'] = [
      { action: 'check', node: 0, cost: 3 },
      { action: 'tier', tier: 'pro' },
      { action: 'check', node: 1, cost: 4 },
    ]
    const tiered = { tier: '{descriptor.plan}', tiers_count: 'together' } as const
    const file = { properties: { overshoot: 12, ...tiered }, limits: { free, pro }, other: limits }
    const { wrong, lines } = await play({ key: 'key-341', file, steps }, 594_446_070)
    expect(wrong).toEqual([])
    expect(lines.at(-1)).toContain('83 left')
  },
)

test('a former fallback takes over a debt that has arisen under other limits', async () => {
  const free = [{ algorithm: 'sliding-window', rate: '120/30d' }, { rate: '30/s' }] as const
  const steps: Sequence['steps'] = [
    { action: 'budget', node: 1, cost: 64 },
    { action: 'check', node: 1, cost: 2, cut: 1 },
    { action: 'override', limits },
    { action: 'budget', node: 1, cost: 38 },
    { action: 'check', node: 1, cost: 60, cut: 1 },
  ]
  const file = { properties: {}, limits: { free, pro: limits }, other: limits }
  const { wrong, lines } = await play({ key: 'key-747', file, steps }, 530_349_323)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('over_limit by local')
})

test('a refund after a split pays only its own tokens of a debt from other limits', async () => {
  const tried = [{ rate: '120/30d' }]
  const steps: Sequence['steps'] = [
    { action: 'rollout', node: 0, limits: tried },
    { action: 'file', limits: tried },
    { action: 'penalty', node: 2, cost: 292 },
    { action: 'file', limits },
    { action: 'refund', node: 1, cost: 6 },
    { action: 'check', node: 2, cost: 20, cut: 2 },
    { action: 'refund', node: 0, cost: 12 },
  ]
  const free = [{ rate: '240/30d' }]
  const file = { properties: {}, limits: { free, pro: limits }, other: limits }
  expect((await play({ key: 'key-705', file, steps }, 530_349_372)).wrong).toEqual([])
})

test('under `overshoot`, usage under an override shows in the first answer by a tier', async () => {
  const steps: Sequence['steps'] = [
    { action: 'check', node: 1, cost: 12 },
    { action: 'override', limits: [FIRST_HIT] },
    { action: 'check', node: 0, cost: 3 },
    { action: 'override' },
    { action: 'check', node: 2, cost: 3 },
    { action: 'check', node: 2, cost: 1 },
  ]
  const free = [{ ...FIRST_HIT, rate: '120/30d' }]
  const properties = { overshoot: 12, tier: '{descriptor.plan}' }
  const file = { properties, limits: { free, pro: limits }, other: limits }
  const { wrong, lines } = await play({ key: 'key-277', file, steps }, 530_349_385)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('by at_once, 101 left')
})
