import { expect, test } from 'vitest'
import { hasherOf, isCanary } from '../../../src/control/rollouts/trial/rollout.ts'
import { RefusalCap } from '../../../src/control/rollouts/trial/trial.ts'
import { PROBLEMS_MIN } from '../../../src/control/rollouts/trial/verdict.ts'

const HASHER = hasherOf({ seed: '0123456789abcdef' })

test.each([1, 3, 7])(
  'a single key never has enough refusals for a verdict on %i nodes',
  (nodes) => {
    let counted = 0
    for (let node = 0; node < nodes; node++) {
      const cap = new RefusalCap(HASHER, () => nodes)
      for (let check = 0; check < 1_000; check++) if (cap.add('greedy')) counted++
      expect(cap.add('other')).toBe(true)
    }
    expect(counted).toBeGreaterThan(0.5 * PROBLEMS_MIN)
    expect(counted).toBeLessThan(PROBLEMS_MIN)
  },
)

test('all releases select the same keys', () => {
  const keys = Array.from({ length: 60 }, (_, index) => `user-${index}`)
  expect(keys.filter((key) => isCanary(key, HASHER, 0.1))).toMatchInlineSnapshot(`
    [
      "user-0",
      "user-5",
      "user-19",
      "user-21",
      "user-56",
    ]
  `)
})
