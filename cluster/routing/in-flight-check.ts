import type { NodeId } from '../../crdt/node-id.ts'
import type { ForwardedCheck } from '../message.ts'

/** For a check whose client has a timeout. */
export interface Deadline {
  /** The latest time for the answer. */
  readonly atMs: number
  /** If true, further decisions of other nodes are undone. */
  isAnswered: boolean
  /** Whether a node was asked. Further ones have less time, so they can be late without being slow. */
  isForwarded?: boolean
}

/** A check that waits for its decision. `id` is that of its client or of the forwarding peer. */
export interface InFlightCheck extends ForwardedCheck {
  /** The peer that forwarded it here; undefined if it came from a client of this node. */
  readonly forwardedBy: NodeId | undefined
  /** Nodes that received the check and did not decide it. */
  readonly triedNodes: readonly NodeId[]
  /** Undefined if its client has no timeout. */
  readonly deadline: Deadline | undefined
  /**
   * Why the check is for the holder in this node's region. If that does not decide it, the owner of
   * the key does so for a `part`, and the next node of the region for a `counter`.
   */
  readonly inRegion?: 'allotment' | 'counter' | undefined
}

/** `triedNodes` of a check that is sent for the first time. */
export const NO_TRIED_NODES: readonly NodeId[] = []

export function isAwaited({ deadline }: InFlightCheck): boolean {
  return deadline?.isAnswered !== true
}

/** The same check after `target` did not decide it. */
export function withTriedNode(check: InFlightCheck, target: NodeId): InFlightCheck {
  return { ...check, triedNodes: [...check.triedNodes, target] }
}
