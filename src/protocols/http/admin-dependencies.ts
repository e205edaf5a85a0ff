import type { AdaptiveLimits } from '../../control/adaptive/adaptive-limits.ts'
import type { Backups } from '../../control/backups/backups.ts'
import type { GrantDriver } from '../../control/managed/grants/grant-period.ts'
import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import type { Rollouts } from '../../control/rollouts/rollouts.ts'
import type { ClusterQuotas } from '../../insight/allotments/cluster-quotas.ts'
import type { KeyAllotments } from '../../insight/allotments/key-allotments.ts'
import type { ClusterTimeline } from '../../insight/cluster-timeline.ts'
import type { KeyInsight } from '../../insight/keys/key-insight.ts'
import type { ClusterOverview } from '../../insight/overview/cluster-overview.ts'
import type { ClusterAdmin } from '../../runtime/cluster/cluster-admin.ts'
import type { HttpServerDependencies } from './http-server.ts'

/** What the routes of the admin server work with. */
export interface AdminServerDependencies extends HttpServerDependencies {
  readonly driver: GrantDriver
  /** The limits that operators set at run time. */
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
  readonly backups: Backups
  readonly clusterAdmin: Pick<ClusterAdmin, 'join'>
  readonly quotas: Pick<ClusterQuotas, 'list'>
  readonly keyInsight: Pick<
    KeyInsight,
    | 'top'
    | 'refusals'
    | 'usage'
    | 'peaks'
    | 'keyRefusals'
    | 'search'
    | 'comparison'
    | 'withKeyTexts'
  >
  /** Absent: inspections do not say who holds allotments of a key. */
  readonly keyAllotments?: Pick<KeyAllotments, 'find'>
  readonly adaptiveLimits: AdaptiveLimits
  readonly overview: ClusterOverview
  readonly timeline: Pick<ClusterTimeline, 'list'>
}
