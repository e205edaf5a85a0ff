import type { NodeId } from '../../crdt/node-id.ts'
import { type PushDependencies, pushNextBatch } from '../anti-entropy/push.ts'
import type { PeerMetadataTable } from '../membership/peer-metadata.ts'
import type { ScanCursor } from '../replicated-state.ts'
import type { Placement } from '../ring/placement.ts'

/**
 * A node that drains still owns its keys, and leaves some seconds later. If its grace period is shorter,
 * it is killed before its hand-over. So it copies the slow counts of each key at once to the node that will
 * own the key when all draining nodes are gone. If that node begins to drain, too, both copy again.
 */
export class DrainCopies {
  readonly #dependencies: PushDependencies
  readonly #peerMetadata: PeerMetadataTable
  /** The ring of the members that stayed when the last pass over the keys began. */
  #futureRing: Placement | undefined
  /** The next batch. Undefined between passes. */
  #cursor: ScanCursor | undefined

  constructor(dependencies: PushDependencies, peerMetadata: PeerMetadataTable) {
    this.#dependencies = dependencies
    this.#peerMetadata = peerMetadata
  }

  get isActive(): boolean {
    return this.#cursor !== undefined
  }

  tick(nowMs: number): void {
    const { membership, isCongested = () => false } = this.#dependencies
    if (!this.#peerMetadata.own?.isDraining || !membership.mode.wasPartialSince(0)) return
    const isSilent = (id: NodeId) => membership.hasMissedHeartbeat(id, nowMs)
    // The full link of a silent receiver would stop the pass for all others.
    if (this.#cursor === undefined || this.#futureRing?.members.some(isSilent))
      this.#beginPassIfNeeded(nowMs)
    const ring = this.#futureRing
    if (this.#cursor === undefined || ring === undefined || ring.members.some(isCongested)) return
    const ownerOf = (hashHi: number) => ring.preferenceList(hashHi, 1)
    const next = pushNextBatch(this.#dependencies, ownerOf, this.#cursor, nowMs)
    this.#cursor = next?.isPastSlowLimits ? undefined : next
  }

  /** The copies are safe for as long as all their receivers stay. */
  #beginPassIfNeeded(nowMs: number): void {
    const { membership } = this.#dependencies
    const { placement } = membership
    const isStaying = (id: NodeId) =>
      placement.has(id) &&
      membership.isLinked(id) &&
      !membership.hasMissedHeartbeat(id, nowMs) &&
      !this.#peerMetadata.get(id)?.description?.isDraining
    if (this.#futureRing?.members.every(isStaying)) return
    const staying = placement.members.filter(isStaying)
    if (staying.length === 0) return
    this.#futureRing = placement.withMembers(staying)
    this.#cursor = { rule: 0, row: 0 }
  }
}
