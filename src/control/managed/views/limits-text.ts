import { isBlock } from '../blocks.ts'
import type { LimitView } from './limit-view.ts'

/** Names the rule or tier of limits, and the key if they are not for all keys. */
export function namesOf({ rule, key, key_hash, tier, ...others }: LimitView): {
  readonly target?: string | undefined
  readonly key?: string | undefined
} {
  // The key and the tier of a complete rule are templates.
  const { name } = others as { readonly name?: string }
  if (name !== undefined) return { target: name }
  return { target: rule ?? (tier && `tier ${tier}`), key: key ?? key_hash }
}

/** Limits as people write them. `limits`: as they are stored, or a complete rule. */
export function limitsText(limits: unknown): string {
  if (Array.isArray(limits)) return limits.map(limitText).join(' and ')
  if (typeof limits === 'string') return limits
  const { tier, tier_default: fallback } = Object(limits) as Readonly<Record<string, unknown>>
  return fallback === undefined ? '-' : `of tier ${tier}, otherwise ${fallback}`
}

/** `80/month until 2027-01-01T00:00:00.000Z, then 50/month` */
export function laterText(afterwards: NonNullable<LimitView['afterwards']>): string {
  return afterwards
    .map(({ limits, expires }) => limitsText(limits) + (expires ? ` until ${expires}` : ''))
    .join(', then ')
}

function limitText(limit: unknown): string {
  const { rate, burst, ...others } = limit as Readonly<Record<string, unknown>>
  if (typeof rate !== 'string' || Object.keys(others).length > 0) return JSON.stringify(limit)
  if (isBlock([limit])) return 'blocked'
  return burst === undefined ? rate : `${rate} burst ${burst}`
}
