import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import type { CheckRecord } from './check-record.ts'

export type AdmissionRecord = Pick<CheckRecord, 'sentMs' | 'doneMs' | 'cost'>

/**
 * Tokens that were surely admitted above the limit, whenever within [sent, done] each check was
 * decided:
 *
 *     max over a, b of  Σ { cost : a ≤ sent, done ≤ b } - R·(b - a) - B,  at least 0
 *
 * An admission whose question was sent no sooner than `a` and whose answer came no later than `b`
 * was made in between, and a limiter without overshoot makes no more than B + R·(b - a) of them.
 */
export function minimumOvershoot(
  admissions: readonly AdmissionRecord[],
  { rate, burst }: LimitPolicy,
): number {
  const perMs = rate.count / rate.periodMs
  const byEnd = [...admissions].sort((a, b) => a.doneMs - b.doneMs)
  let most = 0
  for (const { sentMs: fromMs } of admissions) {
    let tokens = 0
    for (const { sentMs, doneMs, cost } of byEnd) {
      if (sentMs < fromMs) continue
      tokens += cost
      most = Math.max(most, tokens - perMs * (doneMs - fromMs) - burst)
    }
  }
  return most
}
