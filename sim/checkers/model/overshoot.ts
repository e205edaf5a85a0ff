import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { KeyMeters } from './key-meters.ts'
import type { Meter } from './meter.ts'

/** Tokens that were taken or refunded at a time. */
export interface TimedCost {
  readonly atMs: number
  readonly cost: number
  /** Default: a check. Penalties do not count as admissions, and refunds lower the meter. */
  readonly action?: Admission['action']
  readonly isUndo?: Admission['isUndo']
  /** For a claim: the key's own limits from now on. Default: those of the rule. */
  readonly limits?: readonly LimitPolicy[] | undefined
  readonly ruleLimits?: Admission['ruleLimits']
  readonly delayMs?: Admission['delayMs']
}

/**
 * The overshoot of a set of admissions, in tokens: how far the ideal meter of all of them rises
 * above B.
 *
 *     O = max(0, sup X - B)
 *
 * A check with a slot counts by the level at its slot.
 * Then every window of length T contains at most B + R·T + O admissions that were not refunded.
 */
export function overshootOf(entries: readonly TimedCost[], policy: LimitPolicy): number {
  return overshootsOf(entries, { name: '', limits: [policy] })[0] as number
}

/** The same for all limits of a rule. The key may have had other limits for a while. */
export function overshootsOf(
  entries: readonly TimedCost[],
  rule: { readonly name: string; readonly limits: readonly LimitPolicy[] },
): readonly number[] {
  const inOrder = [...entries].sort((a, b) => a.atMs - b.atMs)
  const key = new KeyMeters(rule)
  const overshoots = rule.limits.map(() => 0)
  for (const entry of inOrder) {
    const { atMs, cost, action = 'check', isUndo } = entry
    if (action === 'claim' && !key.hasLimitsOf(entry)) key.change(entry, Math.floor(atMs))
    if (action === 'reset') key.reset()
    if (cost === 0) continue
    if (action !== 'check') {
      const refund = isUndo ? 'undo' : 'refund'
      key.use(action === 'refund' ? refund : 'penalty', atMs, cost)
      continue
    }
    key.use('admitted', atMs, cost)
    for (const [index, { burst }] of key.policies.entries()) {
      const excess = (key.meters[index] as Meter).admittedAt(atMs + key.slotMs(entry)) - burst
      overshoots[index] = Math.max(overshoots[index] ?? 0, excess)
    }
  }
  return overshoots
}
