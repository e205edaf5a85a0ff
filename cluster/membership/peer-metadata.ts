import type { NodeId } from '../../crdt/node-id.ts'
import type { MemberState, NodeCounters, NodeDescription } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { OLDEST_MEMBER_RELEASE, OLDEST_PROTOCOL_VERSION } from '../wire/protocol-version.ts'
import type { Membership } from './membership.ts'

/** Information that a peer sends about itself. */
interface PeerMetadata {
  /** The peer's ring when this node last heard from it. */
  view: number | undefined
  /** When that was. */
  viewMs: number
  description: NodeDescription | undefined
  /** The version of the protocol on the link to it. Undefined without a link. */
  protocolVersion: number | undefined
  /** The last known state of a peer that places keys differently, which is no member. */
  state?: MemberState
}

/** Equals the fingerprint of no node, so the peer that gets it refuses the sender. */
const REFUSING_PLACEMENT = 'refused'

type LinkedPeers = Pick<Membership, 'linkedPeers'>

/**
 * Information that peers send about themselves: their ring, their release and their settings. A
 * node sends its own description first on a new link, and again when a setting changes. A node
 * without one, as in a simulation, sends none.
 */
export class PeerMetadataTable {
  readonly #membership: LinkedPeers
  readonly #outbox: Outbox
  /** Updated in place: every gossip frame contains a view. */
  readonly #entries = new Map<NodeId, PeerMetadata>()
  /** Peers whose release is older than `OLDEST_MEMBER_RELEASE`. */
  readonly #tooOld = new Set<NodeId>()
  #own: NodeDescription | undefined
  /** Rises with each description that a peer sends. */
  revision = 0
  /** Whether this node and one that places keys differently will agree by themselves, which needs no report. */
  willAgreeWith: (description: NodeDescription) => boolean = () => false

  constructor(own: NodeDescription | undefined, membership: LinkedPeers, outbox: Outbox) {
    this.#own = own
    this.#membership = membership
    this.#outbox = outbox
  }

  get own(): NodeDescription | undefined {
    return this.#own
  }

  get(peer: NodeId): Readonly<PeerMetadata> | undefined {
    return this.#entries.get(peer)
  }

  /** The version in which to write to this peer. A peer without a link counts as the oldest. */
  protocolVersion(peer: NodeId): number {
    return this.#entries.get(peer)?.protocolVersion ?? OLDEST_PROTOCOL_VERSION
  }

  /** The release that this peer runs. Undefined if it is unknown. */
  release(peer: NodeId): string | undefined {
    return this.#entries.get(peer)?.description?.release
  }

  /**
   * Whether the peer places keys on other nodes than this one does. Together they would enforce
   * every limit twice. Assumed for every peer whose release is too old.
   */
  placesKeysDifferently(peer: NodeId): boolean {
    if (this.#tooOld.has(peer)) return true
    const theirs = this.#entries.get(peer)?.description?.keyPlacement
    const own = this.#own?.keyPlacement
    return theirs !== undefined && own !== undefined && theirs !== own
  }

  /** Whether the peer is known to have other rules than this node. */
  hasOtherRules(peer: NodeId): boolean {
    const theirs = this.#entries.get(peer)?.description?.rules
    return theirs !== undefined && this.#own !== undefined && theirs !== this.#own.rules
  }

  /** Whether the peer has other rules, which do not use this counter. */
  lacksCounter(peer: NodeId, counter: string): boolean {
    if (!this.hasOtherRules(peer)) return false
    return this.#entries.get(peer)?.description?.counters?.used.includes(counter) === false
  }

  /** Whether any linked peer has other rules: they are being rolled out. */
  get areRulesDiffering(): boolean {
    return this.#membership.linkedPeers().some((peer) => this.hasOtherRules(peer))
  }

  /** What the linked peers say about themselves, also those that are no members yet. */
  descriptions(): NodeDescription[] {
    return [...this.#entries.values()].flatMap(({ protocolVersion, description }) => {
      return protocolVersion === undefined ? [] : (description ?? [])
    })
  }

  /** The linked peers that place keys differently. */
  incompatiblePeers(): NodeId[] {
    return [...this.#entries]
      .filter(
        ([id, entry]) => entry.protocolVersion !== undefined && this.placesKeysDifferently(id),
      )
      .map(([id]) => id)
  }

  /**
   * Whether this node may become active without any other member. Beside an active cluster that
   * refuses it, it would enforce every limit a second time. If two nodes refuse each other and both
   * are still joining, the one with the older release continues.
   */
  get mayStartAlone(): boolean {
    const refused = [...this.#entries].filter(([peer]) => this.placesKeysDifferently(peer))
    const [first] = refused
    if (first === undefined) return true
    const [, { state, description }] = first
    return refused.length === 1 && state === 'joining' && isOlder(this.#own, description)
  }

  /**
   * Whether a linked peer is active with a release that is too old. This node must not join then,
   * even if it has other peers: nodes of the release in between accept both, so the three would
   * disagree on the owners of keys.
   */
  get hasActiveOldPeer(): boolean {
    return this.incompatiblePeers().some((peer) => {
      return this.#tooOld.has(peer) && this.#entries.get(peer)?.state === 'active'
    })
  }

  /** A peer that places keys differently reports its own state. */
  setState(peer: NodeId, state: MemberState): void {
    this.#entryOf(peer).state = state
  }

  setProtocolVersion(peer: NodeId, version: number): void {
    this.#entryOf(peer).protocolVersion = version
  }

  onLinkUp(peer: NodeId): void {
    if (this.#own !== undefined) this.#outbox.send(peer, { type: 'settings', ...this.#own })
  }

  onLinkDown(peer: NodeId): void {
    const entry = this.#entries.get(peer)
    if (entry !== undefined) entry.protocolVersion = undefined
  }

  /** The rules or the counters of this node have changed. */
  setRulesVersion(rules: string, counters?: NodeCounters): void {
    if (this.#own === undefined) return
    this.#own = { ...this.#own, rules, ...(counters && { counters }) }
    this.#sendChange()
  }

  /** This node will leave soon: see `DrainCopies`. */
  setDraining(): void {
    if (this.#own === undefined || this.#own.isDraining) return
    this.#own = { ...this.#own, isDraining: true }
    this.#sendChange()
  }

  /** See `NodeDescription.hasOlderMembers`. Returns whether it has changed. */
  setOlderMembers(hasSome: boolean): boolean {
    if (this.#own === undefined || (this.#own.hasOlderMembers ?? false) === hasSome) return false
    this.#own = { ...this.#own, hasOlderMembers: hasSome || undefined }
    this.#sendChange()
    return true
  }

  /** See `NodeDescription.isStarting`. */
  setStarting(isStarting: boolean): void {
    if (this.#own === undefined) return
    this.#own = { ...this.#own, isStarting: isStarting || undefined }
    this.#sendChange()
    this.#sendToIncompatible()
  }

  /** See `NodeDescription.hashesSinceMs`. A change matters only to peers with other hashes. */
  setHashesSince(hashesSinceMs: number | undefined): void {
    if (this.#own === undefined || this.#own.hashesSinceMs === hashesSinceMs) return
    this.#own = { ...this.#own, hashesSinceMs }
    this.#sendToIncompatible()
  }

  #sendToIncompatible(): void {
    for (const peer of this.incompatiblePeers()) if (!this.#tooOld.has(peer)) this.onLinkUp(peer)
  }

  /** A linked peer that is no member yet has the former description, and gets none when it becomes one. */
  #sendChange(): void {
    const peers = new Set(this.#membership.linkedPeers())
    for (const [peer, { protocolVersion }] of this.#entries)
      if (protocolVersion !== undefined && !this.placesKeysDifferently(peer)) peers.add(peer)
    for (const peer of peers) this.onLinkUp(peer)
  }

  setView(peer: NodeId, view: number, nowMs: number): void {
    const entry = this.#entryOf(peer)
    entry.view = view
    entry.viewMs = nowMs
  }

  /** Reports a peer that places keys differently, once per link. */
  setDescription(peer: NodeId, description: NodeDescription): void {
    const wasReported = this.placesKeysDifferently(peer)
    this.#entryOf(peer).description = description
    this.revision += 1
    const { release = OLDEST_MEMBER_RELEASE } = description
    if (compareReleases(release, OLDEST_MEMBER_RELEASE) < 0) this.#refuseOldPeer(peer)
    else this.#tooOld.delete(peer)
    if (wasReported || !this.placesKeysDifferently(peer) || this.willAgreeWith(description)) return
    this.#outbox.emit({ type: 'peer_incompatible', peer, release: description.release })
  }

  forget(peer: NodeId): void {
    this.#entries.delete(peer)
    this.#tooOld.delete(peer)
  }

  /**
   * An old node sees no reason to refuse this one, and would become active with the full limits. So
   * it gets a description that makes it refuse this node, too.
   */
  #refuseOldPeer(peer: NodeId): void {
    this.#tooOld.add(peer)
    if (this.#own === undefined) return
    this.#outbox.send(peer, { type: 'settings', ...this.#own, keyPlacement: REFUSING_PLACEMENT })
  }

  #entryOf(peer: NodeId): PeerMetadata {
    let entry = this.#entries.get(peer)
    if (entry === undefined) {
      entry = { view: undefined, viewMs: 0, description: undefined, protocolVersion: undefined }
      this.#entries.set(peer, entry)
    }
    return entry
  }
}

/** Compares releases. Two builds of one release have an arbitrary order. */
function isOlder(a: NodeDescription | undefined, b: NodeDescription | undefined): boolean {
  const order = compareReleases(a?.release ?? '', b?.release ?? '')
  const buildOf = (node: NodeDescription | undefined) => `${node?.release} ${node?.keyPlacement}`
  return order === 0 ? buildOf(a) < buildOf(b) : order < 0
}

/** `0.9.0` is before `0.10.0`. `localeCompare` could do this, but it loads 3 MB of ICU data. */
function compareReleases(a: string, b: string): number {
  const [ofA, ofB] = [a.split('.'), b.split('.')]
  const numberOf = (part = '') => Number.parseInt(part, 10) || 0
  const differences = [0, 1, 2].map((at) => numberOf(ofA[at]) - numberOf(ofB[at]))
  return differences.find((difference) => difference !== 0) ?? 0
}
