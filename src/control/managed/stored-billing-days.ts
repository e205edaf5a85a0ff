// Releases up to 0.8.0 have stored billing days such as 202601170930, and read them as milliseconds
// since 1970. Quotas renew at that time, so the entry keeps it, in a form that is valid today.

import { isMisread } from '../../rules/values/billing-day.ts'

/** The stored text of each rewritten day. Copies of an entry have it, too, and its JSON does not. */
const STORED_DAYS = Symbol('stored billing days')

interface Entry {
  readonly billing_day?: unknown
  readonly afterwards?: readonly Entry[]
  readonly [STORED_DAYS]?: ReadonlyMap<unknown, string>
}

/** Rewrites such days in an entry that was stored, or that a peer has sent. */
export function withValidBillingDays(entry: Entry): object {
  if (!hasMisreadDay(entry) && !entry.afterwards?.some(hasMisreadDay)) return entry
  const storedDays = new Map<unknown, string>()
  const rewrite = (limits: Entry): Entry => {
    if (!hasMisreadDay(limits)) return limits
    const time = new Date(Number(limits.billing_day)).toISOString()
    storedDays.set(time, limits.billing_day)
    return { ...limits, billing_day: time }
  }
  const afterwards = entry.afterwards && { afterwards: entry.afterwards.map(rewrite) }
  return { ...rewrite(entry), ...afterwards, [STORED_DAYS]: storedDays }
}

function hasMisreadDay(limits: Entry): limits is Entry & { readonly billing_day: string } {
  return typeof limits?.billing_day === 'string' && isMisread(limits.billing_day)
}

/** The JSON of an entry with its days as they are stored. Nodes compare a hash of it. */
export function storedJson(entry: object): string {
  const storedDays = (entry as Entry)[STORED_DAYS]
  if (storedDays === undefined) return JSON.stringify(entry)
  return JSON.stringify(entry, (name, value) => {
    return name === 'billing_day' ? (storedDays.get(value) ?? value) : value
  })
}
