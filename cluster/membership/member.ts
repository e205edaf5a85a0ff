import { isGone, type MemberRecord, type MemberState } from '../message.ts'
import type { Evidence } from './evidence/evidence.ts'
import { isRingState } from './member-record.ts'

/** The facts that this node knows about a member. `standingOf` says what they mean. */
export interface Member {
  /** The part that nodes tell each other. */
  record: MemberRecord
  /** Signs that the process of a dead member has ended. */
  evidence: readonly Evidence[]
  /** Such signs that the `EvidenceRules` do not accept. */
  doubtedEvidence: readonly Evidence[]
  wasLinked: boolean
  /** Whether this incarnation has been in the ring of this node. */
  wasInRing: boolean
  /** Whether it has been gone for as long as this node knows it. */
  isHearsay: boolean
  /** Whether this node has known an earlier incarnation. */
  hasRestarted: boolean
  /** When the last link closed. If there was none, when this node learned of the member. */
  unlinkedSinceMs: number
  /** When it died or left. */
  goneSinceMs: number
  /** Until then, the counts of a member that has refuted its death may still be on their way. */
  returningUntilMs: number
}

export function newMember(record: MemberRecord, isLinked: boolean, nowMs: number): Member {
  return {
    record,
    evidence: [],
    doubtedEvidence: [],
    wasLinked: isLinked,
    wasInRing: isRingState(record.state),
    isHearsay: isGone(record.state),
    hasRestarted: false,
    unlinkedSinceMs: nowMs,
    goneSinceMs: nowMs,
    returningUntilMs: Number.NEGATIVE_INFINITY,
  }
}

/** What a new record says has happened to a member. */
export type Transition =
  /** This node did not know the member. */
  | 'found'
  /** A new process has its identity. */
  | 'restarted'
  /** From `joining` to `active`. */
  | 'joined'
  /** It has refuted its death. */
  | 'returned'
  /** This node has ended its own suspicion, without a refutation. */
  | 'heard again'
  /** Any other change of the state, such as a suspicion, a death or a leave. */
  | 'changed'
  /** The state is the same. */
  | 'repeated'

function transitionOf(before: MemberRecord, after: MemberRecord): Transition {
  if (after.incarnation > before.incarnation) return 'restarted'
  if (after.state === before.state) return 'repeated'
  if (isGone(after.state)) return 'changed'
  if (before.state === 'joining' && after.state === 'active') return 'joined'
  if (before.state === 'dead') return 'returned'
  const isRefuted = after.refutation > before.refutation
  return before.state === 'suspect' && !isRefuted ? 'heard again' : 'changed'
}

/**
 * Whether the transition to this state counts as contact with the member. `heard again` does not: the
 * contact that has caused it is recorded already, and is older than now if a peer has relayed it.
 */
export function isSignOfLife(transition: Transition, state: MemberState): boolean {
  if (transition === 'repeated' || transition === 'heard again') return false
  return state === 'joining' || state === 'active'
}

/** Gives a member its next record, and updates the facts that follow from it. */
export function applyRecord(member: Member, record: MemberRecord, nowMs: number): Transition {
  const transition = transitionOf(member.record, record)
  member.record = record
  if (transition === 'restarted') {
    member.hasRestarted = true
    member.wasInRing = false
  }
  if (isRingState(record.state)) member.wasInRing = true
  if (isGone(record.state)) member.goneSinceMs = nowMs
  else member.isHearsay = false
  if (transition === 'restarted' || !isGone(record.state)) dropEvidence(member)
  return transition
}

/** The member has shown that it is alive. */
export function dropEvidence(member: Member, isKept = (_kind: Evidence) => false): void {
  member.evidence = member.evidence.filter(isKept)
  member.doubtedEvidence = member.doubtedEvidence.filter(isKept)
}
