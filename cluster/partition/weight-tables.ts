import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { isGone, type WeightReport } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { WEIGHT_TABLES_MAX } from '../wire/resource-limits.ts'
import type { PartitionShare } from './partition-policy.ts'
import {
  compareTables,
  EQUAL_WEIGHTS,
  IndexedWeightTable,
  type TableId,
  type WeightTable,
  weightsByDemand,
} from './weight-table.ts'

/**
 * Minimum time between two weight proposals. Shorter: the weights follow the demand more closely,
 * but more frames are sent.
 */
export const WEIGHT_PROPOSAL_INTERVAL_MS = 10_000
/** Gossip intervals after which about two thirds of the measured demand have decayed. */
const DEMAND_DECAY_INTERVALS = 32

/** The report of one incarnation of a member. */
interface MemberWeightReport extends WeightReport {
  readonly incarnation: number
}

/**
 * Agrees on the weight of each member before a partition occurs. The weights of all sides must sum
 * to at most 1, whatever gossip was lost (invariant 14). A node may hold several tables at once,
 * and weighs a side by the table that gives it the least. There are only two rules:
 *
 * - A node accepts a table that is later than its earliest one.
 * - A node retires the tables before a given one only when every member that may be alive has
 *   reported that it holds that one.
 *
 * There is then always a table that all members hold. Proof: let K be the latest among the earliest
 * tables of all nodes. The node whose earliest table is K has retired those before it, so all
 * members held K at some time. A node that had retired K would have a later one as its earliest. No
 * side therefore takes more than K gives it, and the parts of K sum to the whole. In a partition
 * the other side sends no reports, so the tables stay as they are.
 *
 * The first member of the ring proposes tables and sends its proposals to all members. This only
 * matters for progress: several proposals at once, or none, do no harm.
 */
export class PartitionWeightTables {
  readonly #membership: Membership
  readonly #outbox: Outbox
  /** Earliest first; never empty. */
  #tables: IndexedWeightTable[] = [new IndexedWeightTable(EQUAL_WEIGHTS)]
  readonly #reports = new Map<NodeId, MemberWeightReport>()
  /** Peers that have got tables since their last report. In a large cluster, reports are rare. */
  readonly #unreported = new Set<NodeId>()
  /** Allowed checks of this node's clients. Decays with each tick. */
  #demand = 0
  #lastProposalMs = Number.NEGATIVE_INFINITY

  constructor(membership: Membership, outbox: Outbox) {
    this.#membership = membership
    this.#outbox = outbox
  }

  /**
   * Counts admitted checks as demand, which determines this node's weight in a partition. Called
   * for rules with weights by demand.
   */
  recordDemand(): void {
    this.#demand += 1
  }

  /** This node's report about itself. Undefined while no rule uses weights by demand. */
  get report(): WeightReport | undefined {
    const demand = Math.min(Math.round(this.#demand), DEMAND_MAX)
    if (demand === 0 && this.#latest.version === 0) return undefined
    return { demand, tables: this.tableIds }
  }

  /** The tables in use, earliest first. */
  get tableIds(): readonly TableId[] {
    return this.#tables.map(({ version, digest }) => ({ version, digest }))
  }

  /** The weight of the reached members among all, by the table that gives them the least. */
  share(reached: Iterable<NodeId>, members: Iterable<NodeId>): PartitionShare {
    const shares = this.#tables.map((table) => {
      return { reached: table.sumParts(reached), members: table.sumParts(members) }
    })
    return shares.reduce((least, share) => {
      return share.reached * least.members < least.reached * share.members ? share : least
    })
  }

  onReport(from: NodeId, incarnation: number, report: WeightReport): void {
    this.#reports.set(from, { incarnation, ...report })
    this.#unreported.delete(from)
  }

  /** Called with the tables of a peer. */
  onTables(tables: readonly WeightTable[]): void {
    for (const table of tables) this.#accept(new IndexedWeightTable(table))
  }

  /** A new link: the peer may lack tables that this node uses. */
  onLinkUp(peer: NodeId): void {
    if (this.#latest.version > 0) this.#sendTables(peer)
  }

  onLinkDown(peer: NodeId): void {
    this.#unreported.delete(peer)
  }

  /** Call once per gossip interval. */
  tick(nowMs: number): void {
    this.#demand -= this.#demand / DEMAND_DECAY_INTERVALS
    for (const id of this.#reports.keys()) {
      if (this.#membership.record(id) === undefined) this.#reports.delete(id)
    }
    if (this.report === undefined && this.#reports.size === 0) return
    const others = this.#otherMembers()
    this.#retire(others)
    const [first] = this.#membership.placement.members
    const isFirst = first === this.#membership.self.id
    if (isFirst) this.#propose(others, nowMs)
    for (const peer of this.#membership.linkedPeers()) {
      if (this.#membership.mode.isLarge && this.#unreported.has(peer)) continue
      const lacking = this.#tables.filter((table) => !this.#hasTable(peer, table))
      // Each node makes sure that its peers have its earliest table. The first member distributes
      // all others, so it also gets all tables.
      const isResponsible = isFirst || peer === first || lacking[0] === this.#tables[0]
      if (lacking.length > 0 && isResponsible) this.#sendTables(peer)
    }
  }

  get #latest(): IndexedWeightTable {
    return this.#tables.at(-1) as IndexedWeightTable
  }

  /** All other members that decide checks, or may do so soon. */
  #otherMembers(): NodeId[] {
    const { records, self } = this.#membership
    const mayBeAlive = this.#membership.possiblyAlive()
    return records
      .filter(({ id, state }) => id !== self.id && (mayBeAlive.has(id) || !isGone(state)))
      .map(({ id }) => id)
  }

  /** The report of the member's current incarnation, which starts with equal weights. */
  #reportOf(id: NodeId): WeightReport {
    const report = this.#reports.get(id)
    const isCurrent = report?.incarnation === this.#membership.record(id)?.incarnation
    return report !== undefined && isCurrent ? report : NO_REPORT
  }

  #hasTable(id: NodeId, table: TableId): boolean {
    return this.#reportOf(id).tables.some((held) => compareTables(held, table) === 0)
  }

  #accept(table: IndexedWeightTable): void {
    const [earliest] = this.#tables as [IndexedWeightTable]
    if (compareTables(table, earliest) <= 0 || this.#tables.length >= WEIGHT_TABLES_MAX) return
    if (this.#tables.some((held) => compareTables(held, table) === 0)) return
    this.#tables = [...this.#tables, table].sort(compareTables)
  }

  #retire(others: readonly NodeId[]): void {
    const agreed = this.#tables.findLastIndex((table) =>
      others.every((id) => this.#hasTable(id, table)),
    )
    if (agreed > 0) this.#tables = this.#tables.slice(agreed)
  }

  /**
   * Proposes other weights if the demand has changed enough, all members are reachable and all hold
   * the same table.
   */
  #propose(others: readonly NodeId[], nowMs: number): void {
    const { self } = this.#membership
    const isStable =
      self.state === 'active' &&
      nowMs - this.#lastProposalMs >= WEIGHT_PROPOSAL_INTERVAL_MS &&
      this.#membership.unreachable(nowMs).size === 0 &&
      this.#tables.length === 1 &&
      this.#latest.version < VERSION_MAX &&
      others.every(
        (id) => this.#reportOf(id).tables.length === 1 && this.#hasTable(id, this.#latest),
      )
    if (!isStable) return
    const demands = new Map([[self.id, this.report?.demand ?? 0]])
    for (const id of others) demands.set(id, this.#reportOf(id).demand)
    const proposal = new IndexedWeightTable(weightsByDemand(this.#latest.version + 1, demands))
    if (!proposal.differsFrom(this.#latest, demands.keys())) return
    this.#lastProposalMs = nowMs
    this.#accept(proposal)
  }

  #sendTables(peer: NodeId): void {
    this.#unreported.add(peer)
    this.#outbox.send(peer, { type: 'weights', tables: this.#tables.map(({ table }) => table) })
  }
}

/**
 * Maximum values on the wire. With one proposal every ten seconds, versions last for a thousand
 * years.
 */
const DEMAND_MAX = 0xffff_ffff
const VERSION_MAX = 0xffff_ffff
const NO_REPORT: WeightReport = { demand: 0, tables: [new IndexedWeightTable(EQUAL_WEIGHTS)] }
