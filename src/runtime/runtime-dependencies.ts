import type { Logger } from 'pino'
import type { ClusterEvent } from '../../cluster/event.ts'
import type { Discovery, Transport } from '../../cluster/transport.ts'
import type { Node } from '../core/node/node.ts'
import type { CheckObserver } from '../rules/evaluation/check-observer.ts'
import type { RuleBook } from '../rules/rule-book.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'
import type { Timeline } from '../telemetry/timeline/timeline.ts'
import type { Tracing } from '../telemetry/tracing/tracing.ts'
import type { ReservationIds } from './checks/reservations.ts'
import type { ClusterQueries } from './cluster/cluster-queries.ts'
import type { JoinProblems } from './cluster/join-problems.ts'
import type { Clock } from './timing/clock.ts'

export interface RuntimeDependencies {
  readonly node: Node
  /** The rules. `node` must have their core rules. */
  readonly book: RuleBook
  readonly clock: Clock
  readonly metrics: Metrics
  readonly log: Logger
  readonly reservationIds: ReservationIds
  /** Called at each tick with its delay. */
  readonly onTick?: (lateMs: number, nowMs: number) => void
  /** Absent for a single node without a cluster. */
  readonly transport?: Transport
  /** Absent if the transport does not discover peers. */
  readonly discovery?: Discovery
  /** The limits that operators set at run time. Default: none can be set. */
  readonly entryStore?: {
    start(flushSoon: () => void): void
    onClusterEvent(event: ClusterEvent): void
  }
  /** Sees all answers with the texts of their keys. */
  readonly observer?: CheckObserver
  /** Default: nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Answers questions of other nodes. Default: none are answered. */
  readonly queries?: ClusterQueries
  /** Default: an empty one, which is kept in memory. */
  readonly timeline?: Timeline
  /** Why the node has found no other member. Default: no reasons are recorded. */
  readonly joinProblems?: JoinProblems
  /** Whether the node is ready only after it has found another member. */
  readonly requiresJoin?: boolean
}
