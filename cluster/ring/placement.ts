import { type NodeId, sortedIndexOf, withId } from '../../crdt/node-id.ts'
import { pointIndexAt, type RingIndex, ringIndexOf } from './ring-index.ts'

/**
 * Determines which node owns a key: consistent hashing (Karger et al. 1997) on a ring of 2^32
 * positions.
 *
 * `hashring` (ketama) computes the points on the ring. A key's position is the high word of its own
 * keyed hash, so no key that a client chooses reaches that package. A placement is immutable: when
 * the members change, a new one is created. Equal members give an equal placement on every node, in
 * whatever order they joined.
 */

export class Placement {
  /**
   * Fingerprint of the members: nodes with equal views place every key alike. 0 without members.
   */
  readonly view: number
  readonly members: readonly NodeId[]
  readonly #capacities: ReadonlyMap<NodeId, number> | undefined
  /**
   * The ids that have points on the ring, sorted. A member has one such seat for each unit of its
   * capacity: `a` with the capacity 3 has `a`, `a#2` and `a#3`.
   */
  readonly #seats: readonly NodeId[]
  readonly #memberOfSeat: readonly NodeId[]
  #index: PlacedIndex | undefined

  /** `capacities`: how many times the usual number of keys a member gets. Default: 1. */
  constructor(members: Iterable<NodeId> | SortedMembers, capacities?: ReadonlyMap<NodeId, number>) {
    this.members = 'view' in members ? members.sorted : [...new Set(members)].sort()
    this.#capacities = capacities
    const seats = capacities && seatsOf(this.members, capacities)
    this.#seats = seats ? [...seats.keys()].sort() : this.members
    this.#memberOfSeat = seats ? this.#seats.map((seat) => seats.get(seat) as NodeId) : this.members
    this.view =
      'view' in members
        ? members.view
        : this.#seats.reduce((sum, seat) => (sum + memberHash(seat)) >>> 0, 0)
  }

  /** The placement with one member more or less. Without capacities, it reads no other member. */
  withMember(id: NodeId, isIn: boolean, capacities?: ReadonlyMap<NodeId, number>): Placement {
    const sorted = withId(this.members, id, isIn)
    if (capacities ?? this.#capacities) return new Placement(sorted, capacities)
    const added = sorted.length - this.members.length
    return new Placement({ sorted, view: (this.view + added * memberHash(id)) >>> 0 })
  }

  /**
   * A placement of other members, with the same capacities. Members that are in both placements
   * have the same order in the preference list of every key.
   */
  withMembers(members: Iterable<NodeId>): Placement {
    return new Placement(members, this.#capacities)
  }

  capacityOf(member: NodeId): number {
    return this.#capacities?.get(member) ?? 1
  }

  has(member: NodeId): boolean {
    return this.members[sortedIndexOf(this.members, member)] === member
  }

  /** The owner of a key; undefined while the ring is empty. */
  owner(hashHi: number): NodeId | undefined {
    if (this.members.length === 0) return undefined
    const { ring, memberAt } = this.#index ?? this.#createIndex()
    const { owners } = ring
    for (let point = pointIndexAt(ring, hashHi); ; point = (point + 1) % owners.length) {
      const member = memberAt[owners[point] as number]
      if (member !== undefined) return member
    }
  }

  /**
   * The first `count` distinct members from the key's position on: owner, first successor, second
   * successor ... Members in `extra` are listed at their position, but not counted.
   */
  preferenceList(hashHi: number, count: number, extra: readonly NodeId[] = NO_MEMBERS): NodeId[] {
    const { ring, memberAt } = this.#index ?? this.#createIndex()
    const { owners } = ring
    let wanted = Math.min(count, this.members.length)
    // An empty array would grow to 17 items at once.
    const list = new Array<NodeId>(wanted)
    let length = 0
    // Searching a short list is faster than allocating a table.
    const isListed = wanted > SHORT_LIST_MAX ? new Uint8Array(memberAt.length) : undefined
    const start = pointIndexAt(ring, hashHi)
    for (let step = 0; length < wanted && step < owners.length; step++) {
      const seat = owners[(start + step) % owners.length] as number
      const id = memberAt[seat]
      if (id === undefined || isListed?.[seat] === 1) continue
      if (isListed !== undefined) isListed[seat] = 1
      if ((isListed === undefined || this.#capacities !== undefined) && list.includes(id)) continue
      list[length++] = id
      if (extra.length > 0 && extra.includes(id) && wanted < this.members.length) wanted += 1
    }
    return list
  }

  /**
   * Computed for the first key, so that a ring that is replaced before any lookup costs nothing.
   */
  #createIndex(): PlacedIndex {
    const ring = ringIndexOf(this.#seats)
    const memberAt = ring.members.map((): NodeId | undefined => undefined)
    this.#seats.forEach((seat, at) => {
      memberAt[ring.numbers.get(seat) as number] = this.#memberOfSeat[at]
    })
    this.#index = { ring, memberAt }
    return this.#index
  }
}

const SHORT_LIST_MAX = 16

interface SortedMembers {
  readonly sorted: readonly NodeId[]
  readonly view: number
}

/** A ring that has the points of a placement, and perhaps those of further members. */
interface PlacedIndex {
  readonly ring: RingIndex
  /** By `RingIndex.owners`. Undefined for the further members, whose points are skipped. */
  readonly memberAt: readonly (NodeId | undefined)[]
}

/** The member of each seat. Its first seat has its id, so a higher capacity only adds keys. */
function seatsOf(
  members: readonly NodeId[],
  capacities: ReadonlyMap<NodeId, number>,
): Map<NodeId, NodeId> {
  const seats = new Map(members.map((id) => [id, id]))
  for (const id of members) {
    for (let seat = 2; seat <= (capacities.get(id) ?? 1); seat++) {
      seats.set(`${id}#${seat}` as NodeId, id)
    }
  }
  return seats
}

const NO_MEMBERS: readonly NodeId[] = []

export const EMPTY_RING_VIEW = 0

/**
 * The share of a member in the view: FNV-1a of its id, mixed by the finaliser of MurmurHash3 so
 * that the sums of different member sets differ. The view is a sum, so adding or removing a member
 * takes one addition.
 */
export function memberHash(member: NodeId): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < member.length; at++) {
    hash = Math.imul(hash ^ member.charCodeAt(at), 0x01000193)
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
