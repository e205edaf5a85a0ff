import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import type { Forgotten, RefusedOrder } from '../../runtime/cluster/cluster-admin.ts'
import type { ClusterQueries } from '../../runtime/cluster/cluster-queries.ts'
import type { NodeStatus, RunningNode } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'
import type { MissingMember, Timeline } from '../../telemetry/timeline/timeline.ts'
import { ownProblems } from './doctor-checks.ts'

const HEALTH = 'health'
const FORGET = 'forget missing'
/** The live page asks every second, so it cannot wait long for a node that hangs. */
const TIMEOUT_MS = 500
/** Limits without effect in a status. */
const PROBLEMS_MAX = 100

export interface ClusterHealthDependencies {
  readonly node: Pick<RunningNode, 'status' | 'forget'> & {
    readonly timeline: Pick<Timeline, 'forget'>
    timeMs(): number
  }
  readonly limits: Pick<ManagedLimits, 'problems' | 'size'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  readonly adaptiveLimits: { list(): NonNullable<NodeStatus['adaptiveLimits']> }
}

/** What a node says about itself to others. */
interface HealthReport {
  readonly problems: readonly DoctorResult[]
  readonly missing: readonly MissingMember[]
}

/** Collects what `weir doctor` and the live page check: also what only other nodes know. */
export class ClusterHealth {
  readonly #dependencies: ClusterHealthDependencies

  constructor(dependencies: ClusterHealthDependencies) {
    this.#dependencies = dependencies
    const { node, queries } = dependencies
    queries.report(HEALTH, (): HealthReport => {
      const status = node.status()
      return { problems: ownProblems(status), missing: status.missing ?? [] }
    })
    queries.report(FORGET, (member) => {
      if (typeof member !== 'string') return undefined
      return node.timeline.forget(member, node.timeMs()) ?? null
    })
  }

  async status(): Promise<NodeStatus> {
    const { node, limits, queries } = this.#dependencies
    const { reports } = await queries.ask(HEALTH, null, TIMEOUT_MS)
    const status = node.status()
    const others = reports.flatMap(({ id, node: name, value }) => {
      return id !== status.id && isHealthReport(value) ? [{ name, ...value }] : []
    })
    const missing = [...(status.missing ?? []), ...others.flatMap((other) => other.missing)]
    const { complete = true } = status.managedLimits ?? {}
    const withoutEffect = limits.problems.slice(0, PROBLEMS_MAX)
    return {
      ...status,
      missing: [...new Map(missing.map((member) => [member.id, member])).values()],
      nodeProblems: others.flatMap(({ name, problems }) => {
        return problems.map((problem) => ({ node: name, ...problem }))
      }),
      adaptiveLimits: this.#dependencies.adaptiveLimits.list(),
      // The node also counts entries that are no limits, such as rollouts.
      managedLimits: { count: limits.size, complete, withoutEffect },
    }
  }

  /** Forgets a dead member, also if the membership has already dropped it. */
  async forget(member: string): Promise<Forgotten | RefusedOrder> {
    const { node, queries } = this.#dependencies
    const result = node.forget(member)
    if (result.type === 'refused' && result.code !== 'unknown_member') return result
    const { reports } = await queries.ask(FORGET, member)
    const found = reports.map(({ value }) => value).find(isMissingMember)
    if (result.type === 'forgotten' || found === undefined) return result
    return { type: 'forgotten', id: found.id, name: found.name }
  }
}

/** Nodes of later releases may report something else. */
function isHealthReport(value: unknown): value is HealthReport {
  const { problems, missing } = Object(value) as Readonly<Record<string, unknown>>
  const isList = Array.isArray(problems) && problems.every(isResult)
  return isList && Array.isArray(missing) && missing.every(isMissingMember)
}

function isResult(value: unknown): value is DoctorResult {
  const { check, result, detail, mend } = Object(value) as Readonly<Record<string, unknown>>
  const isKnown = result === 'warn' || result === 'fail'
  return isKnown && [check, detail, mend].every((text) => typeof text === 'string')
}

function isMissingMember(value: unknown): value is MissingMember {
  const { id, name, since } = Object(value) as Readonly<Record<string, unknown>>
  return [id, name, since].every((text) => typeof text === 'string')
}
