import type { MemberStatus, NodeStatus } from '../../runtime/node-api.ts'

/** How people see the state of a member, from best to worst. */
export type Condition = 'running' | 'joining' | 'silent' | 'unreachable' | 'failed' | 'left'

type Member = Pick<MemberStatus, 'state' | 'self' | 'linked' | 'heardMsAgo'>

/** Whether a node cannot reach members for whose end it has no evidence. */
export function seesSplit({ partition }: Pick<NodeStatus, 'partition'>): boolean {
  return partition.reached < partition.members
}

/** Whether a member is dead and has no share of the limits, so that forgetting it is safe. */
export function isSafeToForget({ state, linked }: Member, isSplit: boolean): boolean {
  return state === 'dead' && !linked && !isSplit
}

/**
 * A lost link shows a failure at once, so operators see it before the cluster declares the member
 * dead and moves its keys. A dead member may still run behind a split, and is then `unreachable`. So is
 * one that this node knows nothing about, for example because a long split has removed it.
 */
export function conditionOf(member: Member, isSplit: boolean): Condition {
  const { state, self, linked, heardMsAgo } = member
  if (state === 'dead')
    return isSafeToForget(member, isSplit) && heardMsAgo !== null ? 'failed' : 'unreachable'
  if (state === 'left') return 'left'
  if (state === 'suspect' || !(self || linked)) return 'silent'
  return state === 'joining' ? 'joining' : 'running'
}

export const CONDITION_TEXTS: Readonly<Record<Condition, string>> = {
  running: 'running',
  joining: 'joining',
  silent: 'no answer',
  unreachable: 'unreachable',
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
