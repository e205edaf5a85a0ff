import { expect, test } from 'vitest'
import { play } from './ledger/play.ts'

test('a quota under two rules gets only what the lowered one has left', async () => {
  const limits = [{ rate: '240/30d' }]
  const file = {
    properties: { adapt: { down_to: '50%', when: { errors: '5%' } } },
    limits: { free: limits, pro: limits },
    other: [{ rate: '60/30d' }],
  } as const
  const steps = [
    { action: 'lower', node: 0 },
    { action: 'check', node: 1, cost: 83 },
    { action: 'quota', node: 2, cost: 5, isJoint: true },
  ] as const
  const { wrong, lines } = await play({ key: 'a', file, steps }, 1)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('burst 37')
})

test('the first check after a block of its rule finds the limit of a tier lowered', async () => {
  const adapt = { down_to: '50%', when: { errors: '5%' } }
  const file = {
    properties: { adapt, tier: '{descriptor.plan}' },
    limits: {
      free: [{ rate: '120/30d' }],
      pro: [{ rate: '240/30d' }, { algorithm: 'calendar-window', rate: '60/month' }],
    },
    other: [{ rate: '120/30d' }],
  } as const
  const steps = [
    { action: 'check', node: 2, cost: 4 },
    { action: 'lower', node: 0 },
    { action: 'series', node: 2, cost: 1, times: 8, gapMs: 5, isSpread: false },
    { action: 'suspend', what: 'rule', as: 'blocked' },
    { action: 'check', node: 2, cost: 1 },
  ] as const
  const { wrong, lines } = await play({ key: 'key-316', file, steps }, 264_651_054)
  expect(wrong).toEqual([])
  expect(lines.at(-1)).toContain('47 left')
})
