import { expect, test } from 'vitest'
import { policyAdvice } from '../../../sim/studies/partition/policy-advice.ts'

test.each(['fair', 'share'] as const)('a rule with %s keeps it, and gets no line', (policy) => {
  expect(policyAdvice(policy, 'the rule')).toEqual([
    { text: expect.stringMatching(`^Keep ${policy}`) },
  ])
})

test.each(['open', 'closed'] as const)(
  'a rule with %s gets fair for an API, and share for logins',
  (policy) => {
    expect(policyAdvice(policy, 'the rule')).toEqual([
      { text: expect.stringMatching(/API.*the rule:$/), code: 'on_partition: fair' },
      { text: expect.stringContaining('logins'), code: 'on_partition: share' },
    ])
  },
)
