import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { limitText } from '../../chaos/rules.ts'

/** Each has a rule of its own, and each of its keys is used up before the first node stops. */
export const LIMITS = {
  second: { rate: { count: 5, periodMs: 1_000 }, burst: 5 },
  minute: { rate: { count: 10, periodMs: 60_000 }, burst: 10 },
  day: { rate: { count: 15, periodMs: 86_400_000 }, burst: 15 },
  /** The limit of each key by an override. That of the rule is much higher. */
  override: { rate: { count: 15, periodMs: 86_400_000 }, burst: 15 },
} as const satisfies Readonly<Record<string, LimitPolicy>>

export type LimitName = keyof typeof LIMITS

export const LIMIT_NAMES = Object.keys(LIMITS) as readonly LimitName[]

/** Keys of each limit. Each node owns some of them. */
export const KEYS = 6

export function rulesText(): string {
  const { override, ...limits } = LIMITS
  const rules = Object.entries(limits).map(([name, limit]) => {
    return `  - { name: ${name}, limits: [${limitText(limit)}] }`
  })
  const overrides = Array.from({ length: KEYS }, (_, at) => {
    return `  - { rule: override, key: override-${at}, limits: [${limitText(override)}] }`
  })
  const overridden = '  - { name: override, limits: [{ rate: 1000000/d }] }'
  return ['version: 1', 'rules:', ...rules, overridden, 'overrides:', ...overrides, ''].join('\n')
}
