import type { Logger } from 'pino'
import type { Control } from '../control/open-control.ts'
import type { Insight } from '../insight/open-insight.ts'
import type { Checks } from '../runtime/checks/checks.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import { registerReadySidecar } from '../telemetry/metrics/start-metrics.ts'
import type { Recorders } from '../telemetry/open-recorders.ts'
import { isServingEnvoy } from './envoy/settings.ts'
import { Draining } from './http/draining.ts'
import { Listeners, type ListenersOptions } from './listeners.ts'
import type { Credentials } from './server/auth/credentials.ts'
import { Openings } from './server/openings.ts'
import type { Shedding } from './server/overload/shedding.ts'

export interface ProtocolsDependencies {
  readonly checks: Checks
  readonly shedding: Shedding
  readonly recorders: Recorders
  readonly runtime: Runtime
  readonly control: Control
  readonly insight: Insight
  readonly credentials: Credentials
  readonly log: Logger
}

/** Creates the servers of a node. None of them listens yet. */
export function openProtocols(
  dependencies: ProtocolsDependencies,
  options: ListenersOptions,
): Listeners {
  const { checks, shedding, recorders, runtime, control, insight, credentials, log } = dependencies
  const { driver, status, clusterAdmin } = runtime
  shedding.lateCallers.watch({
    overdueMs: () => driver.overdueMs,
    backlogMs: () => driver.load.backlogMs(driver.timeMs()),
  })
  driver.onTick((nowMs) => {
    shedding.observeLag(driver.load.lagMs, nowMs)
    if (shedding.active) recorders.timeline.observe('overload', driver.name, nowMs)
  })
  const listeners = new Listeners(
    {
      checks,
      driver,
      status,
      clusterAdmin,
      metrics: recorders.metrics,
      tracing: recorders.tracing,
      limits: control.limits,
      rollouts: control.rollouts,
      backups: control.backups,
      adaptiveLimits: control.adaptiveLimits,
      keyInsight: insight.keys,
      keyAllotments: insight.keyAllotments,
      quotas: insight.quotas,
      quotaStreams: insight.quotaStreams,
      overview: insight.overview,
      timeline: insight.timeline,
      shedding,
      log,
      draining: new Draining(),
      openings: new Openings(options.sharesDoors),
      isServingEnvoy: () => isServingEnvoy(status, options.envoySettings),
      onInternalError: (error) => log.error({ event: 'internal_error', err: error }),
    },
    options,
    credentials,
  )
  registerReadySidecar(
    recorders.metrics.registry,
    () => listeners.isSidecar && status.readiness().ready,
  )
  return listeners
}
