import type { CheckModifiers, TraceContext } from '../../../cluster/message.ts'
import type { Deadline, InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import type { Account } from '../../../crdt/account.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Receipt } from '../limiter/check.ts'
import type { RemoteCheck } from './remote-decision-cache.ts'

/** A check after its rule was looked up and its key was hashed. */
export interface CountedCheck extends RemoteCheck {
  readonly ageMs: number | undefined
  readonly isSettlement: true | undefined
  readonly receipt: Receipt | undefined
  /** They may equal those of the counter here, and differ from them at a node with other rules. */
  readonly hasOwnLimits: boolean
  readonly askedMs: number
  /** Undefined if the client has no timeout. */
  readonly deadline: Deadline | undefined
  /** Undefined if the check is not traced. */
  readonly trace: TraceContext | undefined
  readonly modifiers: CheckModifiers | undefined
  readonly account: Account | undefined
  readonly needsOwner: boolean | undefined
  /** It is set when the check is forwarded. */
  atLimitForMs: number | undefined
  readonly waitedMs?: number
}

/** No spread: copying an object and adding properties takes V8 some microseconds. */
export function toInFlightCheck(
  id: number,
  {
    state,
    key,
    action,
    cost,
    ageMs,
    isSettlement,
    trace,
    modifiers,
    account,
    atLimitForMs,
    deadline,
    receipt,
  }: CountedCheck,
  leaseTokens: number | undefined,
  triedNodes: readonly NodeId[],
  inRegion: InFlightCheck['inRegion'],
): InFlightCheck {
  return {
    rule: state.rule.name,
    hashHi: key.hi,
    hashLo: key.lo,
    id,
    action,
    cost,
    ageMs,
    isSettlement,
    hops: 0,
    isForHolder: undefined,
    requestedLeaseTokens: leaseTokens,
    trace,
    modifiers,
    account,
    atLimitForMs,
    waitedMs: state.isFair && action === 'check' ? 0 : undefined,
    forwardedBy: undefined,
    triedNodes,
    deadline,
    inRegion,
    expiresMs: undefined,
    undoesOwnCheck: action === 'undo' && receipt !== undefined,
    lateAfterMs: undefined,
    hasSameRing: undefined,
  }
}

/** Fills in the receipt of a check. */
export function recordDecider({ action, receipt, owner }: CountedCheck, decider: NodeId): void {
  if (receipt !== undefined && action === 'check' && decider !== owner) receipt.fallback = decider
}

/** The part of a client's timeout that is reserved for sending the answer, and its maximum. */
const RETURN_SHARE = 0.4
const RETURN_MS_MAX = 20

/**
 * When to answer a client that waits for `timeoutMs`: after 12 ms for Envoy, whose default is
 * 20 ms.
 */
export function answerDeadline(timeoutMs: number, nowMs: number): Deadline {
  const returnMs = Math.min(RETURN_MS_MAX, timeoutMs * RETURN_SHARE)
  return { atMs: nowMs + timeoutMs - returnMs, isAnswered: false }
}
