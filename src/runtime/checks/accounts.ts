import type { Account } from '../../../crdt/account.ts'
import { quote } from '../../base/documents/diagnostic.ts'
import type { Rejection } from '../../core/limiter/check.ts'
import type { Matched } from '../../rules/book/find-limits.ts'
import { billingDayProblem, parseBillingDay } from '../../rules/values/billing-day.ts'

/** `only`: the check changes nothing. */
export type UsageOption = boolean | 'only' | undefined

/** What the core has to know about a key besides its limits. Undefined for most checks. */
export function accountOf(
  { rule, billingDay: text }: Matched,
  option: UsageOption,
): Account | Rejection | undefined {
  if (!text && !option) return undefined
  const billingDay = text ? parseBillingDay(text) : undefined
  // A rule in shadow mode stops no request.
  if (text && billingDay === undefined && rule.mode !== 'shadow') {
    const detail = `${rule.billingDay?.text} of rule "${rule.name}" is ${quote(text)}, which is not a date: ${billingDayProblem(text)}, or leave it out`
    return { type: 'rejected', code: 'invalid_billing_day', detail }
  }
  return { billingDay, usage: option === 'only' ? option : option ? 'also' : 'no' }
}
