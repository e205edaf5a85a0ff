import type { Member } from './member.ts'
import type { Attendance } from './votes.ts'

/** A known member that was never linked counts as unreachable only after this time. */
export const FIRST_LINK_GRACE_MS = 2_000

interface Consequences {
  /** Whether the member owns keys. */
  readonly isInRing: boolean
  /**
   * A `present` member is on this side of a split, and an `absent` one may decide on another side.
   * Both may be alive, and have a share of every limit. One absent member makes answers `partitioned`.
   */
  readonly vote: Attendance
  /** Whether it counts as a node for the `ClusterMode`. */
  readonly isNode: boolean | 'if large'
}

/**
 * What a member is to this node, and what follows from that. The state in its record is what nodes
 * tell each other. The standing adds what this node has seen itself. The usual paths:
 *
 *     join, leave   joining → present → leaving → left
 *     crash         present → unreachable → ended
 *     split         present → unreachable → missing → (returning →) present
 *
 * `test/cluster/scripts/` shows them with their messages.
 */
export const STANDINGS = {
  /** It fetches the counts of its future keys. */
  joining: { isInRing: false, vote: 'none', isNode: true },
  /** A joiner of a large cluster that has fallen silent, while its link is open. */
  'silent joiner': { isInRing: false, vote: 'none', isNode: true },
  /** This node has just learned of it from a peer, and has had no time to open a link. */
  'heard of': { isInRing: true, vote: 'present', isNode: true },
  /** The same, but the peer says that it is dead. */
  'heard of as dead': { isInRing: false, vote: 'present', isNode: true },
  /** Active, and linked or this node itself. */
  present: { isInRing: true, vote: 'present', isNode: true },
  /** This node itself, while it joins or leaves. It may still have to decide checks. */
  'self without keys': { isInRing: false, vote: 'present', isNode: true },
  /** Suspect, or without a link. It keeps its keys, and fallbacks decide them. */
  unreachable: { isInRing: true, vote: 'absent', isNode: true },
  /** Declared dead after a silence. It may still run behind a split. */
  missing: { isInRing: false, vote: 'absent', isNode: true },
  /** Missing, with evidence that this node doubts. Only the policy `fair` acts on it. */
  'presumed ended': { isInRing: false, vote: 'absent', isNode: true },
  /** Back in a large cluster. Owners keep to their shares until its counts have arrived. */
  returning: { isInRing: true, vote: 'absent', isNode: true },
  /** Dead, with evidence that its process has ended. */
  ended: { isInRing: false, vote: 'none', isNode: false },
  /** It has given up its keys, and hands their counts over. It keeps a large cluster large. */
  leaving: { isInRing: false, vote: 'left', isNode: 'if large' },
  /** It has given up its keys and closed its link, or an operator has dismissed it. */
  left: { isInRing: false, vote: 'left', isNode: false },
} as const satisfies Record<string, Consequences>

export type Standing = keyof typeof STANDINGS

/** What a standing depends on, besides the facts about the member. */
export interface Circumstances {
  readonly isSelf: boolean
  readonly isLinked: boolean
  readonly isLarge: boolean
  /** Whether the member's vote has been `absent` until now. */
  readonly wasAbsent: boolean
  readonly nowMs: number
}

export function standingOf(member: Readonly<Member>, circumstances: Circumstances): Standing {
  const { isSelf, isLinked, wasAbsent, nowMs } = circumstances
  const { state } = member.record
  if (isSelf) return state === 'active' ? 'present' : 'self without keys'
  const awaitsFirstLink = !member.wasLinked && nowMs < firstLinkDueMs(member)
  switch (state) {
    case 'joining':
      return 'joining'
    case 'active':
    case 'suspect':
      if (awaitsFirstLink) return 'heard of'
      if (state === 'suspect' || !isLinked) return 'unreachable'
      return wasAbsent && nowMs < member.returningUntilMs ? 'returning' : 'present'
    case 'dead':
      if (isSilentJoiner(member, circumstances)) return 'silent joiner'
      if (member.evidence.length > 0) return 'ended'
      if (member.doubtedEvidence.length > 0) return 'presumed ended'
      return awaitsFirstLink ? 'heard of as dead' : 'missing'
    case 'left':
      return isLinked ? 'leaving' : 'left'
  }
}

/** When the standing ends by itself, even if no fact changes. */
export function standingEndMs(member: Readonly<Member>, standing: Standing): number {
  if (standing === 'heard of' || standing === 'heard of as dead') return firstLinkDueMs(member)
  return standing === 'returning' ? member.returningUntilMs : Number.POSITIVE_INFINITY
}

function firstLinkDueMs({ unlinkedSinceMs }: Readonly<Member>): number {
  return unlinkedSinceMs + FIRST_LINK_GRACE_MS
}

/**
 * A joiner that falls silent is usually `missing`: it may have become active behind a split. But in a
 * large cluster, joining is so much work that a pod with little processor time is silent for seconds.
 * While its link is open, this node assumes that it is still joining, and gives it no share.
 */
function isSilentJoiner(member: Readonly<Member>, circumstances: Circumstances): boolean {
  const { isLarge, isLinked, wasAbsent } = circumstances
  // A member that was cut off before this node started has never been in its ring either. But it may
  // have decided checks behind the split, so it keeps its share when its link opens. Evidence of its end
  // ends its absence, but does not make it a joiner.
  const wasCutOffEarlier = member.isHearsay && (wasAbsent || member.evidence.length > 0)
  return isLarge && isLinked && !member.wasInRing && !wasCutOffEarlier
}
