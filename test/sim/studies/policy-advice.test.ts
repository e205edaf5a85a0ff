import { expect, test } from 'vitest'
import { adviceByAim, policyAdvice } from '../../../sim/studies/partition/policy-advice.ts'

test.each([
  [0, 'fair'],
  [5, 'open'],
])('if fair refuses %d honest requests, the advice for APIs is %s', (honestRefused, policy) => {
  const [logins, apis] = adviceByAim([
    { policy: 'share', aboveLimit: 10, refusedWrongly: 0, honestRefused: 0 },
    { policy: 'open', aboveLimit: 200, refusedWrongly: 0, honestRefused: 0 },
    { policy: 'fair', aboveLimit: 0, refusedWrongly: honestRefused, honestRefused },
  ])
  expect(logins?.text).toContain('choose share')
  expect(apis?.text).toContain(`choose ${policy}`)
})

test('the advice ignores small differences, and keeps a present policy that is as good', () => {
  const costs = [
    { policy: 'majority', aboveLimit: 1_700, refusedWrongly: 2_700, honestRefused: 2_700 },
    { policy: 'share', aboveLimit: 73, refusedWrongly: 2_700, honestRefused: 2_700 },
    { policy: 'closed', aboveLimit: 69, refusedWrongly: 6_300, honestRefused: 6_300 },
    { policy: 'open', aboveLimit: 5_900, refusedWrongly: 0, honestRefused: 0 },
  ] as const
  const [strict, kind, balanced] = policyAdvice(costs, 'majority', 'the rule')
  expect(strict?.text).toContain('choose share')
  expect(kind?.text).toContain('choose open')
  expect(balanced?.code).toBe('on_partition: share')
  const equal = costs.map(({ policy }) => ({
    policy,
    aboveLimit: 0,
    refusedWrongly: 0,
    honestRefused: 0,
  }))
  expect(policyAdvice(equal, 'closed', 'the rule').at(-1)?.code).toBe('on_partition: closed')
})

test('only a policy that holds the limit is advised for that aim, also if the demand is low', () => {
  const costs = [
    { policy: 'majority', aboveLimit: 0, refusedWrongly: 15, honestRefused: 15 },
    { policy: 'share', aboveLimit: 0, refusedWrongly: 18, honestRefused: 18 },
    { policy: 'closed', aboveLimit: 0, refusedWrongly: 60, honestRefused: 60 },
    { policy: 'open', aboveLimit: 0, refusedWrongly: 0, honestRefused: 0 },
  ] as const
  expect(policyAdvice(costs, 'majority', 'the rule')[0]?.text).toContain('choose share')
})
