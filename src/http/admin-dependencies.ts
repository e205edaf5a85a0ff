import type { AdaptiveLimits } from '../control/adaptive/adaptive-limits.ts'
import type { ManagedLimits } from '../control/managed/managed-limits.ts'
import type { Rollouts } from '../control/rollouts/rollouts.ts'
import type { ClusterTimeline } from '../insight/cluster-timeline.ts'
import type { LimitedKeys } from '../limited-keys/limited-keys.ts'
import type { ClusterOverview } from '../runtime/status/cluster-overview.ts'
import type { KeyParts } from '../runtime/status/key-parts.ts'
import type { HttpServerDependencies } from './http-server.ts'

/** What the routes of the admin server work with. */
export interface AdminServerDependencies extends HttpServerDependencies {
  /** The limits that operators set at run time. */
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
  readonly limitedKeys: Pick<
    LimitedKeys,
    'top' | 'refusals' | 'usage' | 'peaks' | 'keyRefusals' | 'search' | 'comparison' | 'quotas'
  >
  /** Absent: inspections do not say who holds parts of a key. */
  readonly keyParts?: Pick<KeyParts, 'find'>
  readonly adaptiveLimits: AdaptiveLimits
  readonly overview: ClusterOverview
  readonly timeline: Pick<ClusterTimeline, 'list'>
}
