import { expect, test } from 'vitest'
import {
  drawKey,
  groupsFor,
  keysAboveLimit,
  TYPICAL_LIMIT,
} from '../../../bench/load/typical-workload.ts'
import { rulesYaml } from '../../../bench/load/workload.ts'

/** Plays exact token buckets. Those of the keys above the limit begin empty. */
function refusedShare(perSecond: number, checks: number): number {
  const groups = groupsFor(perSecond)
  const tokenSeconds = 1 / TYPICAL_LIMIT.perSecond
  const burstSeconds = TYPICAL_LIMIT.burst * tokenSeconds
  const fullAt = new Map(keysAboveLimit(groups).map((key) => [key, burstSeconds]))
  let refused = 0
  for (let number = 0; number < checks; number++) {
    const [key, now] = [drawKey(groups), number / perSecond]
    const after = Math.max(now, fullAt.get(key) ?? 0) + tokenSeconds
    if (after > now + burstSeconds) refused += 1
    else fullAt.set(key, after)
  }
  return refused / checks
}

test.each([1_000, 40_000])('a tenth of %i checks/s is refused', (perSecond) => {
  const share = refusedShare(perSecond, 100_000)
  expect(share).toBeGreaterThan(0.09)
  expect(share).toBeLessThan(0.13)
})

test('the rule has a rate per minute and a monthly quota', () => {
  expect(rulesYaml(TYPICAL_LIMIT)).toContain(
    'limits: [{ rate: 100/m, burst: 100 }, { rate: 100000/month }]',
  )
})
