import type { LimitPolicy, Rule } from '../policy.ts'

/** The tokens of a key that nodes may admit before its owner knows. Each number may be infinite. */
export interface OvershootLimits {
  readonly perNode: number
  readonly total: number
}

interface Bounded {
  readonly rule: Pick<Rule, 'overshoot'>
  /** The smallest burst. */
  readonly costMax: number
  readonly overshootLimits: OvershootLimits
}

export const NO_OVERSHOOT: OvershootLimits = { perNode: 0, total: 0 }

/** The largest overshoot that customers cannot notice. */
export const ADVISED_OVERSHOOT = { percent: 25 } as const

/** A written number is at most the smallest burst. A window keeps no debt, so its count limits any total. */
export function overshootLimitsOf({
  overshoot,
  limits,
}: Pick<Rule, 'overshoot' | 'limits'>): OvershootLimits {
  if (overshoot === undefined) return NO_OVERSHOOT
  const burst = smallestBurst(limits)
  const tokens = Math.min(burst, Math.floor(writtenTokens(overshoot, burst)))
  return 'tokens' in overshoot && overshoot.isPerNode
    ? { perNode: tokens, total: smallestBurst(limits.filter(isWindow)) }
    : { perNode: Number.POSITIVE_INFINITY, total: tokens }
}

/** The bound with this many nodes beside the owner. */
export function overshootAmong({ perNode, total }: OvershootLimits, others: number): number {
  return Math.min(total, perNode * Math.max(1, others))
}

/** Whether customers can notice the bound: the owner then cannot take over before the last answers. */
export function isAboveQuarter(bound: number, smallestBurst: number): boolean {
  return bound > smallestBurst / 4
}

/**
 * The owner decides a key that has fewer tokens left: three times its bound. It is 0 if the bound is above
 * a quarter of the burst, because other nodes would hardly ever answer then.
 */
export function takeOverTokens(
  { rule, costMax, overshootLimits }: Bounded,
  others: number,
): number {
  const bound = overshootAmong(overshootLimits, others)
  if (rule.overshoot === undefined || bound === 0 || isAboveQuarter(bound, costMax)) return 0
  // A percentage is not rounded here, so `25%` means a quarter of any burst.
  return 3 * Math.min(costMax / 4, Math.max(bound, writtenTokens(rule.overshoot, costMax)))
}

function writtenTokens(overshoot: NonNullable<Rule['overshoot']>, burst: number): number {
  return 'tokens' in overshoot ? overshoot.tokens : (burst * overshoot.percent) / 100
}

export function smallestBurst(limits: readonly LimitPolicy[]): number {
  return Math.min(...limits.map(({ burst }) => burst))
}

export function isWindow({ algorithm }: LimitPolicy): boolean {
  return algorithm !== undefined && algorithm.type !== 'token-bucket'
}
