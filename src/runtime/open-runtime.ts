import type { Logger } from 'pino'
import type { Discovery, Transport } from '../../cluster/transport.ts'
import type { Node } from '../core/node/node.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import { registerGauges } from '../telemetry/metrics/gauges.ts'
import { registerOvershootMetrics } from '../telemetry/metrics/overshoot-metrics.ts'
import type { Recorders } from '../telemetry/open-recorders.ts'
import { ClusterAdmin } from './cluster/cluster-admin.ts'
import { ClusterQueries } from './cluster/cluster-queries.ts'
import { JoinProblems } from './cluster/join-problems.ts'
import { reportDefects, throwUncaught } from './defects.ts'
import { Driver } from './driver.ts'
import { createGaugeSource } from './status/gauge-source.ts'
import { OvershootLog } from './status/noticeable-overshoots.ts'
import { Status, type StatusDependencies } from './status/status.ts'
import type { Clock } from './timing/clock.ts'

export interface RuntimeDependencies
  extends Pick<StatusDependencies, 'waitsForSeeds' | 'lacksKey' | 'isWaitOver'> {
  readonly core: Node
  /** The rules. `core` must have their counters. */
  readonly book: RuleBook
  readonly clock: Clock
  readonly log: Logger
  readonly recorders: Omit<Recorders, 'close'>
  /** Absent for a single node without a cluster. */
  readonly transport?: Transport | undefined
  /** Absent if the transport does not discover peers. */
  readonly discovery?: Discovery | undefined
  /** Why the node has found no other member. Default: no reasons are recorded. */
  readonly joinProblems?: JoinProblems
  /** Whether the node only reports its defects. Default: they end the process. */
  readonly survivesDefects?: boolean | undefined
}

export interface Runtime {
  readonly driver: Driver
  readonly status: Status
  readonly clusterAdmin: ClusterAdmin
  readonly queries: ClusterQueries
}

/** Connects the core to the clock, the transport and the recorders. `driver.start` lets it run. */
export function openRuntime(dependencies: RuntimeDependencies): Runtime {
  const { core, book, clock, log, recorders, transport, discovery } = dependencies
  const { joinProblems = new JoinProblems(log) } = dependencies
  const { metrics, tracing, timeline } = recorders
  const onDefect = dependencies.survivesDefects
    ? reportDefects(log, metrics.internalErrors)
    : throwUncaught
  const queries = new ClusterQueries(core.replica, transport, onDefect)
  const driver = new Driver({
    core,
    book,
    clock,
    metrics,
    log,
    transport,
    queries,
    tracing,
    onDefect,
  })
  const status = new Status({
    driver,
    metrics,
    timeline,
    joinProblems,
    waitsForSeeds: dependencies.waitsForSeeds,
    lacksKey: dependencies.lacksKey,
    isWaitOver: dependencies.isWaitOver,
  })
  const overshootLog = new OvershootLog(driver, log)
  driver.onClusterEvent((event) => timeline.onClusterEvent(event, driver.timeMs()))
  driver.onUpkeep((nowMs) => {
    recorders.tick(nowMs)
    status.overshootForwards.tick(nowMs)
    overshootLog.tick(nowMs)
    joinProblems.tick(core.replica.membership, nowMs)
    const { ring, placement } = core.replica.membership
    if (nowMs - ring.changedMs > RING_CALM_MS) placement.owner(0)
  })
  registerGauges(metrics.registry, createGaugeSource(driver))
  registerOvershootMetrics(metrics.registry, () => status.overshootForwards.totals())
  return {
    driver,
    status,
    clusterAdmin: new ClusterAdmin(driver, discovery, log),
    queries,
  }
}

/**
 * A ring is computed when it is first used. If no check has used it after this time, a tick does, so that the
 * first check does not wait for it. Shorter: idle nodes compute rings that change before any check.
 */
const RING_CALM_MS = 3_000
