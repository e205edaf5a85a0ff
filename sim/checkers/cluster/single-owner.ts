import type { Placement } from '../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Positions on the ring at which owners are compared. They are evenly spread, and their number is
 * prime.
 */
const RING_SAMPLES = 61
const RING_SIZE = 2 ** 32

/**
 * Invariant 11: a key has at most one owner per view. All placements with the same view must name
 * the same owner for every position. Each new placement is compared once.
 */
export const singleOwner: Oracle = {
  invariant: 11,
  name: 'one owner for a key and a view',
  watch({ world, judges, report }) {
    const compared = new WeakSet<Placement>()
    const views = new Map<number, { readonly node: NodeId; readonly owners: readonly string[] }>()
    return {
      onInterval() {
        for (const node of world.liveNodes) {
          const { placement } = world.host(node).node.replica.membership
          if (compared.has(placement)) continue
          compared.add(placement)
          const owners = sampledOwners(placement)
          const other = getOrCreate(views, placement.view, () => ({ node, owners }))
          const at = owners.findIndex((owner, place) => owner !== other.owners[place])
          if (!judges(other.owners !== owners) || at < 0) continue
          report(
            `in view ${placement.view} position ${at} belongs to ${owners[at]} on ${node}, but to ${other.owners[at]} on ${other.node}`,
          )
        }
      },
    }
  },
}

function sampledOwners(placement: Placement): string[] {
  return Array.from({ length: RING_SAMPLES }, (_, at) => {
    return placement.owner(Math.floor((at * RING_SIZE) / RING_SAMPLES)) ?? 'none'
  })
}
