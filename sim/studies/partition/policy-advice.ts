import type { OnPartition } from '../../../src/core/limiter/policy.ts'
import type { Finding } from '../../charts/report.ts'

/** In the order of the reports. */
export const COMPARED_POLICIES: readonly OnPartition[] = ['fair', 'share', 'closed', 'open']

const FOR_APIS =
  'If customers within their limit must not be refused, as in an API, choose fair. At worst, a key then gets its whole limit on each side.'
const FOR_LOGINS = "If the limit must hold, as for logins or a provider's quota, choose share."

/** The advice of the manual. It follows from what a rule protects, and not from one simulated demand. */
export const ADVICE_BY_AIM: readonly Finding[] = [{ text: FOR_APIS }, { text: FOR_LOGINS }]

/** The same for a rule with the policy `present`. `place` names the rule, and is absent for an example. */
export function policyAdvice(present: OnPartition, place?: string): Finding[] {
  if (place === undefined) {
    const text = 'This result is for an example; --rules FILE simulates your own rule.'
    return [{ text }, ...ADVICE_BY_AIM]
  }
  if (present === 'fair') {
    const text =
      'Keep fair: it is the policy for APIs, where customers within their limit must not be refused. Only a limit that must hold, as for logins, needs share.'
    return [{ text }]
  }
  if (present === 'share') {
    const text =
      "Keep share: it is the policy for limits that must hold, as for logins or a provider's quota. Only an API, where customers within their limit must not be refused, needs fair."
    return [{ text }]
  }
  return [
    { text: `${FOR_APIS} Put this line into ${place}:`, code: 'on_partition: fair' },
    { text: `${FOR_LOGINS} Its line is:`, code: 'on_partition: share' },
  ]
}
