import type { LimitPolicy } from '../../core/limiter/policy.ts'

/**
 * Which counters a refund, penalty or settlement changes, if its rule has limits per region beside
 * `everywhere`. Beside other limits, only permits return, and a penalty takes none. Each counter applies
 * this to its own limits, but it does not know those of the other one. Limits per region are never
 * permits here.
 */
export function correctedCounters(
  everywhere: readonly LimitPolicy[],
  returnsTokens: boolean,
): readonly [everywhere: boolean, inRegion: boolean] {
  const permits = everywhere.filter(({ algorithm }) => algorithm?.type === 'concurrency').length
  if (permits === 0) return [true, true]
  return returnsTokens ? [true, false] : [permits < everywhere.length, true]
}
