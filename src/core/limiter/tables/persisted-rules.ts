import type { RequestedBuckets } from '../../../../crdt/counts.ts'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import { type Limit, SLICES_PER_WINDOW } from '../limit.ts'
import type { RuleState } from './rule-state.ts'

/**
 * A limit is slow if its counts are kept for longer than this. A restart of all nodes would refill
 * its buckets, which would matter for a long time. Faster limits have refilled by themselves before
 * a node is back.
 */
export const PERSISTED_RETENTION_MS_MIN = 60_000

/** The part of the state that belongs into a snapshot: all buckets of every rule with a slow limit. */
export function selectPersistedRules(rules: readonly RuleState[]): RequestedBuckets[] {
  return rules
    .filter(({ store }) => hasSlowLimit(store))
    .map(({ rule }) => ({ rule: rule.name, bits: ALL_BUCKETS }))
}

export function hasSlowLimit(table: { readonly limits: readonly Limit[] }): boolean {
  return retentionMs(table) > PERSISTED_RETENTION_MS_MIN
}

/** Whether counts with such slices may belong to a slow limit. A node without their rule knows no more. */
export function mayBeSlow(sliceMs: number): boolean {
  return sliceMs * (SLICES_PER_WINDOW + 2) > PERSISTED_RETENTION_MS_MIN
}

/** How long a table keeps the counts of its slowest limit. */
export function retentionMs({ limits }: { readonly limits: readonly Limit[] }): number {
  return Math.max(...limits.map(limitRetentionMs))
}

/** How long the counts of a limit are kept. The slices of a calendar are its units. */
function limitRetentionMs({ calendar, policy, sliceMs, slices }: Limit): number {
  return (
    slices * (calendar === undefined ? sliceMs : (calendar.billing?.unitMs ?? policy.rate.periodMs))
  )
}
