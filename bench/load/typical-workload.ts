import { KEYS, keyText, type Limit } from './workload.ts'

// The traffic of an API: few customers send much, and a tenth of all checks is refused.
// Customers come in groups that are alike. More load means more groups, so the share stays the same.

/** No customer reaches the monthly quota, but each check counts for it. */
export const TYPICAL_LIMIT: Limit = { perSecond: 100 / 60, burst: 100, perMonth: 100_000 }

/** What the `KEYS` customers of one group send together. */
export const GROUP_PER_SECOND = 1_000

/** Zipf's law: the customer of rank k sends in proportion to 1 / k^exponent. */
const ZIPF_EXPONENT = 0.74

const weights = Array.from({ length: KEYS }, (_, rank) => (rank + 1) ** -ZIPF_EXPONENT)
let weightsTotal = 0
const cumulativeWeights = Float64Array.from(weights, (weight) => {
  weightsTotal += weight
  return weightsTotal
})

/** The number of groups that send about so many checks per second. */
export function groupsFor(perSecond: number): number {
  return Math.max(1, Math.round(perSecond / GROUP_PER_SECOND))
}

/** @param random Returns numbers from 0 to below 1. */
export function drawKey(groups: number, random: () => number = Math.random): string {
  const drawn = random() * weightsTotal
  let [low, high] = [0, KEYS - 1]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((cumulativeWeights[middle] as number) > drawn) high = middle
    else low = middle + 1
  }
  return keyText(Math.floor(random() * groups) * KEYS + low)
}

/** The customers that send more than their limit. In lasting traffic, their buckets are empty. */
export function keysAboveLimit(groups: number): string[] {
  const count = weights.findIndex(
    (weight) => (GROUP_PER_SECOND * weight) / weightsTotal < TYPICAL_LIMIT.perSecond,
  )
  return Array.from({ length: groups * count }, (_, at) =>
    keyText(Math.floor(at / count) * KEYS + (at % count)),
  )
}
