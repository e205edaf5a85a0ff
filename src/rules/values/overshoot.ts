import type { Overshoot } from '../../core/limiter/policy.ts'

/** From 0% to 100%. */
export const OVERSHOOT_PERCENT_PATTERN = '^(100|[0-9]{1,2}(\\.[0-9]{1,3})?) ?%$'

/** For a validated value. Undefined for 0, so that such a rule has the version of one without it. */
export function parseOvershoot(written: number | string = 0): Overshoot | undefined {
  if (typeof written === 'number') return written > 0 ? { tokens: written } : undefined
  const percent = Number.parseFloat(written)
  return percent > 0 ? { percent } : undefined
}

/** As in a rules file. */
export function renderOvershoot(overshoot: Overshoot = { tokens: 0 }): string {
  return 'tokens' in overshoot ? `${overshoot.tokens}` : `${overshoot.percent}%`
}
