import { BLOCK_LIMITS_MAX } from '../../../../crdt/counts.ts'
import { historyOf, isHistory } from '../algorithms/history.ts'
import { createLimit, type Limit, SLICES_PER_REFILL } from '../limit.ts'
import type { LimitPolicy } from '../policy.ts'
import { neededMs, rememberedMs, sliceLengthMs } from '../store/use-elsewhere.ts'
import { unknownLimit } from './shared-table.ts'

/** Shared tables have up to twice as long slices: see `createLimit`. */
const SHARED_SLICES_PER_REFILL_MIN = SLICES_PER_REFILL / 2

/**
 * The limits of a key that has others than its rule. If those of the rule remember for longer, the
 * counts of the key also have a history. So they know what was used when they apply again.
 */
export function limitsOfKey(
  policies: readonly LimitPolicy[],
  limitsOfRule: readonly Limit[],
  gossipIntervalMs: number,
): readonly Limit[] {
  const limits = policies.map((policy) => createLimit(policy, gossipIntervalMs, true))
  const longest = longestOf(limitsOfRule)
  if (longest === undefined || !forgetTooSoon(limits, longest)) return limits
  return limitsWithHistories(limits, [longest], gossipIntervalMs)
}

/**
 * Limits for a shared table, with a history for each of `others` whose use they do not know exactly.
 * A message may have no room for all of them. Those that remember longest come first.
 */
export function limitsWithHistories(
  limits: readonly Limit[],
  others: readonly Limit[],
  gossipIntervalMs: number,
): readonly Limit[] {
  const shared = limits.map((limit) => {
    return isHistory(limit) ? limit : createLimit(limit.policy, gossipIntervalMs, true)
  })
  for (const other of others.toSorted((a, b) => neededMs(b) - neededMs(a))) {
    if (shared.length >= BLOCK_LIMITS_MAX) break
    if (knowUseFor(shared, other)) continue
    shared.push(historyOf(unknownLimit(other.policy, gossipIntervalMs)))
  }
  return shared
}

/** Whether any limit remembers use as long as `other` needs it, in short enough slices. */
export function knowUseFor(limits: readonly Limit[], other: Limit): boolean {
  const sliceMsMax = Math.max(sliceLengthMs(other), neededMs(other) / SHARED_SLICES_PER_REFILL_MIN)
  return limits.some((limit) => {
    return rememberedMs(limit) >= neededMs(other) && sliceLengthMs(limit) <= sliceMsMax
  })
}

/** Whether all of these limits forget use that still matters for `other`. */
export function forgetTooSoon(limits: readonly Limit[], other: Limit): boolean {
  return limits.every((limit) => rememberedMs(limit) < neededMs(other))
}

/** The limit for which use matters for the longest time. */
export function longestOf(limits: readonly Limit[]): Limit | undefined {
  return limits.toSorted((a, b) => neededMs(b) - neededMs(a))[0]
}
