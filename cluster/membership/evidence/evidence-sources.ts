import type { NodeId } from '../../../crdt/node-id.ts'
import type { LinkChange, SeedListing } from '../../transport.ts'
import type { Membership } from '../membership.ts'
import type { MembershipSync } from '../membership-sync.ts'
import { ClosedLinks } from './closed-links.ts'
import { SeedListings } from './seed-listings.ts'

/**
 * Passes what the transport observes to the source of each kind of `EVIDENCE`. A source reports its
 * findings with `Membership.addEvidence`. That ignores a member which is not dead yet, so a source keeps an
 * early finding until then, as `ClosedLinks` does.
 */
export class EvidenceSources {
  readonly #membership: Membership
  readonly #closedLinks: ClosedLinks
  readonly #seedListings: SeedListings

  constructor(membership: Membership, sync: Pick<MembershipSync, 'announce'>) {
    this.#membership = membership
    this.#closedLinks = new ClosedLinks(membership)
    this.#seedListings = new SeedListings(membership, (ids, nowMs) => sync.announce(ids, nowMs))
  }

  onLinkChange(peer: NodeId, change: LinkChange, nowMs: number): void {
    if (change.type === 'connection-refused') {
      if (this.#closedLinks.has(peer)) this.#membership.onConnectionRefused(peer, nowMs)
    } else if (change.type === 'link-up') this.#closedLinks.onLinkUp(peer)
    else if (change.isClosedByPeer) this.#closedLinks.onClosedByPeer(peer, nowMs)
  }

  /** Returns whether the name should be looked up again soon. */
  onListing(listing: SeedListing, nowMs: number): boolean {
    if (this.#membership.evidenceRules.ignores('unlisted')) return false
    return this.#seedListings.onListing(listing, nowMs)
  }

  tick(nowMs: number): void {
    this.#closedLinks.tick(nowMs)
  }
}
