import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Regions } from '../regions/regions.ts'
import type { Placement } from '../ring/placement.ts'
import type { Forwarder } from './forwarder.ts'

/** The node that should decide a check: a peer, or this node. */
export type Decider = NodeId | 'self'

/**
 * Selects the node that decides a check: the key's owner or, if the owner is not available, the
 * next available node of the key's preference list. Each node selects by its own view, so the
 * better the nodes agree on who is available, the fewer of them decide the same key.
 */
export class RouteSelector {
  readonly #membership: Membership
  readonly #regions: Regions
  readonly #forwarder: Forwarder

  constructor(membership: Membership, regions: Regions, forwarder: Forwarder) {
    this.#regions = regions
    this.#membership = membership
    this.#forwarder = forwarder
  }

  /** `tried`: nodes to skip, because they did not decide this check. */
  select(hashHi: number, tried: readonly NodeId[], nowMs: number): Decider {
    return this.#selectOn(this.#membership.placement, hashHi, tried, nowMs)
  }

  /**
   * Like `select`, but among the members of this node's region. The result is the key's holder
   * there.
   */
  selectInRegion(hashHi: number, tried: readonly NodeId[], nowMs: number): Decider {
    return this.#selectOn(this.#regions.placement, hashHi, tried, nowMs)
  }

  #selectOn(
    placement: Placement,
    hashHi: number,
    tried: readonly NodeId[],
    nowMs: number,
  ): Decider {
    const { self } = this.#membership
    const owner = placement.owner(hashHi)
    if (owner === self.id) return 'self'
    if (tried.length === 0 && owner !== undefined && this.#isAvailable(owner, nowMs)) return owner
    for (const candidate of placement.preferenceList(hashHi, placement.members.length)) {
      if (candidate === self.id) return 'self'
      if (candidate === owner && tried.length === 0) continue
      if (tried.includes(candidate) || this.#membership.hasMissedHeartbeat(candidate, nowMs))
        continue
      if (this.#isAvailable(candidate, nowMs)) return candidate
    }
    return 'self'
  }

  #isAvailable(peer: NodeId, nowMs: number): boolean {
    return this.#membership.isLinked(peer) && this.#forwarder.allowRequest(peer, nowMs)
  }
}
