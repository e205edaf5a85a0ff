import type { NodeId } from '../../crdt/node-id.ts'
import type { TraceContext } from '../message.ts'
import type { InFlightCheck } from './in-flight-check.ts'
import { FORWARD_ATTEMPTS_MAX, FORWARD_TIMEOUT_MS_MIN } from './resource-limits.ts'

/** Shorter: healthy peers are taken for absent. */
const ROLL_CALL_MS_MIN = FORWARD_TIMEOUT_MS_MIN

/** One attempt to get a check decided by a peer. */
export interface PendingForward {
  readonly check: InFlightCheck
  readonly target: NodeId
  readonly sentMs: number
  deadlineMs: number
  /** See `ForwardedCheck`. */
  readonly validForMs: number | undefined
  /**
   * When a second node is asked as well. Infinite if `deadlineMs` is before the deadline of the
   * client, because another node is then asked at `deadlineMs`. Afterwards: when `target` is too
   * late.
   */
  hedgeMs: number
  isHedged: boolean
  /** See `Forwarder.#isLate`. Further stalls do not extend the deadline then. */
  readonly isSenderLate: boolean
  /** How many attempts its timeout uses up. */
  attempts: number
  /** When the next round of its roll call is due, and how many there have been. */
  rollCallMs: number
  rounds: number
  /** Whether another node was asked first. */
  readonly isSecond: boolean
  /**
   * True if the target is not the owner, and may pass the check on to it. The latency then includes
   * a second hop, and says nothing about the target.
   */
  readonly isRelayed: boolean
  /** The span of this attempt. Undefined if the check is not traced. */
  readonly trace: TraceContext | undefined
}

/**
 * Whether the target is not the first node to be silent, and a further attempt can follow. A late
 * node has only one attempt after the owner's.
 */
export function needsRollCall({ check, attempts, isRelayed, hedgeMs }: PendingForward): boolean {
  const tried = check.triedNodes.length
  if (tried + attempts >= FORWARD_ATTEMPTS_MAX || check.undoesOwnCheck) return false
  if (check.forwardedBy !== undefined || check.inRegion === 'allotment') return false
  return tried > 0 || isRelayed || (attempts > 1 && hedgeMs === Number.POSITIVE_INFINITY)
}

/** When the next node is asked. If a client leaves no time for a roll call, only later checks gain from it. */
export function nextAttemptMs({ sentMs, deadlineMs, hedgeMs, isHedged }: PendingForward): number {
  const isInTime = !isHedged && hedgeMs - sentMs >= ROLL_CALL_MS_MIN
  return isInTime ? Math.min(deadlineMs, hedgeMs) : deadlineMs
}

export function deadlineOf({ deadline }: InFlightCheck): number {
  return deadline?.atMs ?? Number.POSITIVE_INFINITY
}

/** Returns `PendingForward.hedgeMs`: when half of the remaining time has passed. */
export function hedgeTimeMs(
  { deadline }: InFlightCheck,
  timeoutAtMs: number,
  nowMs: number,
): number {
  if (deadline === undefined || timeoutAtMs < deadline.atMs) return Number.POSITIVE_INFINITY
  return (nowMs + deadline.atMs) / 2
}
