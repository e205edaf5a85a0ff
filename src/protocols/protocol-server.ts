import type { Server } from 'node:net'
import type { Logger } from 'pino'
import type { QuotaStreamView } from '../insight/allotments/cluster-quotas.ts'
import type { KeyInsight } from '../insight/keys/key-insight.ts'
import type { Driver } from '../runtime/driver.ts'
import type { AdminServerDependencies } from './http/admin-dependencies.ts'
import type { Listener } from './server/listen-address.ts'

/** What the servers of a node work with. */
export interface ProtocolDependencies extends AdminServerDependencies {
  readonly driver: Driver
  readonly keyInsight: KeyInsight
  /** Default: nothing is logged. */
  readonly log?: Logger
  /** The open streams of Envoy's quota protocol, which operators see. */
  readonly quotaStreams: Set<QuotaStreamView>
  /** Absent: the node never starts again within its process. */
  readonly runs?: {
    /** Calls the listener now, and whenever a new run has taken over. */
    forEach(listener: () => void): void
    /** Resolves when the restart that is under way has ended. */
    restart(): Promise<unknown> | undefined
  }
}

/** For what a server registers with the parts of a run. */
export function forEachRun({ runs }: ProtocolDependencies, listener: () => void): void {
  if (runs === undefined) listener()
  else runs.forEach(listener)
}

/** A server for another protocol than that of the data and admin servers. */
export interface ProtocolServer extends Listener {
  readonly server: Server
  /** Resolves when all connections are closed. */
  close(): Promise<void>
}
