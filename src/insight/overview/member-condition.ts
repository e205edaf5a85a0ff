import type { MemberStatus } from '../../runtime/node-api.ts'

/** How people see the state of a member, from best to worst. */
export type Condition = 'running' | 'joining' | 'silent' | 'failed' | 'left'

/**
 * A link that is lost tells of a failure at once. The cluster itself waits longer before it moves
 * keys.
 */
export function conditionOf({
  state,
  self,
  linked,
}: Pick<MemberStatus, 'state' | 'self' | 'linked'>): Condition {
  if (state === 'dead') return 'failed'
  if (state === 'left') return 'left'
  if (state === 'suspect' || !(self || linked)) return 'silent'
  return state === 'joining' ? 'joining' : 'running'
}

export const CONDITION_TEXTS: Readonly<Record<Condition, string>> = {
  running: 'running',
  joining: 'joining',
  silent: 'no answer',
  failed: 'failed',
  left: 'stopped',
}

/** Members that the live page shows. Those that have left in order are no news after a while. */
export function isShown({
  state,
  heardMsAgo,
}: Pick<MemberStatus, 'state' | 'heardMsAgo'>): boolean {
  return state !== 'left' || (heardMsAgo !== null && heardMsAgo < LEFT_SHOWN_MS)
}

const LEFT_SHOWN_MS = 60_000
