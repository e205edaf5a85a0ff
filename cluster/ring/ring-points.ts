import HashRing from 'hashring'
import type { NodeId } from '../../crdt/node-id.ts'
import { MEMBERS_MAX } from '../wire/resource-limits.ts'

/**
 * Virtual nodes per member; hashring computes four points for each. With 1,024 points, a member's
 * share of the keys deviates from an equal share by about 1/√1024 = 3 %. The number is explicit
 * because the package's own default rounds wrongly at some sizes and then moves too many keys.
 */
export const VIRTUAL_NODES = 256

/** A member's points depend only on its id, and computing them is most of the cost of a ring. */
const pointCache = new Map<NodeId, Uint32Array>()

/** The points of a member on the ring, as hashring (ketama) places them. */
export function ringPointsOf(member: NodeId): Uint32Array {
  let points = pointCache.get(member)
  if (points === undefined) {
    if (pointCache.size >= MEMBERS_MAX) pointCache.clear()
    points = computeRingPoints(member)
    pointCache.set(member, points)
  }
  return points
}

export function forgetRingPoints(member: NodeId): void {
  pointCache.delete(member)
}

/**
 * hashring keeps its servers in plain objects. The prefix makes an id like `__proto__` an ordinary
 * name.
 */
function computeRingPoints(member: NodeId): Uint32Array {
  const prefixedId = `@${member}`
  return Uint32Array.from(
    new HashRing({ [prefixedId]: { vnodes: VIRTUAL_NODES } }).points()[prefixedId] ?? [],
  )
}
