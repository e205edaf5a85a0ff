import type { NodeId } from '../../crdt/node-id.ts'
import type { Pass, PushDependencies, PushJob } from './pusher.ts'

/**
 * After a split, all replicas of a key may be nodes of the other side. Comparisons bring them only the
 * counts whose writers still run. So the node that has owned the key on this side sends all its counts.
 *
 * An owner may be lost before it has links to the replicas again. Its counts are then only on other nodes,
 * so each of them sends the keys of that owner.
 */
export class DisplacedKeys implements PushJob {
  readonly #dependencies: PushDependencies
  #pass: Pass | undefined
  /** The change of the ring that the pass covers. */
  #changedMs = 0

  constructor(dependencies: PushDependencies) {
    this.#dependencies = dependencies
  }

  plan(nowMs: number): Pass | undefined {
    const { membership } = this.#dependencies
    const { self, ring } = membership
    // The hand-over sends all counts anyway.
    if (self.state === 'left') return undefined
    ring.history.tick(nowMs)
    if (!ring.history.hasDisplacedKeys) return undefined
    if (this.#waitsForRing(nowMs)) return this.#pass
    if (ring.changedMs !== this.#changedMs) this.#pass = this.#newPass()
    this.#changedMs = ring.changedMs
    if (this.#pass?.state === 'done')
      ring.history.onDisplacedKeysSent(membership.unreachable(nowMs).size === 0, nowMs)
    return this.#pass
  }

  /** Whether the ring may still change, or a link to one of its members is missing. */
  #waitsForRing(nowMs: number): boolean {
    const { membership } = this.#dependencies
    if (nowMs - membership.ringChangedMs < membership.gossipIntervalMs) return true
    return !membership.otherActiveMembers().every((id) => membership.isLinked(id))
  }

  #newPass(): Pass {
    const { membership } = this.#dependencies
    return {
      // With full replication, no key is displaced.
      state: membership.mode.isPartial ? 'new' : 'done',
      limits: 'all',
      recipientsOf: (hashHi) => this.#recipientsOf(hashHi),
      peers: () => membership.otherActiveMembers(),
      isWaiting: (nowMs) => this.#waitsForRing(nowMs),
    }
  }

  #recipientsOf(hashHi: number): readonly NodeId[] {
    const { membership, replicaSets } = this.#dependencies
    const { self, ring } = membership
    if (!ring.history.wasOwnedBySelfOrLost(hashHi, self.id, ring.placement)) return []
    const replicas = replicaSets.replicas(hashHi)
    return replicas.includes(self.id) ? [] : replicas
  }
}
