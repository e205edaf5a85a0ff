import type { Overshoot } from '../../core/limiter/policy.ts'

/** From 0% to 100%, or whole tokens for each node. */
export const OVERSHOOT_PATTERN = '^((100|[0-9]{1,2}(\\.[0-9]{1,3})?) ?%|[0-9]{1,9} ?/ ?node)$'

/** For a validated value. Undefined for 0, so that such a rule has the version of one without it. */
export function parseOvershoot(written: number | string = 0): Overshoot | undefined {
  if (typeof written === 'number') return written > 0 ? { tokens: written } : undefined
  const number = Number.parseFloat(written)
  if (number === 0) return undefined
  return written.endsWith('%') ? { percent: number } : { tokens: number, isPerNode: true }
}

/** As in a rules file. */
export function renderOvershoot(overshoot: Overshoot = { tokens: 0 }): string {
  if ('percent' in overshoot) return `${overshoot.percent}%`
  return `${overshoot.tokens}${overshoot.isPerNode ? '/node' : ''}`
}
