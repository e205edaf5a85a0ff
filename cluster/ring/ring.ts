import type { NodeId } from '../../crdt/node-id.ts'
import { Placement } from './placement.ts'

/** The members that own keys at present, and how many keys each of them gets. */
export class Ring {
  /** Replaced when a member or a capacity changes. */
  placement = new Placement([])
  changedMs = Number.NEGATIVE_INFINITY
  /** Only those above 1. */
  readonly #capacities = new Map<NodeId, number>()
  /** Nodes of release 0.2.0. While one of them is a member, all members get equally many keys. */
  readonly #withoutCapacity = new Set<NodeId>()

  setMember(id: NodeId, isIn: boolean, nowMs: number): void {
    if (this.placement.has(id) === isIn) return
    const others = this.placement.members.filter((member) => member !== id)
    this.placement = this.placementOf(isIn ? [...others, id] : others)
    this.changedMs = nowMs
  }

  /** `capacity`: what the node says about itself. Undefined if it does not know capacities. */
  setCapacity(id: NodeId, capacity: number | undefined, nowMs: number): void {
    this.forget(id)
    if (capacity === undefined) this.#withoutCapacity.add(id)
    else if (capacity > 1) this.#capacities.set(id, capacity)
    if (!this.placement.has(id)) return
    const placement = this.placementOf(this.placement.members)
    if (placement.view === this.placement.view) return
    this.placement = placement
    this.changedMs = nowMs
  }

  forget(id: NodeId): void {
    this.#capacities.delete(id)
    this.#withoutCapacity.delete(id)
  }

  placementOf(members: readonly NodeId[]): Placement {
    const isWeighted =
      this.#capacities.size > 0 && !members.some((id) => this.#withoutCapacity.has(id))
    return new Placement(members, isWeighted ? new Map(this.#capacities) : undefined)
  }
}
