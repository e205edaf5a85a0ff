import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { Draining } from '../http/draining.ts'
import type { InternalErrorListener } from '../http/errors/error-handler.ts'
import type { Listeners } from '../listeners.ts'
import type { RateLimitService } from './protocol.ts'
import type { QuotaService } from './quota-protocol.ts'

export interface EnvoyListenerDependencies {
  readonly service: RateLimitService
  /** Absent: the quota protocol is answered with UNIMPLEMENTED. */
  readonly quotas?: QuotaService | undefined
  readonly draining: Draining
  readonly onInternalError: InternalErrorListener
  /** Absent: nothing is traced. */
  readonly tracing?: Tracing | undefined
}

/** Adds a listener for gateways to the node's others. Returns its URL. */
export async function listenForEnvoy(
  listeners: Listeners,
  address: string,
  { service, quotas, draining, onInternalError, tracing }: EnvoyListenerDependencies,
): Promise<string> {
  // Loaded on demand, because most nodes have no gateway.
  const { RateLimitServer } = await import('./server/rate-limit-server.ts')
  const isDraining = () => draining.active
  const dependencies = { service, quotas, isDraining, onInternalError, tracing }
  return listeners.listenWith(
    'rls',
    (certificate) => new RateLimitServer(dependencies, certificate),
    address,
  )
}
