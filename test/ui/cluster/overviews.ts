import type { Overview, OverviewMember } from '../../../src/insight/overview/cluster-overview.ts'
import type { AnswersPerSecond } from '../../../src/telemetry/metrics/recent-answers.ts'

/** A member that runs and is linked. */
export function member(name: string, changes: Partial<OverviewMember> = {}): OverviewMember {
  return {
    id: `id-${name}`,
    name,
    state: 'active',
    incarnation: 1,
    self: false,
    linked: true,
    heardMsAgo: 10,
    release: '0.2.0',
    protocolVersion: 2,
    share: 0.5,
    report: null,
    ...changes,
  }
}

/** `ring`: the owner of each sector, as an index into `members`. It determines the shares. */
export function overview(members: readonly OverviewMember[], ring: readonly number[]): Overview {
  const withShares = members.map((one, index) => {
    return { ...one, share: ring.filter((owner) => owner === index).length / ring.length }
  })
  return { node: members[0]?.name ?? '', members: withShares, ring, rules: [], joinProblems: [] }
}

/** The answers of a node until `lastSecond`. None was refused, and all are exact. */
export function recent(lastSecond: number, answers: readonly number[]): AnswersPerSecond {
  const none = answers.map(() => 0)
  const others = { refused: none, degraded: none, partitioned: none, overshootBound: none }
  const overshootRule = answers.map(() => '')
  return { lastSecond, answers, ...others, overshootRule, bounded: none, atOnce: none }
}
