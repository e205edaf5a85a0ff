import { clusterFingerprint } from '../cluster/cluster-secret.ts'
import type { Driver } from '../driver.ts'
import { loadCountsOfOverrides } from './override-counters.ts'
import { SnapshotFile } from './snapshot-file.ts'
import { SnapshotStore, type SnapshotStoreDependencies } from './snapshot-store.ts'

export interface SnapshotDependencies extends Omit<SnapshotStoreDependencies, 'limiter'> {
  readonly driver: Driver
  readonly clusterSecret: Uint8Array
  /** Whether the node has seeds. Without them, no other node can have newer counts. */
  readonly joinsCluster: boolean
}

/** Merges the snapshot of the node's last run, and starts to write new ones. Undefined without a path. */
export async function openSnapshots(
  path: string | undefined,
  { driver, clock, metrics, log, clusterSecret, joinsCluster }: SnapshotDependencies,
): Promise<SnapshotStore | undefined> {
  if (path === undefined) return undefined
  const file = new SnapshotFile(path)
  await file.assertWritable('snapshots')
  const { limiter } = driver.core
  const fingerprint = clusterFingerprint(clusterSecret)
  const store = new SnapshotStore({ limiter, clock, metrics, log }, { file, fingerprint })
  const loading = { nowMs: () => driver.timeMs(), isFirstNode: !joinsCluster }
  const { book } = driver
  await loadCountsOfOverrides(limiter, book, loading, () => store.load())
  // The load ends with the counters of `book`. A stored limit may have expired meanwhile.
  if (driver.book !== book) driver.changeRules(driver.book)
  store.start()
  return store
}
