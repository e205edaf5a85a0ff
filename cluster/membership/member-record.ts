import { MEMBER_STATES, type MemberRecord, type MemberState } from '../message.ts'

/** Whether the ring includes members in this state. */
export function isRingState(state: MemberState): boolean {
  return state === 'active' || state === 'suspect'
}

/** Whether `a` overrides `b`: a strict order on (incarnation, refutation, state). */
export function isNewerRecord(a: MemberRecord, b: MemberRecord): boolean {
  if (a.incarnation !== b.incarnation) return a.incarnation > b.incarnation
  if (a.refutation !== b.refutation) return a.refutation > b.refutation
  if (a.state === b.state) return false
  return MEMBER_STATES.indexOf(a.state) > MEMBER_STATES.indexOf(b.state)
}

/** Whether the rumour says that the known incarnation of a member is suspect or dead. */
export function isAccusation(rumour: MemberRecord, known: MemberRecord | undefined): boolean {
  const accuses = rumour.state === 'suspect' || rumour.state === 'dead'
  return accuses && rumour.incarnation === known?.incarnation
}
