import type { ProtocolDependencies, ProtocolServer } from '../protocol-server.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import { EnvoyLimits } from './envoy-limits.ts'
import { Quotas } from './quotas/quotas.ts'
import { warnOnce } from './quotas/unsupported.ts'
import { RateLimitServer } from './server/rate-limit-server.ts'
import type { EnvoySettings } from './settings.ts'

/** Creates a server for Envoy's rate limit and quota protocols. It does not listen yet. */
export function openEnvoy(
  dependencies: ProtocolDependencies,
  settings: EnvoySettings,
  certificate: Certificate | undefined,
): ProtocolServer {
  const { checks, driver, status, metrics, shedding, quotaStreams } = dependencies
  const { draining, onInternalError, tracing, keyInsight, log } = dependencies
  const service = new EnvoyLimits({ checks, driver, status, metrics, shedding, settings })
  const isShadow = settings.SHADOW_MODE
  const warn = log && warnOnce(log)
  const quotas = new Quotas(
    { core: driver.core, driver, metrics: metrics.quotas, keyInsight, isShadow, warn },
    quotaStreams,
  )
  driver.onTick((nowMs) => quotas.tick(nowMs))
  const isDraining = () => draining.active
  return new RateLimitServer({ service, quotas, isDraining, onInternalError, tracing }, certificate)
}
