import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { PeerMetadataTable } from '../membership/peer-metadata.ts'
import type { Pass, PushJob } from './pusher.ts'

/**
 * A node that drains still owns its keys, and leaves some seconds later. If its grace period is shorter,
 * it is killed before its hand-over. So it copies the slow counts of each key at once to the node that will
 * own the key when all draining nodes are gone. If that node begins to drain, too, both copy again.
 */
export class DrainCopies implements PushJob {
  readonly #membership: Membership
  readonly #peerMetadata: PeerMetadataTable
  #pass: Pass | undefined

  constructor(membership: Membership, peerMetadata: PeerMetadataTable) {
    this.#membership = membership
    this.#peerMetadata = peerMetadata
  }

  plan(nowMs: number): Pass | undefined {
    const { self, mode, placement } = this.#membership
    const isDraining = this.#peerMetadata.own?.isDraining && self.state !== 'left'
    if (!isDraining || !mode.wasPartialSince(0)) return undefined
    if (this.#pass !== undefined && !this.#isOutdated(this.#pass, nowMs)) return this.#pass
    const staying = placement.members.filter((id) => this.#isStaying(id, nowMs))
    if (staying.length === 0) return this.#pass
    const futureRing = placement.withMembers(staying)
    const recipientsOf = (hashHi: number) => futureRing.preferenceList(hashHi, 1)
    this.#pass = { state: 'new', limits: 'slow', recipientsOf, peers: () => staying }
    return this.#pass
  }

  /**
   * The copies are safe for as long as all their receivers stay. A pass is completed first, unless one of them
   * is silent: its full link would stop the pass for all others.
   */
  #isOutdated(pass: Pass, nowMs: number): boolean {
    const receivers = pass.peers(nowMs)
    if (pass.state === 'done') return !receivers.every((id) => this.#isStaying(id, nowMs))
    return receivers.some((id) => this.#membership.hasMissedHeartbeat(id, nowMs))
  }

  #isStaying(id: NodeId, nowMs: number): boolean {
    const membership = this.#membership
    const isHeard = membership.isLinked(id) && !membership.hasMissedHeartbeat(id, nowMs)
    const isDraining = this.#peerMetadata.get(id)?.description?.isDraining
    return membership.placement.has(id) && isHeard && !isDraining
  }
}
