import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import type { ClusterAdmin, Forgotten, RefusedOrder } from '../../runtime/cluster/cluster-admin.ts'
import { type ClusterQueries, defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import {
  isText,
  listOf,
  oneOf,
  optional,
  orNull,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import type { KeyringStatus, NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { MissingMember, Timeline } from '../../telemetry/timeline/timeline.ts'
import { ownProblems } from './doctor-checks.ts'

/** Maximum number of limits without effect that a status lists. */
const PROBLEMS_MAX = 100

export interface ClusterHealthDependencies {
  readonly status: Pick<Status, 'node'>
  readonly clusterAdmin: Pick<ClusterAdmin, 'forget'>
  readonly timeline: Pick<Timeline, 'forget'>
  readonly nowMs: () => number
  readonly limits: Pick<ManagedLimits, 'problems' | 'size'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly adaptiveLimits: { list(): NonNullable<NodeStatus['adaptiveLimits']> }
  /** See `NodeStatus.restartsAlone`. */
  readonly restartsAlone?: (() => boolean) | undefined
  readonly metrics?: { readonly damagedFiles: { readonly paths: readonly string[] } }
  readonly startProblems?: { readonly current: NodeStatus['startProblem'] }
  /** Absent without a secret file. */
  readonly keyring?: { readonly status: KeyringStatus } | undefined
}

/** What a node says about itself to others. */
interface HealthReport {
  readonly problems: readonly DoctorResult[]
  readonly missing: readonly MissingMember[]
  /** Absent without a secret file. */
  readonly keyring?: KeyringStatus | undefined
}

const isProblem = withFields<DoctorResult>({
  check: isText,
  result: oneOf(['warn', 'fail']),
  detail: isText,
  mend: isText,
})
const isMissingMember = withFields<MissingMember>({ id: isText, name: isText, since: isText })
const isKeyring = withFields<KeyringStatus>({ keys: listOf(isText), refused: optional(isText) })

const HEALTH = defineQuery({
  subject: 'health',
  isQuestion: (question) => question === null,
  isReport: withFields<HealthReport>({
    problems: listOf(isProblem),
    missing: listOf(isMissingMember),
    keyring: optional(isKeyring),
  }),
  // The live page asks every second, so it cannot wait long for a node that hangs.
  timeoutMs: 500,
})

/** The question names a member. A node reports null if it does not miss that member. */
const FORGET_MISSING = defineQuery({
  subject: 'forget missing',
  isQuestion: isText,
  isReport: orNull(isMissingMember),
})

/**
 * Collects the status that `weir doctor` and the live page check, with the problems of other nodes.
 */
export class ClusterHealth {
  readonly #dependencies: ClusterHealthDependencies

  constructor(dependencies: ClusterHealthDependencies) {
    this.#dependencies = dependencies
    const { queries, timeline, nowMs } = dependencies
    queries.answer(HEALTH, () => {
      const status = this.#ownStatus()
      const keyring = dependencies.keyring?.status
      return { problems: ownProblems(status), missing: status.missing ?? [], keyring }
    })
    queries.answer(FORGET_MISSING, (member) => timeline.forget(member, nowMs()) ?? null)
  }

  #ownStatus(): NodeStatus {
    const { status, restartsAlone, startProblems, metrics } = this.#dependencies
    const startProblem = startProblems?.current
    const damagedFiles = metrics?.damagedFiles.paths ?? []
    return {
      ...status.node(),
      ...(damagedFiles.length > 0 && { damagedFiles }),
      ...(restartsAlone?.() && { restartsAlone: true }),
      ...(startProblem !== undefined && { startProblem }),
    }
  }

  async status(): Promise<NodeStatus> {
    const { limits, queries } = this.#dependencies
    const { reports } = await queries.ask(HEALTH, null)
    const status = this.#ownStatus()
    const others = reports.flatMap(({ id, node: name, value }) => {
      return id !== status.id ? [{ ...value, name }] : []
    })
    const missing = [...(status.missing ?? []), ...others.flatMap((other) => other.missing)]
    const { complete } = status.managedLimits
    const withoutEffect = limits.problems.slice(0, PROBLEMS_MAX)
    return {
      ...status,
      missing: [...new Map(missing.map((member) => [member.id, member])).values()],
      nodeProblems: others.flatMap(({ name, problems }) => {
        return problems.map((problem) => ({ node: name, ...problem }))
      }),
      keyrings: reports.flatMap(({ id, value: { keyring } }) => {
        return keyring === undefined ? [] : [{ ...keyring, id }]
      }),
      adaptiveLimits: this.#dependencies.adaptiveLimits.list(),
      // Replaces the node's own count, which includes entries that are not limits, such as
      // rollouts.
      managedLimits: { count: limits.size, complete, withoutEffect },
    }
  }

  /** Forgets a dead member, also if the membership has already dropped it. */
  async forget(member: string): Promise<Forgotten | RefusedOrder> {
    const { clusterAdmin, queries } = this.#dependencies
    const result = clusterAdmin.forget(member)
    if (result.type === 'refused' && result.code !== 'unknown_member') return result
    const { reports } = await queries.ask(FORGET_MISSING, member)
    const found = reports.map(({ value }) => value).find((value) => value !== null)
    if (result.type === 'forgotten' || found === undefined) return result
    return { type: 'forgotten', id: found.id, name: found.name }
  }
}
