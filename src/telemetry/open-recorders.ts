import type { Logger } from 'pino'
import type { Replica } from '../../cluster/replica.ts'
import { createMetrics, type Metrics, type VersionedRules } from './metrics/metrics.ts'
import { remoteNameMatcher } from './metrics/remote-members.ts'
import type { Timeline } from './timeline/timeline.ts'
import type { EventType } from './timeline/timeline-event.ts'
import { TimelineRecorder } from './timeline/timeline-recorder.ts'
import { openTracing } from './tracing/open-tracing.ts'
import type { Tracing } from './tracing/tracing.ts'

/** See `NodeSettings`. */
export interface RecorderOptions {
  readonly timelineFile?: string
  readonly lostLogLines?: () => number
  readonly tracing?: boolean
}

export interface RecorderDependencies {
  readonly replica: Replica
  readonly book: VersionedRules
  readonly log: Logger
  readonly nowMs: number
}

/** What records the work of a node. */
export interface Recorders {
  readonly metrics: Metrics
  readonly timeline: Timeline
  /** Undefined: nothing is traced. */
  readonly tracing: Tracing | undefined
  tick(nowMs: number): void
  /** Stores the timeline, and sends the remaining spans. */
  close(): Promise<unknown>
}

/** Opens metrics and traces, and the timeline with the events of the last run. */
export async function openRecorders(
  { replica, book, log, nowMs }: RecorderDependencies,
  options: RecorderOptions,
): Promise<Recorders> {
  const metrics = createMetrics({
    book,
    lostLogLines: options.lostLogLines,
    onUnknownRule: (rule) =>
      log.error(
        { event: 'unknown_rule', rule },
        `Checks name the rule or Envoy domain "${rule}", which is not defined, so it limits nothing. Restore it, or correct its name in the caller.`,
      ),
    isRemote: replica.regions.own === undefined ? undefined : remoteNameMatcher(replica),
  })
  const onEvent = (type: EventType) => metrics.events[type].inc()
  const recorder = await TimelineRecorder.open(
    { replica, path: options.timelineFile, rulesVersion: book.version, onEvent, log },
    nowMs,
  )
  const { name } = replica.membership.self
  const tracing = options.tracing ? await openTracing({ name, log }) : undefined
  return {
    metrics,
    timeline: recorder.timeline,
    tracing,
    tick: (tickMs) => recorder.tick(tickMs),
    close: () => Promise.all([recorder.close(), tracing?.close()]),
  }
}
