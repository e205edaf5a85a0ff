import type { ScanCursor } from '../replicated-state.ts'
import { type PushDependencies, pushNextBatch } from './push.ts'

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
  #cursor: ScanCursor | undefined

  constructor(dependencies: PushDependencies) {
    this.#dependencies = dependencies
  }

  tick(nowMs: number): void {
    const { membership } = this.#dependencies
    // The hand-over sends all counts anyway.
    if (membership.self.state === 'left') return
    const { ring, gossipIntervalMs } = membership
    ring.history.tick(nowMs)
    if (!ring.history.hasDisplacedKeys) return
    if (nowMs - ring.changedMs < gossipIntervalMs) return
    if (!membership.otherActiveMembers().every((id) => membership.isLinked(id))) return
    if (ring.changedMs !== this.#changedMs)
      this.#cursor = membership.mode.isPartial ? { rule: 0, row: 0 } : undefined
    this.#changedMs = ring.changedMs
    if (this.#cursor !== undefined) this.#sendNext(this.#cursor, nowMs)
    else ring.history.onDisplacedKeysSent(membership.unreachable(nowMs).size === 0, nowMs)
  }

  #sendNext(cursor: ScanCursor, nowMs: number): void {
    const { membership, replicaSets, isCongested = () => false } = this.#dependencies
    if (membership.otherActiveMembers().some(isCongested)) return
    const { id } = membership.self
    const { history, placement } = membership.ring
    const recipientsOf = (hashHi: number) => {
      const isSender = history.wasOwnedBySelfOrLost(hashHi, id, placement)
      const replicas = isSender ? replicaSets.replicas(hashHi) : []
      return replicas.includes(id) ? [] : replicas
    }
    this.#cursor = pushNextBatch(this.#dependencies, recipientsOf, cursor, nowMs)
  }
}
