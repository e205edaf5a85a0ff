import type { NodeDescription, Settings } from '../../../cluster/message.ts'
import { limitFraction, partitionLimit } from '../../../cluster/partition/partition-policy.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import { ruleOfSharedTable } from '../../core/limiter/tables/shared-table.ts'
import type { Node } from '../../core/node/node.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { RuleForwards } from '../../telemetry/metrics/overshoot-metrics.ts'
import type { MissingMember } from '../../telemetry/timeline/timeline.ts'
import type { JoinProblem } from '../cluster/join-problems.ts'
import { reportRefusal, reportRefusedLink } from '../cluster/refusal-text.ts'
import type {
  MemberReport,
  MemberStatus,
  NodeStatus,
  NoticeableOvershoot,
  Readiness,
} from '../node-api.ts'
import { clusterStatus } from './cluster-status.ts'

/** The fields of the status that the core does not know. `Status` collects them. */
export interface EdgeStatus extends Readiness {
  readonly rules: NodeStatus['rules']
  readonly lagMs: number
  readonly clockErrorMs: number
  readonly joinProblems: readonly JoinProblem[]
  readonly overloaded: number
  readonly unknownRules: readonly string[]
  readonly overshootForwards: readonly RuleForwards[]
  readonly noticeableOvershoots: readonly NoticeableOvershoot[]
  readonly missing: readonly MissingMember[]
}

export function nodeStatus(
  { replica, limiter }: Node,
  edge: EdgeStatus,
  nowMs: number,
): NodeStatus {
  const { node, id, view, members } = clusterStatus(replica, nowMs)
  const leasedRules = leasedRulesOf(limiter)
  const lostCopies = replica.lostCopies.members.map(
    (lost) => replica.membership.record(lost)?.name ?? lost,
  )
  return {
    node,
    id,
    ready: edge.ready,
    state: edge.state,
    rules: edge.rules,
    keys: fullestTable(limiter),
    lagMs: edge.lagMs,
    clockErrorMs: edge.clockErrorMs,
    partition: partitionStatus(replica, nowMs),
    view,
    settings: settingsOf(replica.peerMetadata.own),
    members: members.map((member) => memberReport(replica, member)),
    incompatiblePeers: replica.peerMetadata.incompatiblePeers().map((peer) => {
      return { id: peer, release: replica.peerMetadata.release(peer) ?? null }
    }),
    ...refusalStatus(replica),
    joinProblems: edge.joinProblems,
    overloaded: edge.overloaded,
    ...(edge.unknownRules.length > 0 && { unknownRules: edge.unknownRules }),
    ...(edge.overshootForwards.length > 0 && { overshootForwards: edge.overshootForwards }),
    ...(edge.noticeableOvershoots.length > 0 && {
      noticeableOvershoots: edge.noticeableOvershoots,
    }),
    missing: edge.missing,
    isLarge: replica.membership.mode.isLarge,
    ...(lostCopies.length > 0 && { lostCopies }),
    ...(leasedRules.length > 0 && { leasedRules }),
    managedLimits: {
      count: replica.entries.versions.table.size,
      complete: !replica.entries.isIncomplete,
    },
  }
}

/** Fraction of the limits that this node may admit now. It is 1 while there is no partition. */
export function partitionWeight({ reachability, membership }: Replica, nowMs: number): number {
  return limitFraction(
    partitionLimit('share', reachability.reachableFor(membership.self.id, nowMs)),
  )
}

/** How far the clocks of linked peers are ahead of this node's, by the names of the peers. */
export function clockOffsetsMs({ membership, clockOffsets }: Replica): Map<string, number> {
  const offsets = new Map<string, number>()
  for (const id of membership.linkedPeers()) {
    const offsetMs = clockOffsets.offsetMs(id)
    const name = membership.record(id)?.name
    if (offsetMs !== undefined && name !== undefined) offsets.set(name, offsetMs)
  }
  return offsets
}

/** A seed that leads to another cluster is no problem of a node that has found its own. */
function refusalStatus({ refusals }: Replica): Pick<NodeStatus, 'isRefused' | 'refusals'> {
  const { isRefused, peers, addresses } = refusals
  const reports = [
    ...[...peers.values()].flatMap((refusal) => reportRefusal(refusal) ?? []),
    ...(isRefused ? addresses.map(reportRefusedLink) : []),
  ]
  return { ...(isRefused && { isRefused }), ...(reports.length > 0 && { refusals: reports }) }
}

function partitionStatus(replica: Replica, nowMs: number): NodeStatus['partition'] {
  const { reached, members } = replica.reachability.reachableFor(replica.membership.self.id, nowMs)
  return { reached, members }
}

function memberReport(
  { membership, peerMetadata, clockOffsets }: Replica,
  member: MemberStatus,
): MemberReport {
  const id = member.id as NodeId
  if (member.self) {
    return {
      ...member,
      view: membership.placement.view,
      clockOffsetMs: 0,
      settings: settingsOf(peerMetadata.own),
    }
  }
  const metadata = peerMetadata.get(id)
  // In a large cluster, a peer sends its ring only now and then.
  const isOutdated = membership.mode.isLarge && (metadata?.viewMs ?? 0) < membership.ringChangedMs
  return {
    ...member,
    view: isOutdated ? null : (metadata?.view ?? null),
    clockOffsetMs: clockOffsets.offsetMs(id) ?? null,
    settings: settingsOf(metadata?.description),
  }
}

function settingsOf(description: NodeDescription | undefined): Settings | null {
  if (description === undefined) return null
  const { release, keyPlacement, region, zone, capacity, counters, ...rest } = description
  const { isDraining, isStarting, hashesSinceMs, ...settings } = rest
  return settings
}

function leasedRulesOf({ rules }: Limiter): string[] {
  const leased = [...rules].filter(({ rule, hasAllotments }) => hasAllotments && !rule.isInternal)
  return [...new Set(leased.map(({ rule }) => ruleNameOf(rule.name)))]
}

function fullestTable(limiter: Limiter): NodeStatus['keys'] {
  let fullest: NodeStatus['keys'] = null
  for (const { rule, store } of limiter.rules) {
    const { rowCount, rowsMax } = store.table
    const isFuller = fullest === null || rowCount / rowsMax > fullest.rows / fullest.rowsMax
    const sharedBy = ruleOfSharedTable(rule.name)
    const isCounted = sharedBy !== undefined || rule.isInternal !== true
    const isMissing = limiter.rule(sharedBy ?? rule.name) === undefined
    if (isCounted && isFuller && !isMissing)
      fullest = { rule: sharedBy ?? rule.name, rows: rowCount, rowsMax }
  }
  return fullest
}
