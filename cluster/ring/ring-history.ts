import type { NodeId } from '../../crdt/node-id.ts'
import { COPIES_REPAIR_MS } from '../anti-entropy/resource-limits.ts'
import type { Placement } from './placement.ts'

/** When a node has all its links again after a split, its peers may still lack some for this long. */
const RELINKING_MS = 60_000

/**
 * The former rings under which a node may have got counts that the present replicas lack.
 * Only this class changes them: `Ring` reports the changes, and `DisplacedKeys` that it has sent the counts.
 */
export class RingHistory {
  #beforeReturns: Placement | undefined
  #beforeLosses: Placement | undefined
  /**
   * Members can return in waves: the first takes a key's ownership from a node, and the second displaces
   * it as a replica before it has compared its counts. So the rings before earlier returns stay for a while.
   */
  #earlier: { readonly placement: Placement; readonly untilMs: number }[] = []
  /** Until then, a member that is lost may have lacked the links to send its displaced keys. */
  #relinkedMs = 0

  /** Whether members have returned from a split, and counts may still be on their way to them. */
  get isHealing(): boolean {
    return this.#beforeReturns !== undefined
  }

  /** True while the ring is healing, and after a loss that follows soon. */
  get hasDisplacedKeys(): boolean {
    return this.isHealing || this.#beforeLosses !== undefined
  }

  /** A member returns without having fetched its counts, or is lost with them. */
  record(change: 'return' | 'loss', before: Placement): void {
    if (change === 'return') this.#beforeReturns ??= before
    else this.#beforeLosses ??= before
  }

  /** Forgets the rings that no longer matter. */
  tick(nowMs: number): void {
    if (this.isHealing) this.#relinkedMs = nowMs + RELINKING_MS
    if (nowMs >= this.#relinkedMs) this.#beforeLosses = undefined
    if (!this.hasDisplacedKeys && this.#earlier.length > 0)
      this.#earlier = this.#earlier.filter(({ untilMs }) => nowMs < untilMs)
  }

  /** The healing goes on while further members may return. */
  onDisplacedKeysSent(reachesAll: boolean, nowMs: number): void {
    this.#beforeLosses = undefined
    if (this.#beforeReturns === undefined || !reachesAll) return
    this.#earlier.push({ placement: this.#beforeReturns, untilMs: nowMs + COPIES_REPAIR_MS })
    this.#beforeReturns = undefined
  }

  /** Whether a former owner of the key is this node, or a member that is lost since. */
  wasOwnedBySelfOrLost(hashHi: number, self: NodeId, present: Placement): boolean {
    const matches = (ring: Placement | undefined) => {
      const owner = ring?.owner(hashHi)
      if (owner === undefined) return false
      return owner === self || (this.#beforeLosses?.has(owner) === true && !present.has(owner))
    }
    const wasEarlier = this.#earlier.some(({ placement }) => matches(placement))
    return wasEarlier || matches(this.#beforeReturns) || matches(this.#beforeLosses)
  }
}
