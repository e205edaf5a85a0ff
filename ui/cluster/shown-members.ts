import type { OverviewMember } from '../../src/insight/overview/cluster-overview.ts'
import {
  type Condition,
  conditionOf,
  isSafeToForget,
  seesSplit,
} from '../../src/insight/overview/member-condition.ts'

/** A member with what the page says about it. */
export interface ShownMember extends OverviewMember {
  readonly condition: Condition
  readonly canBeForgotten: boolean
}

/** `demoPages` has the names of the nodes that the demo knows to be running. */
export function shownMembers(
  members: readonly OverviewMember[],
  demoPages: ReadonlyMap<string, string>,
): ShownMember[] {
  const ownReport = members.find(({ self }) => self)?.report
  const isSplit = !ownReport || seesSplit(ownReport)
  return members.map((member) => {
    const mayRun = isSplit || demoPages.has(member.name)
    const canBeForgotten = isSafeToForget(member, mayRun)
    return { ...member, condition: conditionOf(member, mayRun), canBeForgotten }
  })
}
