import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Regions } from '../regions/regions.ts'
import type { Placement } from '../ring/placement.ts'
import type { Forwarder } from './forwarder.ts'
import type { InFlightCheck } from './in-flight-check.ts'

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

  /** The peers that a check could go to before this node decides it, in their order. */
  candidates({ hashHi, triedNodes, inRegion }: InFlightCheck, nowMs: number): NodeId[] {
    const { placement } = inRegion === undefined ? this.#membership : this.#regions
    return this.#candidatesOn(placement, hashHi, triedNodes, nowMs)
  }

  #candidatesOn(
    placement: Placement,
    hashHi: number,
    tried: readonly NodeId[],
    nowMs: number,
  ): NodeId[] {
    const membership = this.#membership
    const candidates: NodeId[] = []
    for (const id of placement.preferenceList(hashHi, placement.members.length)) {
      if (id === membership.self.id) break
      if (membership.isLinked(id) && !tried.includes(id) && !this.#isSilent(id, nowMs))
        candidates.push(id)
    }
    return candidates
  }

  /**
   * In a large cluster, heartbeats are relayed, so each node misses those of some healthy peers. If it
   * skipped them, it would choose another decider than the other nodes.
   */
  #isSilent(peer: NodeId, nowMs: number): boolean {
    const membership = this.#membership
    if (membership.mode.isLarge && membership.record(peer)?.state === 'active') return false
    return membership.hasMissedHeartbeat(peer, nowMs)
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
    const candidates = this.#candidatesOn(placement, hashHi, tried, nowMs)
    const { rollCall } = this.#forwarder
    const isAvailable = (id: NodeId) => this.#isAvailable(id, nowMs)
    // If all are absent, they may only be late. They have the key's counts, which this node may lack.
    return (
      candidates.find((id) => !rollCall.isAbsent(id, nowMs) && isAvailable(id)) ??
      candidates.find(isAvailable) ??
      'self'
    )
  }

  #isAvailable(peer: NodeId, nowMs: number): boolean {
    return this.#membership.isLinked(peer) && this.#forwarder.allowRequest(peer, nowMs)
  }
}
