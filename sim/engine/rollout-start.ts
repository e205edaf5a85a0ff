import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'

/**
 * An operator starts a rollout at a node. Nothing happens if the node is down, or if a rollout of the
 * rule is running. The rule must have `acceptsLimits`. Times count from when the cluster is ready.
 */
export interface RolloutStart {
  readonly atMs: number
  readonly node: NodeId
  readonly rule: string
  /** The new limits, without calendars. */
  readonly limits: readonly LimitPolicy[]
  /** The part of the keys that get them first. */
  readonly share: number
  readonly observeMs: number
  /** How it must end. Default: in any way. */
  readonly expects?: 'promoted' | 'reverted'
}
