import type { LimitEntry } from '../../../control/managed/limit-entry.ts'
import type { ManagedLimits } from '../../../control/managed/managed-limits.ts'
import { BLOCKED, type LimitSet, UNLIMITED } from '../../../rules/definition.ts'
import type { ClusterTopKeys } from './cluster-top-keys.ts'
import { REPORTED_KEYS_MAX } from './top-keys.ts'

/** How many keys the new limits of a rule would refuse now. */
export interface LimitImpact {
  /** The number of busiest keys that were examined. Keys with limits of their own are left out. */
  readonly keys: number
  /** The number of examined keys whose recent usage reaches the new limits. */
  readonly refused: number
}

const MINUTE_MS = 60_000

/** `input`: a change, not validated. Undefined if it is not about all keys of a rule. */
export async function findImpact(
  input: object,
  managed: Pick<ManagedLimits, 'book' | 'compile' | 'nowMs'>,
  top: Pick<ClusterTopKeys, 'list'>,
): Promise<LimitImpact | undefined> {
  const { rule, limits, ...others } = input as Partial<Extract<LimitEntry, { limits: unknown }>> & {
    readonly rule?: unknown
  }
  if (typeof rule !== 'string' || limits === undefined || 'key' in others || 'key_hash' in others) {
    return undefined
  }
  const compiled = managed.compile(limits)
  if (compiled === undefined) return undefined
  const list = await top.list({ order: 'used', rule, length: REPORTED_KEYS_MAX })
  const allowance = tokensWithin(compiled, list.minutes * MINUTE_MS)
  const keys = list.rules
    .flatMap((one) => one.keys)
    .filter(({ key }) => !hasOwnLimits(rule, key, managed))
  return { keys: keys.length, refused: keys.filter(({ count }) => count >= allowance).length }
}

function hasOwnLimits(
  rule: string,
  key: string | undefined,
  { book, nowMs }: Pick<ManagedLimits, 'book' | 'nowMs'>,
): boolean {
  if (key === undefined) return false
  return book.named(rule, key, () => undefined, nowMs())?.override !== undefined
}

/**
 * The most tokens that a key can use in a period. Ignores `concurrency` limits, because keys give
 * those tokens back.
 */
function tokensWithin(limits: LimitSet, periodMs: number): number {
  if (limits === UNLIMITED) return Number.POSITIVE_INFINITY
  if (limits === BLOCKED) return 0
  const allowances = limits
    .filter(({ algorithm }) => algorithm?.type !== 'concurrency')
    .map(({ rate, burst }) => burst + Math.floor((rate.count * periodMs) / rate.periodMs))
  return Math.min(...allowances)
}
