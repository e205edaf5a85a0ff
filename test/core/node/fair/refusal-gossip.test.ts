import { expect, test } from 'vitest'
import { RefusalGossip } from '../../../../src/core/node/fair/refusal-gossip.ts'

const DAY_MS = 86_400_000

test('a refusal is gossiped once, and does not outlast a reset by long', () => {
  const refusals = new RefusalGossip()
  refusals.add(7, 1, DAY_MS)
  expect(refusals.take(0)).toEqual([{ id: 7, limitsId: 1, forMs: 30_000 }])
  expect(refusals.take(0)).toBeUndefined()
})
