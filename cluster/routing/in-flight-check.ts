import type { NodeId } from '../../crdt/node-id.ts'
import type { ForwardedCheck } from '../message.ts'

/** For a check whose client has a timeout. */
export interface Deadline {
  /** The latest time for the answer. */
  readonly atMs: number
  /** True once the client has its answer. Tokens that a later decision takes are given back. */
  isAnswered: boolean
  /**
   * Whether the check was already sent to one node. A second node has only the remaining time, so a
   * late answer does not show that it is slow.
   */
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
   * Set if the check goes to a node of this region instead of the key's owner. It determines who is
   * asked next if that node does not decide the check:
   *
   * - `allotment`: the node holds the region's share of the key. The owner is asked next.
   * - `counter`: the limit is `per: region`. The next node of the region is asked.
   */
  readonly inRegion?: 'allotment' | 'counter' | undefined
  /** For an adjustment of a peer: after this time, the peer asks another node to execute it. */
  readonly expiresMs?: number | undefined
  /** Whether this is the `undo` of a check of this node's client; see `UNDO_TIMEOUT_MS`. */
  readonly undoesOwnCheck?: boolean | undefined
  /** For a request of a peer: after this time, the peer may have asked another node. */
  readonly lateAfterMs?: number | undefined
  /** For a request of a peer: it has this node's ring. So it has given up on all nodes before this one. */
  readonly hasSameRing?: boolean | undefined
}

/** `triedNodes` of a check that is sent for the first time. */
export const NO_TRIED_NODES: readonly NodeId[] = []

export function isAwaited({ deadline }: InFlightCheck): boolean {
  return deadline?.isAnswered !== true
}

export function hasExpired({ expiresMs }: InFlightCheck, nowMs: number): boolean {
  return expiresMs !== undefined && nowMs > expiresMs
}

/** The same check after a delay. An `undo` still names the time at which its tokens were taken. */
export function delayedBy<Check extends ForwardedCheck>(check: Check, delayMs: number): Check {
  const { ageMs, waitedMs } = check
  if (delayMs <= 0) return check
  if (waitedMs !== undefined) return { ...check, waitedMs: waitedMs + Math.floor(delayMs) }
  return ageMs === undefined ? check : { ...check, ageMs: ageMs + Math.floor(delayMs) }
}

/** The same check after `target` did not decide it. `attempts`: how many it has used up. */
export function withTriedNode(check: InFlightCheck, target: NodeId, attempts = 1): InFlightCheck {
  return { ...check, triedNodes: [...check.triedNodes, ...Array<NodeId>(attempts).fill(target)] }
}
