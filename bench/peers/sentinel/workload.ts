/** The customers and their limits: the same for every limiter. */

export const MACHINES = [0, 1, 2] as const

/** The default of `weir/client`. A later answer counts as failed. */
export const DEADLINE_MS = 500

export type Rule = 'rate' | 'quota'

/** Token buckets whose burst is their count. The quota refills no token during a run. */
export const LIMITS = {
  rate: { count: 10, periodMs: 1_000, text: '10/s' },
  quota: { count: 100, periodMs: 86_400_000, text: '100/d' },
} as const satisfies Record<Rule, unknown>

/** An honest customer uses this share of its limit. */
export const HONEST_SHARE = 0.8

export interface Customer {
  readonly rule: Rule
  readonly key: string
  /** It stays below its limit, so each refusal is wrong. */
  readonly isHonest: boolean
  readonly perSecond: number
  /** Its checks go to the applications on these machines in turn. */
  readonly machines: readonly number[]
  /** Under Weir, its checks go to the node on the application's machine, and not to the owner. */
  readonly keepsToOneNode?: boolean
}

export interface Timeline {
  readonly leadInMs: number
  readonly faultMs: number
  /** How long the load continues after a split has healed. */
  readonly healedMs: number
}

/** For each machine, keys that its node of Weir owns. */
export type KeysByOwner = readonly (readonly string[])[]

type Demand = Omit<Customer, 'rule' | 'key'>

/** Each application alone gets enough checks of a greedy customer to use its whole limit. */
export function rateCustomers(keys: KeysByOwner, copies: number): Customer[] {
  const { count } = LIMITS.rate
  const demands = [greedy(count * MACHINES.length), ...honest(count * HONEST_SHARE)]
  return customersOf('rate', keys, Array.from({ length: copies }, () => demands).flat())
}

/**
 * One greedy customer reaches its quota in the middle of the fault. The other one reaches it after
 * a split has healed, which shows whether the counts of both sides have survived.
 */
export function quotaCustomers(keys: KeysByOwner, timeline: Timeline): Customer[] {
  const { leadInMs, faultMs, healedMs } = timeline
  const usingAllIn = (ms: number) => (1_000 * LIMITS.quota.count) / ms
  return customersOf('quota', keys, [
    greedy(usingAllIn(leadInMs + faultMs / 2)),
    greedy(usingAllIn(leadInMs + faultMs + healedMs / 3)),
    ...honest(usingAllIn(leadInMs + faultMs + healedMs) * HONEST_SHARE),
  ])
}

/** For each honest customer of `others`, another one with the same demand and owner who keeps to one node. */
export function stickyCustomers(
  keys: Readonly<Record<Rule, KeysByOwner>>,
  others: readonly Customer[],
): Customer[] {
  const taken = new Set(others.map(({ rule, key }) => `${rule} ${key}`))
  return others
    .filter(({ isHonest }) => isHonest)
    .map((customer) => {
      const { rule } = customer
      const owned = keys[rule].find((some) => some.includes(customer.key))
      const key = owned?.find((one) => !taken.has(`${rule} ${one}`))
      if (key === undefined) throw new Error(`a node owns too few keys of ${rule}`)
      taken.add(`${rule} ${key}`)
      return { ...customer, key, keepsToOneNode: true }
    })
}

function greedy(perSecond: number): Demand {
  return { isHonest: false, perSecond, machines: MACHINES }
}

/** Each stays with one application. That is the hard case for a limit that is divided in a split. */
function honest(perSecond: number): Demand[] {
  return MACHINES.map((machine) => ({ isHonest: true, perSecond, machines: [machine] }))
}

/** Each demand occurs once for each owner, so that chance does not decide whom a fault hits. */
function customersOf(rule: Rule, keys: KeysByOwner, demands: readonly Demand[]): Customer[] {
  return keys.flatMap((owned) => {
    if (owned.length < demands.length) throw new Error(`a node owns too few keys of ${rule}`)
    return demands.map((demand, at) => ({ rule, key: owned[at] as string, ...demand }))
  })
}

export interface PlannedCheck {
  /** An index into the customers. */
  readonly customer: number
  readonly atMs: number
}

/** The checks of the application on one machine, in the order of time. */
export function scheduleOf(
  customers: readonly Customer[],
  machine: number,
  durationMs: number,
): PlannedCheck[] {
  const checks: PlannedCheck[] = []
  for (const [customer, { perSecond, machines }] of customers.entries()) {
    // Customers begin at different times, so that their checks do not arrive together.
    const offset = (customer + 0.5) / customers.length
    for (let number = 0; ; number++) {
      const atMs = (1_000 * (number + offset)) / perSecond
      if (atMs >= durationMs) break
      if (machines[number % machines.length] === machine) checks.push({ customer, atMs })
    }
  }
  return checks.sort((a, b) => a.atMs - b.atMs)
}
