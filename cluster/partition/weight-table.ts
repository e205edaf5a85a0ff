import type { NodeId } from '../../crdt/node-id.ts'
import { memberHash } from '../ring/placement.ts'
import { WEIGHTED_MEMBERS_MAX } from '../wire/resource-limits.ts'

/**
 * Weight of a member with an average share of the demand, and minimum weight of a member without
 * demand.
 */
const WEIGHT_EQUAL_PARTS = 1_000
const WEIGHT_FLOOR_PARTS = 200
/** A smaller change of a weight does not justify a new weight table. */
const WEIGHT_CHANGE_PARTS_MIN = 100

/**
 * The weight of each member in a partition, in parts, by its recent demand. With N members and the
 * demand d_i of each, plus one so that no demand is 0:
 *
 *     parts_i = floor + (equal - floor) · N · d_i / Σ d        floor = a fifth of an equal share
 *
 * A member that is not in the table has an equal share, so the empty table gives equal weights. A
 * table never changes: other weights are a new table with a later version.
 */
export interface WeightTable {
  readonly version: number
  /** Ordered by id. */
  readonly members: readonly NodeId[]
  /** The parts of each member, in the order of `members`. */
  readonly parts: readonly number[]
}

/** Identifies a table by its content, to distinguish concurrent proposals with the same version. */
export interface TableId {
  readonly version: number
  readonly digest: number
}

/** The table of every node when it starts. */
export const EQUAL_WEIGHTS: WeightTable = { version: 0, members: [], parts: [] }

/** With more members than a table may contain, all weights are equal. */
export function weightsByDemand(
  version: number,
  demands: ReadonlyMap<NodeId, number>,
): WeightTable {
  const count = demands.size
  const totalDemand = [...demands.values()].reduce((sum, demand) => sum + demand, 0)
  if (totalDemand === 0 || count > WEIGHTED_MEMBERS_MAX) return { ...EQUAL_WEIGHTS, version }
  const members = [...demands.keys()].sort()
  const shared = (WEIGHT_EQUAL_PARTS - WEIGHT_FLOOR_PARTS) * count
  const parts = members.map((id) => {
    const demand = (demands.get(id) as number) + 1
    return WEIGHT_FLOOR_PARTS + Math.floor((shared * demand) / (totalDemand + count))
  })
  return { version, members, parts }
}

/**
 * Whether demand can produce this table: no member is below the floor, and all together have at
 * most equal shares.
 */
export function isValidWeightTable({ members, parts }: WeightTable): boolean {
  const sum = parts.reduce((all, value) => all + value, 0)
  return (
    parts.length === members.length &&
    parts.every((value) => value >= WEIGHT_FLOOR_PARTS) &&
    sum <= members.length * WEIGHT_EQUAL_PARTS &&
    members.every((id, at) => at === 0 || (members[at - 1] as NodeId) < id)
  )
}

/** A table prepared for lookups by member. */
export class IndexedWeightTable implements TableId {
  readonly table: WeightTable
  readonly version: number
  readonly digest: number
  readonly #parts: ReadonlyMap<NodeId, number>

  constructor(table: WeightTable) {
    const { version, members, parts } = table
    this.table = table
    this.version = version
    this.#parts = new Map(members.map((id, at) => [id, parts[at] as number]))
    this.digest = members.reduce((sum, id, at) => {
      return (sum + memberHash(`${id} ${parts[at]}` as NodeId)) >>> 0
    }, 0)
  }

  partsOf(id: NodeId): number {
    return this.#parts.get(id) ?? WEIGHT_EQUAL_PARTS
  }

  sumParts(ids: Iterable<NodeId>): number {
    let parts = 0
    for (const id of ids) parts += this.partsOf(id)
    return parts
  }

  /** Whether the weight of any member differs so much that a new table is justified. */
  differsFrom(other: IndexedWeightTable, ids: Iterable<NodeId>): boolean {
    for (const id of ids) {
      if (Math.abs(this.partsOf(id) - other.partsOf(id)) >= WEIGHT_CHANGE_PARTS_MIN) return true
    }
    return false
  }
}

/** The order of tables, which is the same on all nodes. */
export function compareTables(a: TableId, b: TableId): number {
  return a.version - b.version || a.digest - b.digest
}
