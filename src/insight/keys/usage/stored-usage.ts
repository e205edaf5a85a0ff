import type { ClusterQueries } from '../../../runtime/cluster/cluster-queries.ts'
import type { UsageHistory } from './usage-history.ts'

/** A node reads up to a month from its disk. */
const TIMEOUT_MS = 5_000

export interface StoredUsageDependencies {
  /** Undefined if this node stores no usage. */
  readonly history: Pick<UsageHistory, 'files'> | undefined
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  /** The names of nodes that have stopped or failed in this time. */
  readonly goneWithin: (forMs: number) => readonly string[]
  readonly hashOf: (rule: string, key: string) => string
  readonly nowMs: () => number
}

/** Asks all nodes about the last `forMs`. `missing`: those that are silent or store no usage. */
export async function askStoredUsage<Report>(
  { queries, goneWithin }: StoredUsageDependencies,
  { subject, question, forMs }: { subject: string; question: object; forMs: number },
  isReport: (value: unknown) => value is Report,
): Promise<{ readonly known: readonly Report[]; readonly missing: readonly string[] }> {
  const { reports, missing } = await queries.ask(subject, question, TIMEOUT_MS)
  const known = reports.map(({ value }) => value).filter(isReport)
  const without = reports.flatMap(({ node, value }) => (isReport(value) ? [] : [node]))
  return { known, missing: [...new Set([...missing, ...without, ...goneWithin(forMs)])] }
}
