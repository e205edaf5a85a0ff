import type { LimitPolicy, Rule } from '../policy.ts'

/** The tokens of a key that nodes may admit before its owner knows. Each number may be infinite. */
export interface OvershootLimits {
  readonly perNode: number
  readonly total: number
}

export const NO_OVERSHOOT: OvershootLimits = { perNode: 0, total: 0 }

/** A written number is at most the smallest burst. A window keeps no debt, so its count limits any total. */
export function overshootLimitsOf({
  overshoot,
  limits,
}: Pick<Rule, 'overshoot' | 'limits'>): OvershootLimits {
  if (overshoot === undefined) return NO_OVERSHOOT
  const burst = smallestBurst(limits)
  const written = 'tokens' in overshoot ? overshoot.tokens : (burst * overshoot.percent) / 100
  const tokens = Math.min(burst, Math.floor(written))
  return 'tokens' in overshoot && overshoot.isPerNode
    ? { perNode: tokens, total: smallestBurst(limits.filter(isWindow)) }
    : { perNode: Number.POSITIVE_INFINITY, total: tokens }
}

/** The bound with this many nodes beside the owner. */
export function overshootAmong({ perNode, total }: OvershootLimits, others: number): number {
  return Math.min(total, perNode * Math.max(1, others))
}

export function smallestBurst(limits: readonly LimitPolicy[]): number {
  return Math.min(...limits.map(({ burst }) => burst))
}

function isWindow({ algorithm }: LimitPolicy): boolean {
  return algorithm !== undefined && algorithm.type !== 'token-bucket'
}
