import type { MemberStatus } from '../../runtime/node-api.ts'

/** How people see the state of a member, from best to worst. */
export type Condition = 'running' | 'joining' | 'silent' | 'failed' | 'left'

/**
 * A lost link shows a failure at once, so operators see it before the cluster declares the member
 * dead and moves its keys.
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

/** Whether the live page shows a member. It hides one that has stopped normally after a minute. */
export function isShown({
  state,
  heardMsAgo,
}: Pick<MemberStatus, 'state' | 'heardMsAgo'>): boolean {
  return state !== 'left' || (heardMsAgo !== null && heardMsAgo < LEFT_SHOWN_MS)
}

const LEFT_SHOWN_MS = 60_000
