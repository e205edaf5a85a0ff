import type { Logger } from 'pino'
import type { Transport } from '../../cluster/transport.ts'
import { USAGE_MB } from '../base/options/assert-node-options.ts'
import { AdaptiveLimits } from '../control/adaptive/adaptive-limits.ts'
import { parseEntry } from '../control/managed/limit-entry.ts'
import type { ManagedLimits } from '../control/managed/managed-limits.ts'
import { changeEvents } from '../control/rollouts/change-events.ts'
import type { Rollouts } from '../control/rollouts/rollouts.ts'
import type { Node } from '../core/node/node.ts'
import { KeyAllotments } from '../insight/allotments/key-allotments.ts'
import { ClusterTimeline } from '../insight/cluster-timeline.ts'
import { KeyInsight } from '../insight/keys/key-insight.ts'
import { ClusterQueries } from '../runtime/cluster/cluster-queries.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'
import { EVENT_TYPES, type EventType } from '../telemetry/timeline/timeline-event.ts'
import { TimelineRecorder } from '../telemetry/timeline/timeline-recorder.ts'
import type { NodeOptions } from './node-options.ts'

const BYTES_PER_MB = 1_000_000

interface ObservedNode {
  readonly node: Node
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
  readonly metrics: Pick<Metrics, 'addEventCounters' | 'adaptiveLimits'>
  readonly transport: Transport | undefined
  readonly log: Logger
}

/** What watches a node: for operators, and for adaptive limits. */
export interface Observers {
  readonly queries: ClusterQueries
  readonly keyInsight: KeyInsight
  readonly keyAllotments: KeyAllotments
  readonly adaptiveLimits: AdaptiveLimits
  readonly recorder: TimelineRecorder
  readonly timeline: ClusterTimeline
  /** Call it at every tick. */
  tick(nowMs: number, isOverloaded: boolean): void
  /** Stores everything. */
  close(nowMs: number): Promise<unknown>
}

export async function openObservers(
  { node, limits, rollouts, metrics, transport, log }: ObservedNode,
  { timelineFile: path, usageFolder: folder, usageMb = USAGE_MB, logKeys }: NodeOptions,
  nowMs: number,
): Promise<Observers> {
  const { replica, limiter, modifiers } = node
  const rulesVersion = limits.file.version
  const counters = metrics.addEventCounters([...EVENT_TYPES, 'limits'])
  limits.store.subscribe((writes) => {
    const isLimit = writes.some(({ value }) => value === null || parseEntry(value) !== undefined)
    if (isLimit) counters.limits.inc()
  })
  let clusterTimeline: ClusterTimeline | undefined
  const onEvent = (type: EventType) => {
    counters[type].inc()
    if (type === 'running') clusterTimeline?.copySoon()
  }
  const recording = { replica, path, rulesVersion, onEvent, log }
  const recorder = await TimelineRecorder.open(recording, nowMs)
  const queries = new ClusterQueries(replica, transport)
  const { timeline } = recorder
  const { self } = replica.membership
  const logsKeys = logKeys === 'text'
  const usage = folder === undefined ? undefined : { folder, bytesMax: usageMb * BYTES_PER_MB }
  const keysOf = (rule: string) => limiter.rule(rule)?.store.table.keyCount ?? 0
  const keyInsight = new KeyInsight({
    limits,
    queries,
    self,
    log,
    timeline,
    usage,
    keysOf,
    logsKeys,
  })
  const changes = (count: number) => changeEvents(limits, rollouts.records, count)
  clusterTimeline = new ClusterTimeline({
    self: self.id,
    timeline,
    queries,
    changes,
    nowMs: limits.nowMs,
  })
  const adaptiveLimits = new AdaptiveLimits({
    membership: replica.membership,
    queries,
    timeline,
    nowMs: limits.nowMs,
    book: () => limits.book,
    apply: (adaptations) => modifiers.adapt(adaptations),
  })
  metrics.adaptiveLimits.source = () => adaptiveLimits.list()
  return {
    queries,
    keyInsight,
    adaptiveLimits,
    recorder,
    timeline: clusterTimeline,
    keyAllotments: new KeyAllotments(node, queries, limits.nowMs),
    tick(tickMs, isOverloaded) {
      keyInsight.tick(tickMs)
      adaptiveLimits.tick(tickMs)
      recorder.tick(tickMs, isOverloaded)
      clusterTimeline.tick(tickMs)
    },
    close: (atMs) => Promise.all([recorder.close(), keyInsight.close(atMs)]),
  }
}
