import type { Replica } from '../../../cluster/replica.ts'
import type { Placement } from '../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { type ClusterQueries, defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import type { JoinProblem } from '../../runtime/cluster/join-problems.ts'
import { isCount, isText, listOf, orNull, withFields } from '../../runtime/cluster/node-reports.ts'
import type { MemberStatus } from '../../runtime/node-api.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import {
  type AnswersPerSecond,
  RECENT_SECONDS_MAX,
} from '../../telemetry/metrics/recent-answers.ts'
import { ClusterHealth, type ClusterHealthDependencies } from '../health/cluster-health.ts'

const ADMIN_LENGTH_MAX = 350

export interface OverviewMember extends Omit<MemberStatus, 'addresses'> {
  /** The fraction of all keys that it owns. */
  readonly share: number
  /** Null if it has not answered. */
  readonly report: OverviewReport | null
}

/** The whole cluster, as the live page shows it. */
export interface Overview {
  readonly node: string
  readonly members: readonly OverviewMember[]
  /** The owner of each of 360 equal sectors of the ring, as an index into `members`. */
  readonly ring: readonly number[]
  readonly rules: readonly string[]
  /** Why this node is alone, although it has seeds. Otherwise empty. */
  readonly joinProblems: readonly JoinProblem[]
}

/** What each node says about itself on the live page. */
interface OverviewReport {
  /** The largest delay of a tick in the last seconds. */
  readonly lagMs: number
  /** `members`: those that may be alive. `reached`: those of them that the node can reach. */
  readonly partition: { readonly reached: number; readonly members: number }
  /** The address of its admin server. Null if it has none. */
  readonly admin: string | null
  readonly recent: AnswersPerSecond
}

const hasColumns = withFields<AnswersPerSecond>({
  lastSecond: isCount,
  answers: listOf(isCount),
  refused: listOf(isCount),
  degraded: listOf(isCount),
  partitioned: listOf(isCount),
  overshootBound: listOf(isCount),
  overshootRule: listOf(isText),
  bounded: listOf(isCount),
  atOnce: listOf(isCount),
})

/** Each column has one value for each second, so all have the same length. */
function isAnswersPerSecond(value: unknown): boolean {
  if (!hasColumns(value) || value.answers.length >= RECENT_SECONDS_MAX) return false
  const { answers, refused, degraded, partitioned, overshootBound, bounded, atOnce } = value
  const others = [refused, degraded, partitioned, overshootBound, bounded, atOnce]
  return [...others, value.overshootRule].every((column) => column.length === answers.length)
}

/** The question is the number of recent seconds that a report contains. */
const OVERVIEW = defineQuery({
  subject: 'overview',
  isQuestion: (seconds): seconds is number =>
    isCount(seconds) && Number.isInteger(seconds) && seconds >= 1,
  isReport: withFields<OverviewReport>({
    lagMs: isCount,
    partition: withFields<OverviewReport['partition']>({ reached: isCount, members: isCount }),
    admin: orNull(isText),
    recent: isAnswersPerSecond,
  }),
  // The live page asks every second, so it cannot wait long for a node that hangs.
  timeoutMs: 500,
})

export interface ClusterOverviewDependencies extends ClusterHealthDependencies {
  readonly status: Pick<Status, 'node' | 'book' | 'cluster'>
  readonly replica: Pick<Replica, 'membership'>
  readonly queries: ClusterQueries
  readonly metrics: Pick<Metrics, 'checks' | 'damagedFiles'>
}

/** Collects the reports of all nodes for the live page. */
export class ClusterOverview {
  readonly #dependencies: ClusterOverviewDependencies
  readonly #ring = new RingSectorsReader()
  readonly health: ClusterHealth
  #adminUrl: string | null = null

  constructor(dependencies: ClusterOverviewDependencies) {
    this.#dependencies = dependencies
    this.health = new ClusterHealth(dependencies)
    dependencies.queries.answer(OVERVIEW, (seconds) => this.#report(seconds))
  }

  /** Call it when the admin server of this node listens. The live page links to it. */
  showAdminUrl(url: string): void {
    this.#adminUrl = url
  }

  /** `seconds`: how many of the last seconds the reports contain. */
  async read(seconds: number): Promise<Overview> {
    const { status, replica, queries } = this.#dependencies
    const { reports } = await queries.ask(OVERVIEW, seconds)
    const reportOf = new Map(reports.map(({ id, value }) => [id, shownReport(value)]))
    // Read after the wait, so that a node that has died in the meantime is not shown as linked.
    const { node: name, members } = status.cluster()
    const { owners, shares } = this.#ring.read(replica.membership.placement)
    const indexOf = new Map(members.map(({ id }, index) => [id, index]))
    return {
      node: name,
      members: members.map(({ addresses, ...member }) => {
        const id = member.id as NodeId
        return { ...member, share: shares.get(id) ?? 0, report: reportOf.get(id) ?? null }
      }),
      ring: owners.map((owner) => indexOf.get(owner) ?? -1),
      rules: status.book.definitions.map((rule) => rule.name),
      joinProblems: status.node().joinProblems ?? [],
    }
  }

  #report(seconds: number): OverviewReport {
    const { status, metrics } = this.#dependencies
    const { lagMs, partition } = status.node()
    const recent = metrics.checks.recentAnswers.last(Math.min(seconds, RECENT_SECONDS_MAX))
    return { lagMs, partition, admin: this.#adminUrl, recent }
  }
}

/** What the live page shows of a report: only the fields that this release knows. */
function shownReport({ lagMs, partition, admin, recent }: OverviewReport): OverviewReport {
  const { lastSecond, answers, refused, degraded, partitioned } = recent
  const { overshootBound, overshootRule, bounded, atOnce } = recent
  return {
    lagMs,
    partition: { reached: partition.reached, members: partition.members },
    admin: admin !== null && admin.length <= ADMIN_LENGTH_MAX ? admin : null,
    recent: {
      lastSecond,
      answers,
      refused,
      degraded,
      partitioned,
      overshootBound,
      overshootRule,
      bounded,
      atOnce,
    },
  }
}

/** Sectors of the ring, as many as a picture can show. */
const SECTORS = 360
/** Positions that are looked up in each sector. A share is exact to about one in a thousand. */
const SAMPLES_PER_SECTOR = 16
const POSITIONS = 2 ** 32

/** Which members own the positions of the ring. */
interface RingSectors {
  /** The member in the middle of each sector. */
  readonly owners: readonly NodeId[]
  /** The fraction of all positions that a member owns. */
  readonly shares: ReadonlyMap<NodeId, number>
}

/** Reads a ring once, and keeps the result until there is another one. */
class RingSectorsReader {
  #placement: Placement | undefined
  #sectors: RingSectors = { owners: [], shares: new Map() }

  read(placement: Placement): RingSectors {
    if (placement !== this.#placement) {
      this.#placement = placement
      this.#sectors = readSectors(placement)
    }
    return this.#sectors
  }
}

function readSectors(placement: Placement): RingSectors {
  const owners: NodeId[] = []
  const shares = new Map<NodeId, number>()
  const samples = SECTORS * SAMPLES_PER_SECTOR
  for (let sample = 0; sample < samples; sample++) {
    const owner = placement.owner(Math.floor(((sample + 0.5) / samples) * POSITIONS))
    if (owner === undefined) break
    shares.set(owner, (shares.get(owner) ?? 0) + 1 / samples)
    if (sample % SAMPLES_PER_SECTOR === SAMPLES_PER_SECTOR / 2) owners.push(owner)
  }
  return { owners, shares }
}
