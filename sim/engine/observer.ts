import type { ClusterEvent } from '../../cluster/event.ts'
import type { Action, Message } from '../../cluster/message.ts'
import type { OutboundMessage } from '../../cluster/outbox.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Answer, CheckRequest, Rejection } from '../../src/core/limiter/check.ts'
import type { KeyHash } from '../../src/core/limiter/key-hash.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import type { Admission, Booking } from './admission-ledger.ts'
import type { Fault } from './faults/fault.ts'
import type { SnapshotReadResult } from './host/snapshots.ts'

/** What distinguishes a client's request from a normal check. */
export interface ClientAction {
  /** Default: a check. */
  readonly action?: Action | undefined
  /** For keys that have no text. */
  readonly keyHash?: KeyHash | undefined
  /** The answer that this request corrects. */
  readonly correctedAnswer?: ClientAnswer | undefined
}

/** A client's request: a check, or another action on a key. */
export interface ClientRequest extends ClientAction {
  /** Numbers the requests of a run, from 1. */
  readonly id: number
  readonly node: NodeId
  readonly request: CheckRequest
  readonly requestedMs: number
}

/** A client's request with its answer. */
export interface ClientAnswer extends ClientRequest {
  readonly answer: Answer | Rejection
  /** The node that decided. For a cached refusal, the node that the client asked. */
  readonly decider: NodeId
  readonly answeredMs: number
}

/** Names all properties: V8 takes several times as long to copy an object and add some. */
export function withAnswer(
  { id, node, request, requestedMs, action, keyHash, correctedAnswer }: ClientRequest,
  answer: Answer | Rejection,
  decider: NodeId,
  answeredMs: number,
): ClientAnswer {
  return {
    id,
    node,
    request,
    requestedMs,
    action,
    keyHash,
    correctedAnswer,
    answer,
    decider,
    answeredMs,
  }
}

/**
 * Observes a simulation from outside. Times are those of the simulation, in milliseconds. An
 * observer that changes the simulation must use `scheduleAt`, and not act inside a callback.
 */
export interface Observer {
  /** A node has started. `life` counts its starts. */
  onNodeStart?(node: NodeId, life: number): void
  onRequest?(check: ClientRequest): void
  onAnswer?(seen: ClientAnswer): void
  /** A node has admitted a check now. */
  onAdmission?(admission: Admission): void
  /** A node has counted tokens now that it leases to another one. */
  onLeaseIssued?(lease: Admission): void
  /** A node has counted a check now that was admitted at once. */
  onBooking?(booking: Booking): void
  /** A node has refunded tokens, charged a penalty, or drained or reset a key now. */
  onAdjustment?(deed: Admission): void
  /**
   * A node decides a key now by other limits than before, or in place of another node. Only for
   * keys that have had limits of their own.
   */
  onClaim?(claim: Admission): void
  /** A client did not settle its reservation in time. */
  onReservationExpiry?(reserved: ClientAnswer): void
  /** A node sends a message now, in a frame of this size. */
  onSend?(from: NodeId, outbound: OutboundMessage, frameBytes: number): void
  /** A node has decoded a frame, and handles it next. */
  onReceive?(node: NodeId, from: NodeId, message: Message): void
  /** A node dropped a frame that it could not decode. */
  onMalformedFrame?(node: NodeId, from: NodeId): void
  /** A node started and tried to restore the snapshot of an earlier process. */
  onSnapshotRead?(node: NodeId, outcome: SnapshotReadResult): void
  onEvent?(node: NodeId, event: ClusterEvent): void
  /** A node has changed this rule, or starts with a rule that has changed. */
  onRuleChange?(node: NodeId, rule: Rule): void
  /** A node applies another percent of the limits of a rule from now on. */
  onPercentChange?(node: NodeId, rule: string, percent: number): void
  onFault?(fault: Fault): void
  /** Called every `OBSERVER_INTERVAL_MS`, between two events. */
  onInterval?(): void
}

/** The interval at which observers may read the state of the whole simulation. */
export const OBSERVER_INTERVAL_MS = 100
