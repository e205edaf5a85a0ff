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
