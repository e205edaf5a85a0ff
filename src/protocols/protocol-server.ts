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
}

/** A server for another protocol than that of the data and admin servers. */
export interface ProtocolServer extends Listener {
  readonly server: Server
  /** Resolves when all connections are closed. */
  close(): Promise<void>
}
