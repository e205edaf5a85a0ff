import { forEachRun, type ProtocolDependencies, type ProtocolServer } from '../protocol-server.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import { type DataAccess, DataAuth } from '../server/auth/data-auth.ts'
import { EnvoyLimits } from './envoy-limits.ts'
import { Quotas } from './quotas/quotas.ts'
import { warnOnce } from './quotas/unsupported.ts'
import { answerHttp, type EndpointRequest, text } from './server/http/endpoints.ts'
import { Http1Server } from './server/http/http1-server.ts'
import { NodeEndpoints } from './server/http/node-endpoints.ts'
import { RateLimitServer } from './server/rate-limit-server.ts'
import type { EnvoySettings } from './settings.ts'

/** Creates a server for Envoy's rate limit and quota protocols. It does not listen yet. */
export function openEnvoy(
  dependencies: ProtocolDependencies,
  settings: EnvoySettings,
  certificate: Certificate | undefined,
  access: DataAccess,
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
  forEachRun(dependencies, () => {
    quotas.continueWith(driver.core)
    driver.onTick((nowMs) => quotas.tick(nowMs))
  })
  const { lateCallers } = shedding
  const isDraining = () => draining.active
  const connectionAge = {
    maxMs: settings.GRPC_MAX_CONNECTION_AGE,
    graceMs: settings.GRPC_MAX_CONNECTION_AGE_GRACE,
  }
  const auth = new DataAuth(access, metrics.rejectedRequests)
  const clientName = certificate?.requestCert ? settings.GRPC_CLIENT_TLS_SAN : undefined
  return new RateLimitServer(
    {
      service,
      auth,
      clientName,
      quotas,
      connectionAge,
      isDraining,
      onInternalError,
      tracing,
      lateCallers,
    },
    certificate,
  )
}

/**
 * Creates a server for `/json`, as at the `PORT` of envoyproxy/ratelimit, with probes and metrics.
 * `isShared`: whether other processes listen on the same address.
 */
export function openEnvoyHttp(
  dependencies: ProtocolDependencies,
  settings: EnvoySettings,
  certificate: Certificate | undefined,
  access: DataAccess,
  isShared = false,
): ProtocolServer {
  const { draining, onInternalError, isServingEnvoy, log } = dependencies
  const service = new EnvoyLimits({ ...dependencies, settings })
  const endpoints = new NodeEndpoints({ ...dependencies, isShared }, log)
  const auth = new DataAuth(access, dependencies.metrics.rejectedRequests)
  const answer = async (request: EndpointRequest) =>
    endpoints.answer(request) ?? answerHttp(request, service, isServingEnvoy, auth)
  const { lateCallers } = dependencies.shedding
  return new Http1Server(
    { answer, isDraining: () => draining.active, onInternalError, lateCallers },
    certificate,
  )
}

/** Creates a server for metrics, as at its `PROMETHEUS_ADDR`, with probes. */
export function openEnvoyMetrics(
  dependencies: ProtocolDependencies,
  { PROMETHEUS_PATH: metricsPath }: EnvoySettings,
  certificate: Certificate | undefined,
): ProtocolServer {
  const { draining, onInternalError, log } = dependencies
  const endpoints = new NodeEndpoints({ ...dependencies, isShared: false }, log)
  const answer = async (request: EndpointRequest) => {
    if (request.path?.split('?')[0] === metricsPath) return endpoints.answerMetrics()
    return endpoints.answer(request) ?? text(404, `not found: the metrics are at ${metricsPath}\n`)
  }
  return new Http1Server(
    { answer, isDraining: () => draining.active, onInternalError },
    certificate,
  )
}
