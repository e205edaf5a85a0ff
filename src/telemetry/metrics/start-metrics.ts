import { Registry } from 'prom-client'
import { MetricRegistry } from './metric-registry.ts'

/** `options`, `rules` and `files` keep a node from running. With the other causes, it limits by itself. */
export type StartCause =
  'options' | 'rules' | 'files' | 'secret' | 'dns' | 'peers' | 'refused' | 'clock'

/** What keeps a node from starting or joining. */
export interface StartProblem {
  readonly cause: StartCause
  readonly detail: string
}

/** The only metric of a node that cannot start. */
export function standInMetrics(
  causeOf: () => StartCause,
): Pick<Registry, 'contentType' | 'metrics'> {
  const registry = new Registry()
  registerStartProblem(new MetricRegistry(registry), causeOf)
  return registry
}

export function registerStartProblem(
  registry: MetricRegistry,
  causeOf: () => StartCause | undefined,
): void {
  registry.collectGauge('rate_limiter_start_problem', ['cause'], (gauge) => {
    const cause = causeOf()
    if (cause !== undefined) gauge.set({ cause }, 1)
  })
}

export function registerReadySidecar(
  registry: MetricRegistry,
  isReadySidecar: () => boolean,
): void {
  registry.collectGauge('rate_limiter_sidecar_ready', [], (gauge) =>
    gauge.set(Number(isReadySidecar())),
  )
}
