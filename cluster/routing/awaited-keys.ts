import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { pushedCounts } from '../anti-entropy/push.ts'
import type { PushDependencies } from '../push/pusher.ts'

/**
 * If all replicas of a key leave together, its new owner has no counts until their hand-over. So the
 * first check of such a key waits while the owner fetches them from the former one. O is the new owner,
 * and L a former replica:
 *
 *     O → L  key-request
 *     L → O  counts ...    all that L has of this key
 *     L → O  key-sent
 */
export class AwaitedKeys {
  readonly #dependencies: PushDependencies
  /** The former owner of each key that is being fetched, by the position of the key. */
  readonly #fetching = new Map<number, NodeId | undefined>()
  readonly #fetched = new Set<number>()
  /** Like `#fetching`, but also with the keys whose checks have stopped waiting. */
  readonly #unanswered = new Map<number, NodeId | undefined>()
  #hasFetched = false

  constructor(dependencies: PushDependencies) {
    this.#dependencies = dependencies
  }

  get isFetching(): boolean {
    return this.#fetching.size > 0
  }

  /** Whether this node owns the key, and has to fetch it first. */
  lacksOwn(hashHi: number): boolean {
    if (!this.mayLackKeys()) return false
    const { placement, self } = this.#dependencies.membership
    return this.#sourcesOf(hashHi) !== undefined && placement.owner(hashHi) === self.id
  }

  /** Whether counts of the key may still be only at nodes that leave. */
  lacks(hashHi: number): boolean {
    if (!this.mayLackKeys()) return false
    return this.#sourcesOf(hashHi) !== undefined || this.#unanswered.has(hashHi)
  }

  /** Returns false if the key needs no fetch. All former replicas are asked, in case the owner is late. */
  fetch({ rule, hashHi, hashLo }: KeyRef): boolean {
    const sources = this.mayLackKeys() ? this.#sourcesOf(hashHi) : undefined
    if (sources === undefined) return false
    this.#fetching.set(hashHi, sources[0])
    this.#unanswered.set(hashHi, sources[0])
    this.#hasFetched = true
    const request = { type: 'key-request', key: { rule, hashHi, hashLo } } as const
    for (const peer of sources) this.#dependencies.outbox.send(peer, request)
    return true
  }

  onRequest(from: NodeId, key: KeyRef, nowMs: number): void {
    const { state, outbox } = this.#dependencies
    for (const counts of state.allCountsOf(key, nowMs)) outbox.send(from, pushedCounts(counts))
    outbox.send(from, { type: 'key-sent', key })
  }

  /** A peer has sent its counts of the key. Returns whether checks wait for them. */
  onSent(peer: NodeId, hashHi: number): boolean {
    if (this.#unanswered.get(hashHi) === peer) this.#unanswered.delete(hashHi)
    return this.#fetching.get(hashHi) === peer
  }

  /** The counts have arrived, or are overdue. The key is not fetched again. */
  endFetch(hashHi: number): void {
    this.#fetching.delete(hashHi)
    this.#fetched.add(hashHi)
    this.#hasFetched = true
  }

  /** Whether all replicas of a key can be leaving. If not, it forgets the former fetches. */
  mayLackKeys(): boolean {
    const { membership, replicaSets } = this.#dependencies
    const areMany = membership.leavingPeers().length >= replicaSets.replicationFactor
    if (areMany && membership.mode.wasPartialSince(0)) return true
    if (this.#hasFetched) {
      this.#hasFetched = false
      this.#fetched.clear()
      this.#unanswered.clear()
    }
    return false
  }

  /** The former replicas of a key, if all of them are leaving and it is not fetched yet. */
  #sourcesOf(hashHi: number): readonly NodeId[] | undefined {
    if (this.#fetched.has(hashHi)) return undefined
    const { membership, replicaSets } = this.#dependencies
    const former = membership.ring.including('leaving', membership.leavingPeers())
    const replicas = former.preferenceList(hashHi, replicaSets.replicationFactor)
    return replicas.some((id) => membership.placement.has(id)) ? undefined : replicas
  }
}
