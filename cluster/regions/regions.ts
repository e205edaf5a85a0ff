import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { PeerMetadataTable } from '../membership/peer-metadata.ts'
import type { Placement } from '../ring/placement.ts'
import { OWNERSHIP_TRANSFER_MS_MAX } from '../routing/resource-limits.ts'
import { REGION_WAIT_MS } from './resource-limits.ts'

interface RegionsOfRing {
  readonly ring: Placement
  readonly revision: number
  readonly placement: Placement
  readonly areKnown: boolean
  readonly areSeveral: boolean
}

/** Knows the region of each member. All members without a region count as one region. */
export class Regions {
  readonly own: string | undefined
  readonly #membership: Membership
  readonly #peerMetadata: PeerMetadataTable
  #cached: RegionsOfRing | undefined

  constructor(membership: Membership, peerMetadata: PeerMetadataTable) {
    this.own = peerMetadata.own?.region
    this.#membership = membership
    this.#peerMetadata = peerMetadata
  }

  of(id: NodeId): string | undefined {
    if (id === this.#membership.self.id) return this.own
    return this.#peerMetadata.get(id)?.description?.region
  }

  isRemote(id: NodeId): boolean {
    return this.of(id) !== this.own
  }

  /** Whether the member has described itself. Until then, this node cannot tell its region. */
  isDescribed(id: NodeId): boolean {
    if (id === this.#membership.self.id) return true
    return this.#peerMetadata.get(id)?.description !== undefined
  }

  /** Whether this node and every member of the ring have a region. */
  get areKnown(): boolean {
    return this.own !== undefined && this.#ofRing().areKnown
  }

  /** The ring with the members of this node's region only. */
  get placement(): Placement {
    return this.#ofRing().placement
  }

  /** Maximum time that a new owner waits for the counts of the former owners. */
  get transferMsMax(): number {
    return OWNERSHIP_TRANSFER_MS_MAX + (this.#ofRing().areSeveral ? REGION_WAIT_MS : 0)
  }

  /**
   * Whether the ring has changed so recently that a new owner may still hold checks back, because
   * it waits for counts from another region.
   */
  mayAwaitTransfer(nowMs: number): boolean {
    const sinceMs = nowMs - this.#membership.ringChangedMs
    return sinceMs < OWNERSHIP_TRANSFER_MS_MAX + REGION_WAIT_MS && this.#ofRing().areSeveral
  }

  #ofRing(): RegionsOfRing {
    const ring = this.#membership.placement
    const { revision } = this.#peerMetadata
    if (this.#cached?.ring === ring && this.#cached.revision === revision) return this.#cached
    const near = ring.members.filter((id) => !this.isRemote(id))
    this.#cached = {
      ring,
      revision,
      placement: ring.withMembers(near.filter((id) => this.isDescribed(id))),
      areKnown: ring.members.every((id) => this.of(id) !== undefined),
      areSeveral: near.length < ring.members.length,
    }
    return this.#cached
  }
}
