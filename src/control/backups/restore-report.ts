import type { RestoredEntries } from '../store/entry-store.ts'

/**
 * Why a node has not merged counts of a backup.
 *
 * - `unknown_rule`: it has no such rule.
 * - `other_limits`: the rule has no room for a further table of other limits, or the calendar is unknown.
 * - `table_full`: the table of the rule, or that of actors, is full.
 * - `future`: they are ahead of its clock.
 * - `expired`: no limit reads them any more, so nothing is lost.
 */
export const DROP_REASONS = [
  'unknown_rule',
  'other_limits',
  'table_full',
  'future',
  'expired',
] as const
export type DropReason = (typeof DROP_REASONS)[number]

export interface DroppedCounts {
  readonly rule: string
  readonly reason: DropReason
  readonly node: string
  /** Rows of its table: one for each key and writer. */
  readonly counts: number
}

export interface RestoreReport {
  /** Without removals. */
  readonly limits: RestoredEntries
  readonly dropped: readonly DroppedCounts[]
}

export const NOTHING_RESTORED: RestoreReport = {
  limits: { restored: 0, known: 0, outdated: 0 },
  dropped: [],
}

export function addReports(one: RestoreReport, other: RestoreReport): RestoreReport {
  const sum = (name: keyof RestoredEntries) => one.limits[name] + other.limits[name]
  return {
    limits: { restored: sum('restored'), known: sum('known'), outdated: sum('outdated') },
    dropped: sumDropped([...one.dropped, ...other.dropped]),
  }
}

/** One item for each rule, reason and node. */
export function sumDropped(all: readonly DroppedCounts[]): DroppedCounts[] {
  const sums = new Map<string, DroppedCounts>()
  for (const { rule, reason, node, counts } of all) {
    const id = JSON.stringify([rule, reason, node])
    sums.set(id, { rule, reason, node, counts: counts + (sums.get(id)?.counts ?? 0) })
  }
  return [...sums.values()]
}
