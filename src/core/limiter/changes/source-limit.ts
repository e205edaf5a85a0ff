import { readableBy } from '../adjustments/permits.ts'
import { hasBillingDay } from '../algorithms/billing-window.ts'
import { isHistory } from '../algorithms/history.ts'
import type { Limit } from '../limit.ts'

/**
 * A table counts each admission once for each of its limits. So a limit that reads another table (the
 * reader) must take the counts of only one limit there: its source.
 */

/**
 * Refunds cancel the newest tokens of a bucket, but the oldest of a window. So a source of the other
 * kind is better only if its slices are this many times shorter.
 */
const OTHER_KIND_FACTOR = 8

/**
 * The index of the best source among `limits`, or -1 if the reader can use none. In this order, the source
 *
 * 1. remembers use as long as the reader needs it, or else as long as possible;
 * 2. has the shortest slices, which give the most exact times;
 * 3. is a bucket with the reader's rate, because the reader continues the debt of that bucket.
 */
export function sourceIndex(reader: Limit, limits: readonly Limit[]): number {
  const inexactness = (limit: Limit) => {
    return sliceLengthMs(limit) * (isWindow(limit) === isWindow(reader) ? 1 : OTHER_KIND_FACTOR)
  }
  const hasSameRate = ({ drainPerMs, tokenUnits }: Limit) =>
    drainPerMs > 0 && drainPerMs === reader.drainPerMs && tokenUnits === reader.tokenUnits
  const [best] = readableBy(reader, limits).toSorted((a, b) => {
    const oneForgets = Math.min(rememberedMs(a), rememberedMs(b)) < neededMs(reader)
    const byTime = oneForgets ? rememberedMs(b) - rememberedMs(a) : inexactness(a) - inexactness(b)
    return byTime || Number(hasSameRate(b)) - Number(hasSameRate(a))
  })
  return limits.indexOf(best as Limit)
}

/** Like `sourceIndex`, among the limits that `isCandidate` selects. Undefined if there are none. */
export function sourceIndexAmong(
  reader: Limit,
  limits: readonly Limit[],
  isCandidate: (limit: Limit) => boolean,
): number | undefined {
  const candidates = limits.filter(isCandidate)
  if (candidates.length === 0) return undefined
  return limits.indexOf(candidates[sourceIndex(reader, candidates)] as Limit)
}

/** Whether the limit is a token bucket or a leaky bucket. Only these count debts. */
export function isBucket(limit: Limit): boolean {
  return !isWindow(limit) && !isHistory(limit)
}

/** Whether tokens of this limit are free at the end of a window. */
export function isWindow({ policy }: Limit): boolean {
  return policy.algorithm?.type.endsWith('bucket') === false
}

/** How long an admission affects a limit: its refill time or its window. */
export function neededMs(limit: Limit): number {
  return limit.drainPerMs > 0 ? limit.capacityUnits / limit.drainPerMs : periodMs(limit)
}

/** How long the counts of a limit are kept at least: the newest slice has just begun. */
export function rememberedMs(limit: Limit): number {
  if (hasBillingDay(limit)) return 2 * periodMs(limit)
  return (limit.slices - 1) * sliceLengthMs(limit)
}

export function sliceLengthMs(limit: Limit): number {
  return limit.calendar === undefined ? limit.sliceMs : periodMs(limit)
}

function periodMs({ policy }: Limit): number {
  return policy.rate.periodMs
}
