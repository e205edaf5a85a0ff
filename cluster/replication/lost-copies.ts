import type { NodeId } from '../../crdt/node-id.ts'
import { COPIES_REPAIR_MS } from '../anti-entropy/resource-limits.ts'
import type { ClusterEvent } from '../event.ts'
import type { Membership } from '../membership/membership.ts'
import { FORGET_AFTER_MS } from '../timing.ts'
import type { ReplicaSets } from './replica-sets.ts'

/**
 * Notices when so many members end together that some keys may have had no other replica. These keys
 * start with their full limits.
 */
export class LostCopies {
  readonly #membership: Membership
  readonly #replicaSets: ReplicaSets
  /** When members have ended without handing their counts over. */
  readonly #losses = new Map<
    NodeId,
    { readonly atMs: number; readonly incarnation: number | undefined }
  >()

  constructor(membership: Membership, replicaSets: ReplicaSets) {
    this.#membership = membership
    this.#replicaSets = replicaSets
  }

  onEvent(event: ClusterEvent, nowMs: number): void {
    if (event.type === 'hand_over_aborted' || event.type === 'hand_over_dropped')
      this.#add(event.peer, nowMs)
    if (event.type !== 'member') return
    // The same process has returned, or an operator has forgotten it. A new one has lost its memory.
    const loss = this.#losses.get(event.id)
    const isSame =
      loss !== undefined &&
      loss.atMs < nowMs &&
      loss.incarnation === this.#membership.record(event.id)?.incarnation
    if (isSame && event.state !== 'dead') this.forget(event.id)
    const wasReplica = event.state === 'dead' && this.#membership.hasJoined(event.id)
    if (wasReplica && this.#membership.mode.wasPartialSince(nowMs - COPIES_REPAIR_MS))
      this.#add(event.id, nowMs)
  }

  #add(id: NodeId, nowMs: number): void {
    this.#losses.set(id, { atMs: nowMs, incarnation: this.#membership.record(id)?.incarnation })
  }

  tick(nowMs: number): void {
    for (const [id, { atMs }] of this.#losses) if (nowMs - atMs > FORGET_AFTER_MS) this.forget(id)
  }

  forget(id: NodeId): void {
    this.#losses.delete(id)
  }

  /** These members, for ten minutes or until they return. Empty if each key has kept a copy. */
  get members(): readonly NodeId[] {
    const { replicationFactor, zones } = this.#replicaSets
    for (const { atMs: firstMs } of this.#losses.values()) {
      const together = [...this.#losses]
        .filter(([, { atMs }]) => atMs >= firstMs && atMs <= firstMs + COPIES_REPAIR_MS)
        .map(([id]) => id)
      if (together.length >= replicationFactor && !zones.areInOne(together)) return together
    }
    return []
  }
}
