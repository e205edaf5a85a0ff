import type { Logger } from 'pino'
import { ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import { DataFile } from '../../base/data-file.ts'
import type { Node } from '../../core/node/node.ts'
import type { Clock } from '../../runtime/timing/clock.ts'
import { EntryLog, type IdSecret } from './entry-log.ts'
import { ReplicatedEntryStore } from './replicated-entry-store.ts'

export interface EntryStoreOptions {
  readonly node: Node
  readonly clock: Clock
  readonly log: Logger
  /** The file that keeps the entries. Absent: they are only in memory. */
  readonly path: string | undefined
  /** Whether there are other nodes, which may have removed entries while this one was away. */
  readonly joinsCluster: boolean
  readonly idSecret: IdSecret
}

/** Creates the entry store of a node, with the entries of its last run. */
export async function openEntryStore(options: EntryStoreOptions): Promise<ReplicatedEntryStore> {
  const { node, clock, log, path, joinsCluster, idSecret } = options
  const { replica } = node
  const nowMs = () => Math.floor(clock.nowMs())
  if (path === undefined)
    return new ReplicatedEntryStore({ replica, nowMs, log, entryLog: undefined })
  const { entries } = replica
  const entryLog = new EntryLog({
    file: new DataFile(path),
    idSecret,
    writes: () => entries.versions.all(),
    writeCount: () => entries.versions.count,
    log,
  })
  const ageMsMax = joinsCluster ? ENTRY_TOMBSTONE_MS : Number.POSITIVE_INFINITY
  await entryLog.open((writes) => entries.restore(writes, nowMs()), ageMsMax)
  return new ReplicatedEntryStore({ replica, nowMs, log, entryLog })
}
