import type { ClusterQueries, Query } from '../../../runtime/cluster/cluster-queries.ts'
import type { UsageHistory } from './usage-history.ts'

/** A node reads up to a month from its disk. */
export const STORED_USAGE_TIMEOUT_MS = 5_000

export interface StoredUsageDependencies {
  /** Undefined if this node stores no usage. */
  readonly history: Pick<UsageHistory, 'files'> | undefined
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The names of nodes that have stopped or failed in this time. */
  readonly goneWithin: (forMs: number) => readonly string[]
  readonly hashOf: (rule: string, key: string) => string
  readonly nowMs: () => number
}

/**
 * Asks all nodes about the last `forMs`. A node reports null if it stores no usage or cannot read it.
 * `missing` names these nodes, the silent ones, and those that have stopped or failed in this time.
 */
export async function askStoredUsage<Question, Report>(
  { queries, goneWithin }: StoredUsageDependencies,
  query: Query<Question, Report | null>,
  question: NoInfer<Question>,
  forMs: number,
): Promise<{ readonly known: readonly Report[]; readonly missing: readonly string[] }> {
  const { reports, missing } = await queries.ask(query, question)
  const known = reports.flatMap(({ value }) => (value === null ? [] : [value]))
  const without = reports.filter(({ value }) => value === null).map(({ node }) => node)
  return { known, missing: [...new Set([...missing, ...without, ...goneWithin(forMs)])] }
}
