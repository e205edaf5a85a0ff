import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { KeyFetch } from '../hand-over/key-fetch.ts'
import type { Membership } from '../membership/membership.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import type { Placement } from '../ring/placement.ts'

interface AwaitedKeysDependencies {
  readonly membership: Membership
  readonly replicaSets: ReplicaSets
  readonly keyFetch: KeyFetch
}

/**
 * If all replicas of a key leave together, its new owner has no counts until their hand-over. So the
 * first check of such a key waits while the owner fetches them from the former one.
 */
export class AwaitedKeys {
  readonly #dependencies: AwaitedKeysDependencies
  /** The former owner of each key that is being fetched, by the position of the key. */
  readonly #fetching = new Map<number, NodeId | undefined>()
  readonly #fetched = new Set<number>()

  constructor(dependencies: AwaitedKeysDependencies) {
    this.#dependencies = dependencies
  }

  get isFetching(): boolean {
    return this.#fetching.size > 0
  }

  /** Whether this node owns the key, and has to fetch it first. */
  lacksOwn(hashHi: number): boolean {
    const { placement, self } = this.#dependencies.membership
    return this.#sourcesOf(hashHi) !== undefined && placement.owner(hashHi) === self.id
  }

  /** Returns false if the key needs no fetch. All former replicas are asked, in case the owner is late. */
  fetch(key: KeyRef): boolean {
    const sources = this.#sourcesOf(key.hashHi)
    if (sources === undefined) return false
    this.#fetching.set(key.hashHi, sources[0])
    for (const peer of sources) this.#dependencies.keyFetch.request(peer, key)
    return true
  }

  /** Whether the counts of this peer complete the fetch of the key. */
  awaits(peer: NodeId, hashHi: number): boolean {
    return this.#fetching.get(hashHi) === peer
  }

  /** The counts have arrived, or are overdue. The key is not fetched again. */
  endFetch(hashHi: number): void {
    this.#fetching.delete(hashHi)
    this.#fetched.add(hashHi)
  }

  /** The former replicas of a key, if all of them are leaving and it is not fetched yet. */
  #sourcesOf(hashHi: number): readonly NodeId[] | undefined {
    const former = this.#formerRing()
    if (former === undefined || this.#fetched.has(hashHi)) return undefined
    const { membership, replicaSets } = this.#dependencies
    const replicas = former.preferenceList(hashHi, replicaSets.replicationFactor)
    return replicas.some((id) => membership.placement.has(id)) ? undefined : replicas
  }

  /** The ring with the peers that are still leaving. Undefined if they are too few to have all copies. */
  #formerRing(): Placement | undefined {
    const { membership, replicaSets } = this.#dependencies
    const leaving = membership.leavingPeers()
    if (leaving.length >= replicaSets.replicationFactor && membership.mode.wasPartialSince(0))
      return membership.ring.including('leaving', leaving)
    if (this.#fetched.size > 0) this.#fetched.clear()
    return undefined
  }
}
