import type { NodeId } from '../../crdt/node-id.ts'
import { Placement } from './placement.ts'
import { RingHistory } from './ring-history.ts'
import { forgetRingPoints } from './ring-points.ts'

/** Nodes that own no keys at present, but will own some or still hold their counts. */
type Outsiders = 'joining' | 'leaving' | 'unreachable'

/** The members that own keys at present, and how many keys each gets. It also has the former and future rings. */
export class Ring {
  /** Replaced when a member or a capacity changes. */
  placement = new Placement([])
  changedMs = Number.NEGATIVE_INFINITY
  /**
   * Set by each change after which keys may have new replicas that lack their counts. Anti-entropy
   * resets it.
   */
  needsRepair = false
  readonly history = new RingHistory()
  /** The last results of `including`. */
  readonly #extended: Partial<Record<Outsiders, ExtendedRing>> = {}
  /** The capacities above 1. */
  readonly #capacities = new Map<NodeId, number>()

  /** `isOrderly`: the member has fetched its counts before it joins, or hands them over as it leaves. */
  setMember(id: NodeId, isIn: boolean, nowMs: number, isOrderly = false): void {
    if (this.placement.has(id) === isIn) return
    if (!isOrderly) this.history.record(isIn ? 'return' : 'loss', this.placement)
    this.placement = this.placement.withMember(id, isIn, this.#copyCapacities())
    this.changedMs = nowMs
    this.needsRepair ||= !isOrderly
  }

  /** `capacity`: how many times the usual number of keys the node wants to own. */
  setCapacity(id: NodeId, capacity: number, nowMs: number): void {
    this.#capacities.delete(id)
    if (capacity > 1) this.#capacities.set(id, capacity)
    if (!this.placement.has(id) || this.placement.capacityOf(id) === capacity) return
    const placement = new Placement(this.placement.members, this.#copyCapacities())
    if (placement.view === this.placement.view) return
    this.placement = placement
    this.changedMs = nowMs
    this.needsRepair = true
  }

  forget(id: NodeId): void {
    this.#capacities.delete(id)
    forgetRingPoints(id)
  }

  /**
   * The ring as it will be when these nodes have joined, or as it was before they left or became unreachable.
   * It is the same object until the ring or the nodes change.
   */
  including(kind: Outsiders, ids: readonly NodeId[]): Placement {
    const base = this.placement
    if (ids.length === 0) return base
    const known = this.#extended[kind]
    if (known?.base === base && isSameList(known.ids, ids)) return known.placement
    const placement = new Placement([...base.members, ...ids], this.#copyCapacities())
    this.#extended[kind] = { base, ids, placement }
    return placement
  }

  #copyCapacities(): ReadonlyMap<NodeId, number> | undefined {
    return this.#capacities.size > 0 ? new Map(this.#capacities) : undefined
  }
}

interface ExtendedRing {
  readonly base: Placement
  readonly ids: readonly NodeId[]
  readonly placement: Placement
}

function isSameList(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a === b || (a.length === b.length && a.every((id, at) => id === b[at]))
}
