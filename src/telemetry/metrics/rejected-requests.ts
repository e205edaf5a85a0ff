import type { Counter } from 'prom-client'
import type { MergeResult } from '../../../crdt/counts.ts'
import type { TokenError } from '../../base/options/bearer-token.ts'
import type { Priority } from '../../rules/priority.ts'
import { type LabelCounter, labelValues } from './labelled-counters.ts'
import type { MetricRegistry } from './metric-registry.ts'
import type { RecentAnswers } from './recent-answers.ts'

/**
 * Why a server rejected a request or connection unread: the event loop lagged, or there were too
 * many connections.
 */
export type ShedReason = 'lag' | 'connections'
export type AuthFailure = TokenError
/** Reasons why counts of a peer are not merged. */
type UnmergedReason = Exclude<keyof MergeResult, 'raised' | 'dropped'>

const SHED_REASONS = labelValues<ShedReason>({ lag: true, connections: true })
const PRIORITY_LABELS = labelValues<Priority>({ low: true, normal: true, high: true })
const AUTH_FAILURES = labelValues<AuthFailure>({ missing: true, wrong: true })
const UNMERGED_REASONS = labelValues<UnmergedReason>({
  expired: true,
  future: true,
  foreign: true,
  violations: true,
})

/** Counts the requests, connections, counts and peers that a node rejects. */
export class RejectedRequests {
  readonly #shed: Record<ShedReason, LabelCounter>
  readonly #overload: Record<Priority, LabelCounter>
  readonly #greedyTenants: Counter
  readonly #unauthorized: Record<AuthFailure, LabelCounter>
  readonly #unmerged: Record<UnmergedReason, LabelCounter>
  readonly #blockedPeers: Counter
  readonly #recentAnswers: RecentAnswers

  constructor(registry: MetricRegistry, recentAnswers: RecentAnswers) {
    this.#recentAnswers = recentAnswers
    this.#shed = registry.counters('rate_limiter_shed_total', 'reason', SHED_REASONS)
    this.#overload = registry.counters(
      'rate_limiter_shed_requests_total',
      'priority',
      PRIORITY_LABELS,
    )
    this.#greedyTenants = registry.counter('rate_limiter_shed_tenants_total')
    this.#unauthorized = registry.counters(
      'rate_limiter_unauthorized_total',
      'reason',
      AUTH_FAILURES,
    )
    this.#unmerged = registry.counters(
      'rate_limiter_counts_refused_total',
      'reason',
      UNMERGED_REASONS,
    )
    this.#blockedPeers = registry.counter('rate_limiter_peers_distrusted_total')
  }

  countShed(reason: ShedReason): void {
    this.#shed[reason].inc()
  }

  /**
   * Counts a request that is rejected because the event loop lags. `isAboveShare`: whether its tenant
   * uses more than its share of the node's time.
   */
  countOverload(priority: Priority, isAboveShare: boolean): void {
    this.#shed.lag.inc()
    this.#recentAnswers.present.overloaded++
    this.#overload[priority].inc()
    if (isAboveShare) this.#greedyTenants.inc()
  }

  countUnauthorized(reason: AuthFailure): void {
    this.#unauthorized[reason].inc()
  }

  countUnmerged(result: MergeResult): void {
    for (const reason of UNMERGED_REASONS) {
      if (result[reason] > 0) this.#unmerged[reason].inc(result[reason])
    }
  }

  countBlockedPeer(): void {
    this.#blockedPeers.inc()
  }
}
