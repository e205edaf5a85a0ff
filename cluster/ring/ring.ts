import type { NodeId } from '../../crdt/node-id.ts'
import { Placement } from './placement.ts'
import { forgetRingPoints } from './ring-points.ts'

/** The members that own keys at present, and how many keys each of them gets. */
export class Ring {
  /** Replaced when a member or a capacity changes. */
  placement = new Placement([])
  changedMs = Number.NEGATIVE_INFINITY
  /**
   * Set by each change after which keys may have new replicas that lack their counts. Anti-entropy
   * resets it.
   */
  needsRepair = false
  /** The ring before members have returned from a split. `DisplacedKeys` resets it. */
  beforeReturns: Placement | undefined
  /** The ring before members were lost with their counts. `DisplacedKeys` resets it. */
  beforeLosses: Placement | undefined
  /** The capacities above 1. */
  readonly #capacities = new Map<NodeId, number>()

  /** `isOrderly`: the member has fetched its counts before it joins, or hands them over as it leaves. */
  setMember(id: NodeId, isIn: boolean, nowMs: number, isOrderly = false): void {
    if (this.placement.has(id) === isIn) return
    if (isIn && !isOrderly) this.beforeReturns ??= this.placement
    if (!isIn && !isOrderly) this.beforeLosses ??= this.placement
    this.placement = this.placement.withMember(id, isIn, this.#copyCapacities())
    this.changedMs = nowMs
    this.needsRepair ||= !isOrderly
  }

  /** `capacity`: how many times the usual number of keys the node wants to own. */
  setCapacity(id: NodeId, capacity: number, nowMs: number): void {
    this.#capacities.delete(id)
    if (capacity > 1) this.#capacities.set(id, capacity)
    if (!this.placement.has(id) || this.placement.capacityOf(id) === capacity) return
    const placement = this.placementOf(this.placement.members)
    if (placement.view === this.placement.view) return
    this.placement = placement
    this.changedMs = nowMs
    this.needsRepair = true
  }

  forget(id: NodeId): void {
    this.#capacities.delete(id)
    forgetRingPoints(id)
  }

  placementOf(members: readonly NodeId[]): Placement {
    return new Placement(members, this.#copyCapacities())
  }

  #copyCapacities(): ReadonlyMap<NodeId, number> | undefined {
    return this.#capacities.size > 0 ? new Map(this.#capacities) : undefined
  }
}
