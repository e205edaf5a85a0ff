import type { OnPartition } from '../../../src/core/limiter/policy.ts'
import type { Finding } from '../../charts/report.ts'

/** In the order of the reports. */
export const COMPARED_POLICIES: readonly OnPartition[] = [
  'majority',
  'share',
  'closed',
  'open',
  'fair',
]

/** What a policy costs in a split, in requests. */
export interface PolicyCosts {
  readonly policy: OnPartition
  readonly aboveLimit: number
  readonly refusedWrongly: number
  /** The wrong refusals of customers within their limit. */
  readonly honestRefused: number
}

/** Costs are equal if they differ by less than this share of the highest one, or by less than one request. */
const EQUAL_WITHIN = 0.02
/** The others exceed the limit for as long as a split lasts, even if the simulated demand does not show it. */
const HOLDING_POLICIES: readonly OnPartition[] = ['share', 'closed']
/** The others can refuse a customer within the limit, even if the simulated split is too short to show it. */
const SPARING_POLICIES: readonly OnPartition[] = ['fair', 'open']

/** The policy for logins, and that for APIs. `costs` has at least one holding and one sparing policy. */
export function adviceByAim(costs: readonly PolicyCosts[]): Finding[] {
  const holding = costs.filter(({ policy }) => HOLDING_POLICIES.includes(policy))
  const sparing = costs.filter(({ policy }) => SPARING_POLICIES.includes(policy))
  const strictest = choose(lowest(holding, errors), 'share')
  const kindest = choose(
    lowest(sparing, ({ honestRefused }) => honestRefused),
    'fair',
  )
  return [
    { text: `If the limit must hold, as for logins or a provider's quota, choose ${strictest}.` },
    {
      text: `If customers within their limit must not be refused, as in an API, choose ${kindest}. At worst, a key then gets its whole limit on each side.`,
    },
  ]
}

/**
 * Says which policy suits which aim, with the line for the rules file. `present` is the policy of the
 * rule, which stays if no other one is better. `place` names the rule, and is absent if the user has given none.
 */
export function policyAdvice(
  costs: readonly PolicyCosts[],
  present: OnPartition,
  place?: string,
): Finding[] {
  if (costs.length < 2) return []
  const balanced = choose(lowest(costs, errors), present)
  const change = changeText(present, balanced, place)
  return [
    ...adviceByAim(costs),
    {
      text: `If both errors are equally bad, choose ${balanced}: with this demand, no other policy makes clearly fewer errors. ${change}`,
      code: `on_partition: ${balanced}`,
    },
  ]
}

function changeText(present: OnPartition, advised: OnPartition, place?: string): string {
  if (place === undefined)
    return 'This result is for an example; --rules FILE simulates your own rule. A rule chooses the policy with this line:'
  return advised === present
    ? `This is the present policy of ${place}:`
    : `To change from ${present}, put this line into ${place}:`
}

function errors({ aboveLimit, refusedWrongly }: PolicyCosts): number {
  return aboveLimit + refusedWrongly
}

function choose(costs: readonly PolicyCosts[], preferred: OnPartition): OnPartition {
  return (costs.find(({ policy }) => policy === preferred) ?? (costs[0] as PolicyCosts)).policy
}

function lowest(
  costs: readonly PolicyCosts[],
  costOf: (costs: PolicyCosts) => number,
): PolicyCosts[] {
  const least = Math.min(...costs.map(costOf))
  const tolerance = Math.max(1, EQUAL_WITHIN * Math.max(...costs.map(costOf)))
  return costs.filter((one) => costOf(one) - least < tolerance)
}
