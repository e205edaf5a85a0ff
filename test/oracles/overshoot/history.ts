import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'

/** An answer as its client sees it. The decision was made between the two times, in whole milliseconds. */
export interface SeenCheck {
  readonly fromMs: number
  readonly untilMs: number
  readonly cost: number
}

/** The most tokens that the admissions have certainly had above the limit, in any span of time. */
export function largestExcess(limit: LimitPolicy, admitted: readonly SeenCheck[]): number {
  const byEnd = [...admitted].sort((a, b) => a.untilMs - b.untilMs)
  let excess = 0
  for (const startMs of new Set(admitted.map(({ fromMs }) => fromMs))) {
    let tokens = 0
    for (const { fromMs, untilMs, cost } of byEnd) {
      if (fromMs < startMs) continue
      tokens += cost
      excess = Math.max(excess, tokens - allowedTokens(limit, startMs, untilMs))
    }
  }
  return excess
}

/**
 * Whether the limit may have lacked room for the refused check. It has if some span of time that ends
 * with the refusal may contain too many admissions.
 */
export function mayLackRoom(
  limit: LimitPolicy,
  admitted: readonly SeenCheck[],
  refused: SeenCheck,
): boolean {
  const earlier = admitted.filter(({ fromMs }) => fromMs <= refused.untilMs)
  let tokens = refused.cost
  return earlier
    .sort((a, b) => b.untilMs - a.untilMs)
    .some(({ untilMs, cost }) => {
      tokens += cost
      return tokens > allowedTokens(limit, Math.min(untilMs, refused.fromMs), refused.fromMs)
    })
}

/** Infinite if no single window contains the span. Windows that open on their first use outlast a run. */
function allowedTokens(limit: LimitPolicy, startMs: number, endMs: number): number {
  const { rate, burst, algorithm } = limit
  if (algorithm === undefined) return burst + ((endMs - startMs) * rate.count) / rate.periodMs
  const isInOneWindow =
    algorithm.type === 'fixed-window' && algorithm.opens === 'aligned'
      ? Math.floor(startMs / rate.periodMs) === Math.floor(endMs / rate.periodMs)
      : endMs - startMs < rate.periodMs
  return isInOneWindow ? burst : Number.POSITIVE_INFINITY
}
