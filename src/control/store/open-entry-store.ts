import type { Logger } from 'pino'
import { ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import type { Replica } from '../../../cluster/replica.ts'
import { DataFile } from '../../base/data-file.ts'
import { EntryLog, type IdSecret } from './entry-log.ts'
import { ReplicatedEntryStore, type WaitUntilApplied } from './replicated-entry-store.ts'

export interface EntryStoreOptions {
  readonly replica: Replica
  /** The time in whole milliseconds. */
  readonly nowMs: () => number
  readonly log: Logger
  /** The file that keeps the entries. Absent: they are only in memory. */
  readonly path: string | undefined
  /** Whether there are other nodes, which may have removed entries while this one was away. */
  readonly joinsCluster: boolean
  readonly idSecret: IdSecret
  /** Called for each damaged file. */
  readonly onDamaged?: (path: string) => void
  readonly waitUntilApplied?: WaitUntilApplied
}

/** Creates the entry store of a node, with the entries of its last run. */
export async function openEntryStore(options: EntryStoreOptions): Promise<ReplicatedEntryStore> {
  const { replica, nowMs, log, path, waitUntilApplied } = options
  const entryLog = path === undefined ? undefined : await openEntryLog(path, options)
  return new ReplicatedEntryStore({ replica, nowMs, log, entryLog, waitUntilApplied })
}

async function openEntryLog(
  path: string,
  { replica, nowMs, log, joinsCluster, idSecret, onDamaged }: EntryStoreOptions,
): Promise<EntryLog> {
  const { entries } = replica
  const entryLog = new EntryLog({
    file: new DataFile(path),
    idSecret,
    writes: () => entries.versions.all(),
    writeCount: () => entries.versions.count,
    log,
    onDamaged,
  })
  const ageMsMax = joinsCluster ? ENTRY_TOMBSTONE_MS : Number.POSITIVE_INFINITY
  await entryLog.open((writes) => entries.restore(writes, nowMs()), ageMsMax)
  return entryLog
}
