import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { type DescriptorUnit, periodMsOf } from './descriptor-tree.ts'

/** Equal limits are the same object, so that the limiter finds them without a comparison. */
const windows = new Map<string, readonly LimitPolicy[]>()
const WINDOWS_MAX = 10_000

/** A window with the same borders as in envoyproxy/ratelimit. */
export function windowOf(
  requestsPerUnit: number,
  unit: DescriptorUnit,
  unitMultiplier = 1,
): readonly LimitPolicy[] {
  const id = `${requestsPerUnit}/${unitMultiplier}${unit}`
  const known = windows.get(id)
  if (known !== undefined) return known
  if (windows.size >= WINDOWS_MAX) windows.clear()
  const rate = { count: requestsPerUnit, periodMs: periodMsOf({ unit, unitMultiplier }) }
  const limits = [{ rate, burst: requestsPerUnit, algorithm: ALIGNED_WINDOW }]
  windows.set(id, limits)
  return limits
}

const ALIGNED_WINDOW = { type: 'fixed-window', opens: 'aligned' } as const

/** Counts descriptors with a limit in the call that no other rule counts. */
export const REQUEST_LIMITS_RULE = 'request-limits'
