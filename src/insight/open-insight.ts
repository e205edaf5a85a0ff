import type { Logger } from 'pino'
import { USAGE_MB } from '../base/options/node-sizes.ts'
import type { Control } from '../control/open-control.ts'
import { changeEvents } from '../control/rollouts/change-events.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import { registerComparisonMetrics } from '../telemetry/metrics/comparison-metrics.ts'
import { registerUnusedQuotas } from '../telemetry/metrics/quota-metrics.ts'
import { registerStartProblem } from '../telemetry/metrics/start-metrics.ts'
import type { Recorders } from '../telemetry/open-recorders.ts'
import { ClusterQuotas, type QuotaStreamView } from './allotments/cluster-quotas.ts'
import { KeyAllotments } from './allotments/key-allotments.ts'
import { ClusterTimeline } from './cluster-timeline.ts'
import type { ClusterHealthDependencies } from './health/cluster-health.ts'
import { StartProblems } from './health/start-problems.ts'
import { KeyInsight } from './keys/key-insight.ts'
import { ClusterOverview } from './overview/cluster-overview.ts'

const BYTES_PER_MB = 1_000_000

export interface InsightDependencies
  extends Pick<ClusterHealthDependencies, 'keyring' | 'restartsAlone'> {
  readonly runtime: Runtime
  readonly recorders: Pick<Recorders, 'metrics' | 'timeline'>
  readonly control: Pick<Control, 'limits' | 'rollouts' | 'adaptiveLimits'>
  /** See `Network.logSecret`. */
  readonly logSecret?: Uint8Array | undefined
  readonly log: Logger
}

/** See `NodeSettings`. */
export interface InsightOptions {
  readonly usageFolder?: string
  readonly usageMb?: number
  readonly logKeys?: 'text' | 'hash'
}

/** What operators can ask. Each answer is collected from all nodes. */
export interface Insight {
  /** Which keys are refused or use most. It has to observe all checks. */
  readonly keys: KeyInsight
  /** Which regions and Envoys hold allotments of a key. */
  readonly keyAllotments: KeyAllotments
  /** What Envoys may admit by themselves. */
  readonly quotas: ClusterQuotas
  /** Each stream of Envoy's quota protocol is in this set while it is open. */
  readonly quotaStreams: Set<QuotaStreamView>
  /** The members and their health. */
  readonly overview: ClusterOverview
  readonly timeline: ClusterTimeline
  /** Stores the usage of keys. */
  close(): Promise<void>
}

export function openInsight(
  { runtime, recorders, control, keyring, restartsAlone, logSecret, log }: InsightDependencies,
  { usageFolder: folder, usageMb = USAGE_MB, logKeys }: InsightOptions,
): Insight {
  const { driver, status, clusterAdmin, queries } = runtime
  const { replica, limiter } = driver.core
  const { self } = replica.membership
  const { metrics, timeline } = recorders
  const { limits, rollouts, adaptiveLimits } = control
  const { nowMs } = limits

  const keys = new KeyInsight({
    limits,
    queries,
    catchUp: () => metrics.checks.catchUp(),
    self,
    log,
    timeline,
    hasUnreachedSeeds: () => replica.seedContact.unreached > 0,
    usage: folder === undefined ? undefined : { folder, bytesMax: usageMb * BYTES_PER_MB },
    keysOf: (rule) => limiter.rule(rule)?.store.table.keyCount ?? 0,
    logsKeys: logKeys === 'text',
    logSecret,
  })
  driver.onTick((tickMs) => keys.tick(tickMs))
  registerComparisonMetrics(metrics.registry, () => keys.nodeComparison.totals)

  const startProblems = new StartProblems(
    { status, refusals: replica.refusals, keyring, log },
    driver.timeMs(),
  )
  driver.onUpkeep((tickMs) => startProblems.tick(tickMs))
  registerStartProblem(metrics.registry, () => startProblems.current?.cause)

  const quotaStreams = new Set<QuotaStreamView>()
  const quotas = new ClusterQuotas({
    queries,
    streams: quotaStreams,
    nameOf: keys.shownKey,
    isHash: (key) => limits.ids.isHash(key),
  })
  registerUnusedQuotas(metrics.registry, () => quotas.listOwn())

  const changes = (count: number) => changeEvents(limits, rollouts.records, count)
  const clusterTimeline = new ClusterTimeline({
    membership: driver.core.replica.membership,
    timeline,
    queries,
    changes,
    nowMs,
    onDefect: driver.onDefect,
  })
  driver.onUpkeep((tickMs) => clusterTimeline.tick(tickMs))
  timeline.subscribe((type) => {
    if (type === 'running') clusterTimeline.copySoon()
  })

  return {
    keys,
    keyAllotments: new KeyAllotments(driver.core, queries, nowMs),
    quotas,
    quotaStreams,
    overview: new ClusterOverview({
      status,
      clusterAdmin,
      replica,
      queries,
      metrics,
      timeline,
      limits,
      adaptiveLimits,
      keyring,
      restartsAlone,
      startProblems,
      nowMs: () => driver.timeMs(),
    }),
    timeline: clusterTimeline,
    close: () => keys.close(driver.timeMs()),
  }
}
