import { type NodeId, sortedIndexOf, withId } from '../../crdt/node-id.ts'
import { ringPointsOf } from './ring-points.ts'

/**
 * Determines which node owns a key: consistent hashing (Karger et al. 1997) on a ring of 2^32
 * positions.
 *
 * `hashring` (ketama) computes the points on the ring. A key's position is the high word of its own
 * keyed hash, so no key that a client chooses reaches that package. A placement is immutable: when
 * the members change, a new one is created. Equal members give an equal placement on every node, in
 * whatever order they joined.
 */

/**
 * A lookup searches one of 2^12 equal segments of the ring. With ten nodes, a segment has two or
 * three points.
 */
const SEGMENT_BITS = 20
const SEGMENTS = 2 ** 12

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
    const { ring, memberAt } = this.#placedIndex()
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
    const { ring, memberAt } = this.#placedIndex()
    const { owners } = ring
    let wanted = Math.min(count, this.members.length)
    const list: NodeId[] = []
    // Searching a short list is faster than allocating a table.
    const isListed = wanted > SHORT_LIST_MAX ? new Uint8Array(memberAt.length) : undefined
    const start = pointIndexAt(ring, hashHi)
    for (let step = 0; list.length < wanted && step < owners.length; step++) {
      const seat = owners[(start + step) % owners.length] as number
      const id = memberAt[seat]
      if (id === undefined || isListed?.[seat] === 1) continue
      if (isListed !== undefined) isListed[seat] = 1
      if ((isListed === undefined || this.#capacities !== undefined) && list.includes(id)) continue
      list.push(id)
      if (extra.length > 0 && extra.includes(id) && wanted < this.members.length) wanted += 1
    }
    return list
  }

  /**
   * Computed for the first key, so that a ring that is replaced before any lookup costs nothing.
   */
  #placedIndex(): PlacedIndex {
    if (this.#index === undefined) {
      const ring = ringIndexOf(this.#seats)
      const seats = indicesOf(ring.members, this.#seats)
      this.#index = {
        ring,
        memberAt: seats.map((seat) => (seat === ABSENT ? undefined : this.#memberOfSeat[seat])),
      }
    }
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

/**
 * All points, ordered by position. At equal positions, the point of the smaller member id is first.
 */
interface RingIndex {
  readonly members: readonly NodeId[]
  readonly positions: Uint32Array
  /** The member of each point, as an index into `members`. */
  readonly owners: Uint16Array
  /** For each segment, and for the end of the ring, the first point at or after its start. */
  readonly segmentStarts: Uint32Array
}

/**
 * The last computed rings. A ring depends only on its members, and nodes in one process, as in a
 * simulation, have the same members. A ring is computed only for new members: one that leaves, dies
 * or returns keeps its points, as long as the ring has at most `RING_EXCESS_MAX` times too many.
 */
const ringIndexCache: RingIndex[] = []
const RING_INDEX_CACHE_SIZE = 4
const RING_EXCESS_MAX = 4

function ringIndexOf(members: readonly NodeId[]): RingIndex {
  let nearest = EMPTY_RING_INDEX
  let fewest = members.length
  for (const ring of ringIndexCache) {
    const missing = indicesOf(members, ring.members).filter((place) => place === ABSENT).length
    if (missing === 0 && ring.members.length <= RING_EXCESS_MAX * members.length) return ring
    if (missing >= fewest) continue
    nearest = ring
    fewest = missing
  }
  const keepsOthers = nearest.members.length + fewest <= (RING_EXCESS_MAX / 2) * members.length
  const all = keepsOthers ? [...new Set([...nearest.members, ...members])].sort() : members
  const ring = updateRingIndex(nearest, all)
  if (ringIndexCache.unshift(ring) > RING_INDEX_CACHE_SIZE) ringIndexCache.pop()
  return ring
}

/**
 * Computes the ring of `members` from a ring that may already have most of their points in
 * order. The points of new members are sorted and merged in; those of other members are left out.
 */
function updateRingIndex(ring: RingIndex, members: readonly NodeId[]): RingIndex {
  const indices = indicesOf(ring.members, members)
  const added = sortedPoints(members, indicesOf(members, ring.members))
  const positions = new Uint32Array(ring.positions.length + added.length)
  const owners = new Uint16Array(positions.length)
  let [at, next] = [0, 0]
  const put = (point: number) => {
    positions[at] = point / OWNERS_MAX
    owners[at++] = point
  }
  for (let index = 0; index < ring.positions.length; index++) {
    const owner = indices[ring.owners[index] as number] as number
    if (owner === ABSENT) continue
    const point = (ring.positions[index] as number) * OWNERS_MAX + owner
    while (next < added.length && (added[next] as number) < point) put(added[next++] as number)
    put(point)
  }
  while (next < added.length) put(added[next++] as number)
  const used = positions.slice(0, at)
  return {
    members,
    positions: used,
    owners: owners.slice(0, at),
    segmentStarts: segmentStartsOf(used),
  }
}

const ABSENT = -1

/** For each id in `ids`, its index in `others`, or ABSENT. Both lists are sorted. */
function indicesOf(ids: readonly NodeId[], others: readonly NodeId[]): number[] {
  let at = 0
  return ids.map((member) => {
    while (at < others.length && others[at] !== member && (others[at] as NodeId) < member) at += 1
    return others[at] === member ? at++ : ABSENT
  })
}

/** The first point at or after a position, around the ring. */
function pointIndexAt({ positions, segmentStarts }: RingIndex, position: number): number {
  const segment = position >>> SEGMENT_BITS
  let low = segmentStarts[segment] as number
  let high = segmentStarts[segment + 1] as number
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((positions[middle] as number) < position) low = middle + 1
    else high = middle
  }
  return low === positions.length ? 0 : low
}

const NO_MEMBERS: readonly NodeId[] = []

export const EMPTY_RING_VIEW = 0

/** Maximum number of members in a placement. */
const OWNERS_MAX = 2 ** 16

/**
 * The sorted points of the members that are `ABSENT` from a ring. Each is `position · 2^16 +
 * owner`, so that a numeric sort orders them.
 */
function sortedPoints(members: readonly NodeId[], indices: readonly number[]): Float64Array {
  const lists = members.map((id, owner) =>
    indices[owner] === ABSENT ? ringPointsOf(id) : NO_POINTS,
  )
  const points = new Float64Array(lists.reduce((sum, list) => sum + list.length, 0))
  let at = 0
  lists.forEach((list, owner) => {
    for (const position of list) points[at++] = position * OWNERS_MAX + owner
  })
  return points.sort()
}

const NO_POINTS = new Uint32Array(0)

function segmentStartsOf(positions: Uint32Array): Uint32Array {
  const starts = new Uint32Array(SEGMENTS + 1)
  let point = 0
  for (let segment = 0; segment < SEGMENTS; segment++) {
    while (point < positions.length && (positions[point] as number) >>> SEGMENT_BITS < segment)
      point += 1
    starts[segment] = point
  }
  starts[SEGMENTS] = positions.length
  return starts
}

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

const EMPTY_RING_INDEX: RingIndex = {
  members: [],
  positions: new Uint32Array(0),
  owners: new Uint16Array(0),
  segmentStarts: new Uint32Array(SEGMENTS + 1),
}
