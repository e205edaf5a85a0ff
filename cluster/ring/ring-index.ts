import type { NodeId } from '../../crdt/node-id.ts'
import { ringPointsOf } from './ring-points.ts'

/**
 * All points, ordered by position. At equal positions, the point of the smaller member id is first.
 */
export interface RingIndex {
  /** In the order in which they were added, so a new member changes no number in `owners`. */
  readonly members: readonly NodeId[]
  /** The index of each member in `members`. */
  readonly numbers: ReadonlyMap<NodeId, number>
  readonly positions: Uint32Array
  /** The number of the member of each point. */
  readonly owners: Uint16Array
  /** For each segment, and for the end of the ring, the first point at or after its start. */
  readonly segmentStarts: Uint32Array
}

/**
 * A lookup searches one of 2^12 equal segments of the ring. With ten nodes, a segment has two or
 * three points.
 */
const SEGMENT_BITS = 20
const SEGMENTS = 2 ** 12
/** Maximum number of members in a ring. */
const OWNERS_MAX = 2 ** 16

const EMPTY_RING_INDEX: RingIndex = {
  members: [],
  numbers: new Map(),
  positions: new Uint32Array(0),
  owners: new Uint16Array(0),
  segmentStarts: new Uint32Array(SEGMENTS + 1),
}

/**
 * The last computed rings. A ring depends only on its members, and nodes in one process, as in a
 * simulation, have the same members. A ring is computed only for new members: one that leaves, dies
 * or returns keeps its points, as long as the ring has at most `RING_EXCESS_MAX` times too many.
 */
const ringIndexCache: RingIndex[] = []
const RING_INDEX_CACHE_SIZE = 4
const RING_EXCESS_MAX = 8
/** A ring that gets further members drops its former ones above this factor. */
const GROWN_RING_EXCESS_MAX = 2

/** Returns a ring that has the points of the sorted `members`. It may have further members. */
export function ringIndexOf(members: readonly NodeId[]): RingIndex {
  let nearest = EMPTY_RING_INDEX
  let added = members
  for (const ring of ringIndexCache) {
    const missing = members.filter((id) => !ring.numbers.has(id))
    const size = ring.members.length + missing.length
    if (missing.length === 0 && size <= RING_EXCESS_MAX * members.length) return ring
    if (missing.length >= added.length || size > GROWN_RING_EXCESS_MAX * members.length) continue
    nearest = ring
    added = missing
  }
  const ring = withMembers(nearest, added)
  if (ringIndexCache.unshift(ring) > RING_INDEX_CACHE_SIZE) ringIndexCache.pop()
  return ring
}

/** The first point at or after a position, around the ring. */
export function pointIndexAt(ring: RingIndex, position: number): number {
  const point = pointsBefore(ring, position)
  return point === ring.positions.length ? 0 : point
}

function pointsBefore({ positions, segmentStarts }: RingIndex, position: number): number {
  const segment = position >>> SEGMENT_BITS
  let low = segmentStarts[segment] as number
  let high = segmentStarts[segment + 1] as number
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((positions[middle] as number) < position) low = middle + 1
    else high = middle
  }
  return low
}

/**
 * Inserts the points of further members. The points between them are copied in blocks: every node does this
 * for every new pod, and too rarely for the compiler to make a loop over all points fast.
 */
function withMembers(ring: RingIndex, added: readonly NodeId[]): RingIndex {
  const members = [...ring.members, ...added]
  const points = sortedPoints(added, ring.members.length)
  const positions = new Uint32Array(ring.positions.length + points.length)
  const owners = new Uint16Array(positions.length)
  const segmentStarts = ring.segmentStarts.slice()
  let [copied, segment] = [0, 0]
  for (let next = 0; next <= points.length; next++) {
    const point = points[next]
    const position = point === undefined ? 2 ** 32 : Math.floor(point / OWNERS_MAX)
    const owner = (point ?? 0) % OWNERS_MAX
    let end = point === undefined ? ring.positions.length : pointsBefore(ring, position)
    const id = members[owner] as NodeId
    while (ring.positions[end] === position && (members[ring.owners[end] as number] as NodeId) < id)
      end += 1
    if (end > copied) {
      positions.set(ring.positions.subarray(copied, end), copied + next)
      owners.set(ring.owners.subarray(copied, end), copied + next)
      copied = end
    }
    for (; segment * 2 ** SEGMENT_BITS <= position; segment++)
      segmentStarts[segment] = (segmentStarts[segment] as number) + next
    if (point === undefined) break
    positions[end + next] = position
    owners[end + next] = owner
  }
  const numbers = new Map(members.map((id, number) => [id, number]))
  return { members, numbers, positions, owners, segmentStarts }
}

/** Each point is `position · 2^16 + owner`, so that a numeric sort orders them. */
function sortedPoints(members: readonly NodeId[], firstNumber: number): Float64Array {
  const lists = members.map(ringPointsOf)
  const points = new Float64Array(lists.reduce((sum, list) => sum + list.length, 0))
  let at = 0
  lists.forEach((list, index) => {
    for (const position of list) points[at++] = position * OWNERS_MAX + firstNumber + index
  })
  return points.sort()
}
