import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import type { NodeId } from '../../../crdt/node-id.ts'
import { ManagedLimits } from '../../../src/control/managed/managed-limits.ts'
import { openEntryStore } from '../../../src/control/store/open-entry-store.ts'
import type { ReplicatedEntryStore } from '../../../src/control/store/replicated-entry-store.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { ID_SECRET, LIMIT_IDS } from '../core/entries.ts'
import { settledCluster, type VirtualCluster } from '../core/virtual-cluster.ts'

/** The limits of the rule `api`, on the disk of a single node. A change waits for the disk. */
export interface StoredLimits {
  readonly limits: ManagedLimits
  readonly store: ReplicatedEntryStore
  readonly cluster: VirtualCluster
  readonly close: () => Promise<void>
}

export async function openStoredLimits(): Promise<StoredLimits> {
  const folder = await mkdtemp(join(tmpdir(), 'weir-limits-'))
  const log = pino({ level: 'silent' })
  const cluster = settledCluster({ nodes: 1 })
  const [node, nowMs] = [cluster.node('n1' as NodeId), () => cluster.nowMs]
  const path = join(folder, 'limits.log')
  const storing = {
    replica: node.replica,
    nowMs,
    log,
    path,
    joinsCluster: false,
    idSecret: ID_SECRET,
  }
  const store = await openEntryStore(storing)
  const file = parseRulesValue([{ name: 'api', limits: [{ rate: '5/m' }] }])
  const limits = new ManagedLimits(file, { store, log, nowMs, ids: LIMIT_IDS })
  const close = async () => {
    limits.stop()
    await store.close()
    await rm(folder, { recursive: true })
  }
  return { limits, store, cluster, close }
}
