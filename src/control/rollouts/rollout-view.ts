import type { RolloutCounts } from './trial/group-counts.ts'
import type { Rollout, RolloutState } from './trial/rollout.ts'

/** A rollout as the API and the command line show it. */
export interface RolloutView extends RolloutCounts {
  readonly id: string
  readonly rule?: string
  readonly tier?: string
  /** The new limits. */
  readonly limits: unknown
  readonly state: RolloutState
  /** Why it has ended. */
  readonly why?: string
  readonly author: string
  readonly reason: string
  readonly started: string
  /** When the observation ends, or the rollout has ended. */
  readonly ends: string
  /** The fraction of the keys that have the new limits while the rollout runs. */
  readonly share: number
}

export function rolloutViewOf(id: string, rollout: Rollout, counts: RolloutCounts): RolloutView {
  const { change, state, why, author, reason, startMs, observeMs, endMs, share } = rollout
  return {
    id,
    ...change,
    state,
    ...(why !== undefined && { why }),
    author,
    reason,
    started: new Date(startMs).toISOString(),
    ends: new Date(endMs ?? startMs + observeMs).toISOString(),
    share,
    canaries: counts.canaries,
    others: counts.others,
  }
}
