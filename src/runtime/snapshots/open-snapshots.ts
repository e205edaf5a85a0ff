import type { HashSecrets } from '../cluster/hash-secrets.ts'
import type { Driver } from '../driver.ts'
import { SnapshotFile } from './snapshot-file.ts'
import { SnapshotStore, type SnapshotStoreDependencies } from './snapshot-store.ts'

export interface SnapshotDependencies extends Omit<SnapshotStoreDependencies, 'limiter'> {
  readonly driver: Driver
  readonly hashSecrets: HashSecrets
}

/** Merges the snapshot of the node's last run, and starts to write new ones. Undefined without a path. */
export async function openSnapshots(
  path: string | undefined,
  { driver, clock, metrics, log, hashSecrets }: SnapshotDependencies,
): Promise<SnapshotStore | undefined> {
  if (path === undefined) return undefined
  const file = new SnapshotFile(path)
  await file.assertWritable('snapshots')
  const { limiter } = driver.core
  const fingerprint = hashSecrets.clusterFingerprint
  const store = new SnapshotStore({ limiter, clock, metrics, log }, { file, fingerprint })
  await store.load()
  store.start()
  return store
}
