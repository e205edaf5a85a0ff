import { type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import type { SeedListing } from '../../transport.ts'
import type { Membership } from '../membership.ts'

/** A cached DNS answer may be this old. It is the default of CoreDNS on Kubernetes. */
const DNS_STALE_MS = 30_000
/** A silent member has ended if this many DNS answers in a row lack its address. */
const UNLISTED_ANSWERS = 3

interface Name {
  /** The members that it has listed, and how many answers in a row have shown that each is gone. */
  readonly omissions: Map<NodeId, number>
  distrustedUntilMs: number
}

/**
 * Finds silent members whose addresses have left the name of the seeds. An answer is no evidence if
 *
 * - it lacks this node, or an answer has recently lacked a living member: it may be truncated;
 * - it may be older than the member;
 * - it lists a node that this one does not reach. That may be the member's successor behind a split.
 */
export class SeedListings {
  readonly #membership: Membership
  readonly #onUnlisted: (members: readonly NodeId[], nowMs: number) => void
  readonly #names = new Map<string, Name>()

  constructor(
    membership: Membership,
    onUnlisted: (members: readonly NodeId[], nowMs: number) => void,
  ) {
    this.#membership = membership
    this.#onUnlisted = onUnlisted
  }

  /** Returns whether the name should be looked up again soon. */
  onListing(listing: SeedListing, nowMs: number): boolean {
    const membership = this.#membership
    const name = this.#names.get(listing.name) ?? { omissions: new Map(), distrustedUntilMs: 0 }
    this.#names.set(listing.name, name)
    const omitted = this.#findOmitted(name, listing)
    if (omitted.some((id) => this.#isHeard(id, nowMs)))
      name.distrustedUntilMs = nowMs + DNS_STALE_MS
    const isTrusted = nowMs >= name.distrustedUntilMs && listing.nodes.includes(membership.self.id)
    const gone = isTrusted ? omitted.filter((id) => this.#showsEnd(listing, id, nowMs)) : []
    const unlisted = omitted.filter((id) => {
      const answers = gone.includes(id) ? (name.omissions.get(id) ?? 0) + 1 : 0
      name.omissions.set(id, answers)
      return answers >= UNLISTED_ANSWERS && membership.addEvidence(id, 'unlisted', nowMs)
    })
    if (unlisted.length > 0) this.#onUnlisted(unlisted, nowMs)
    const isOpen = (id: NodeId) => membership.standing(id) !== 'presumed ended'
    return gone.some((id) => !unlisted.includes(id) && isOpen(id))
  }

  #findOmitted({ omissions }: Name, { nodes }: SeedListing): NodeId[] {
    const listed = new Set(nodes)
    for (const id of listed) omissions.set(id, 0)
    return [...omissions.keys()].filter((id) => {
      if (listed.has(id)) return false
      const isMember = (this.#membership.shownState(id) ?? 'left') !== 'left'
      if (!isMember) omissions.delete(id)
      return isMember
    })
  }

  #isHeard(id: NodeId, nowMs: number): boolean {
    const membership = this.#membership
    if (id === membership.self.id) return true
    return membership.isLinked(id) && !membership.hasMissedHeartbeat(id, nowMs)
  }

  #showsEnd(listing: SeedListing, id: NodeId, nowMs: number): boolean {
    const { nodes, silentAddresses } = listing
    const membership = this.#membership
    if (!membership.hasMissedHeartbeat(id, nowMs)) return false
    const startMs = (of: NodeId) => startOfIncarnation(membership.record(of)?.incarnation ?? 0)
    const isFresh =
      nowMs - startMs(id) >= DNS_STALE_MS || nodes.some((other) => startMs(other) > startMs(id))
    const unreachable = membership.unreachable(nowMs)
    const reachesAll = silentAddresses === 0 && !nodes.some((other) => unreachable.has(other))
    return isFresh && (reachesAll || !unreachable.has(id))
  }
}
