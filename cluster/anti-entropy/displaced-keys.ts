import type { NodeId } from '../../crdt/node-id.ts'
import type { ScanCursor } from '../replicated-state.ts'
import type { Placement } from '../ring/placement.ts'
import { type PushDependencies, pushNextBatch } from './push.ts'
import { COPIES_REPAIR_MS } from './resource-limits.ts'

/** When a node has all its links again after a split, its peers may still lack some for this long. */
const RELINKING_MS = 60_000

/**
 * After a split, all replicas of a key may be nodes of the other side. Comparisons bring them only the
 * counts whose writers still run. So the node that has owned the key on this side sends all its counts.
 *
 * An owner may be lost before it has links to the replicas again. Its counts are then only on other nodes,
 * so each of them sends the keys of that owner.
 */
export class DisplacedKeys {
  readonly #dependencies: PushDependencies
  /** The change of the ring for which the counts are being sent, or were sent. */
  #changedMs = 0
  /** Until then, a lost owner may have lacked links. */
  #relinkedMs = 0
  #cursor: ScanCursor | undefined
  /**
   * The rings before recent returns. Members can return in waves: the first takes a key's ownership from
   * this node, and the second displaces it as a replica before it has compared its counts.
   */
  readonly #earlierRings: { readonly placement: Placement; readonly untilMs: number }[] = []

  constructor(dependencies: PushDependencies) {
    this.#dependencies = dependencies
  }

  tick(nowMs: number): void {
    const { membership } = this.#dependencies
    // The hand-over sends all counts anyway.
    if (membership.self.state === 'left') return
    const { ring, gossipIntervalMs } = membership
    if (ring.beforeReturns !== undefined) this.#relinkedMs = nowMs + RELINKING_MS
    if (nowMs >= this.#relinkedMs) ring.beforeLosses = undefined
    if (ring.beforeReturns === undefined && ring.beforeLosses === undefined) {
      while (nowMs >= (this.#earlierRings[0]?.untilMs ?? Number.POSITIVE_INFINITY))
        this.#earlierRings.shift()
      return
    }
    if (nowMs - ring.changedMs < gossipIntervalMs) return
    if (!membership.otherActiveMembers().every((id) => membership.isLinked(id))) return
    if (ring.changedMs !== this.#changedMs)
      this.#cursor = membership.mode.isPartial ? { rule: 0, row: 0 } : undefined
    this.#changedMs = ring.changedMs
    if (this.#cursor !== undefined) {
      this.#sendNext(this.#cursor, nowMs)
      return
    }
    ring.beforeLosses = undefined
    if (ring.beforeReturns !== undefined && membership.unreachable(nowMs).size === 0) {
      this.#earlierRings.push({ placement: ring.beforeReturns, untilMs: nowMs + COPIES_REPAIR_MS })
      ring.beforeReturns = undefined
    }
  }

  #sendNext(cursor: ScanCursor, nowMs: number): void {
    const { membership, replicaSets, isCongested = () => false } = this.#dependencies
    if (membership.otherActiveMembers().some(isCongested)) return
    const { id } = membership.self
    const { beforeReturns, beforeLosses, placement: present } = membership.ring
    const rings = [
      beforeReturns,
      beforeLosses,
      ...this.#earlierRings.map(({ placement }) => placement),
    ]
    const sendsFor = (owner: NodeId | undefined) =>
      owner === id || (owner !== undefined && beforeLosses?.has(owner) && !present.has(owner))
    const recipientsOf = (hashHi: number) => {
      const isSender = rings.some((ring) => sendsFor(ring?.owner(hashHi)))
      const replicas = isSender ? replicaSets.replicas(hashHi) : []
      return replicas.includes(id) ? [] : replicas
    }
    this.#cursor = pushNextBatch(this.#dependencies, recipientsOf, cursor, nowMs)
  }
}
