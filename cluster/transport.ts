import type { NodeId } from '../crdt/node-id.ts'

/** A peer is congested above this number of queued bytes. Repairs and hand-overs then wait. */
export const CONGESTED_BYTES = 256 * 1024

/**
 * The interface through which a node talks to its peers.
 *
 * There are two kinds of delivery, which differ like datagrams and streams:
 *
 * - `broadcast` *usually* reaches every subscribed peer: a frame may be lost, arrive twice or
 *   overtake another. Peers relay it immediately. The protocol broadcasts only what may be lost.
 *   A peer that has stopped sending frames may get no broadcasts until it sends again.
 * - `send` uses one ordered stream per pair of peers. Frames arrive complete, in order and at most
 *   once, until the link is lost. Frames sent before a loss are not sent again.
 *
 * `from` is always the authenticated author of the frame, never a relay and never a field of the
 * frame. The adapter keeps trying to link to every added peer; links open and close by themselves.
 * One contract test suite (`test/support/network/transport-contract.ts`) runs against every adapter.
 */
export interface Transport {
  readonly self: NodeId
  /** Starts delivering to `listener`. Called once, before any other method. */
  attach(listener: TransportListener): void
  /**
   * Sends to all subscribed peers with best effort, never to this node itself. Throws if the frame
   * is above the frame limit.
   */
  broadcast(frame: Uint8Array): void
  /**
   * Queues a frame on the ordered stream to `to`. Returns false if there is no link; then nothing
   * was sent. `isAlone`: no further frame is about to follow, so this one need not wait to share a write.
   */
  send(to: NodeId, frame: Uint8Array, isAlone?: boolean): boolean
  /**
   * Whether earlier frames still wait to be sent to this peer, so that a long transfer should wait.
   * Adapters without queues omit it.
   */
  isCongested?(to: NodeId): boolean
  /** Whether the name of a seed was not resolved yet. Adapters without seeds omit it. */
  readonly isLookupPending?: boolean
  /** Whether this node is one of its own seeds. Adapters without seeds omit it. */
  readonly isSeed?: boolean
  /**
   * The number of addresses of seeds at which neither this node nor a member has answered. A name
   * without a complete answer counts as at least one. Adapters without seeds omit it.
   */
  countUnreachedSeeds?(isMember: (peer: NodeId) => boolean): number
  /**
   * An address of each node that answers the dials of this one, although no link opens. Unless
   * this node `isNew`, those that may only be slow or stopping are left out. Adapters that link all nodes omit it.
   */
  listRefusedLinks?(isNew: boolean): readonly string[]
  /**
   * Remembers the addresses of a peer and keeps a link to it from now on. Later addresses replace
   * earlier ones.
   */
  addPeer(peer: NodeId, addresses: readonly string[]): void
  /** Stops keeping a link to this peer, and closes an open one. */
  removePeer(peer: NodeId): void
  /**
   * Reports that a frame of this peer was invalid. The adapter then reads from the peer more
   * slowly. After several invalid frames it neither links nor hears the peer for a while; this
   * method then returns true. Adapters with trusted peers omit it.
   */
  reportMalformedFrame?(peer: NodeId): boolean
}

/**
 * Events of a transport. It never calls the listener from within `send`, `broadcast`, `addPeer` or
 * `removePeer`. The listener must not throw.
 */
export interface TransportListener {
  onFrame(from: NodeId, frame: Uint8Array): void
  /**
   * The peer announced a frame above the limit. None of it was read, and the link is being closed.
   */
  onOversizedFrame?(from: NodeId): void
  /**
   * The stream to this peer is open in both directions. `protocolVersion`: the highest version that
   * both ends support.
   */
  onLinkUp(peer: NodeId, protocolVersion: number): void
  /**
   * The stream is closed. The peer may have died, or the network may be partitioned.
   * `isClosedByPeer`: the peer's system has closed it in order. A reset or a timeout does not show that.
   */
  onLinkDown(peer: NodeId, isClosedByPeer?: boolean): void
  /** The name of a seed has got a complete answer. Returns whether to ask again soon. */
  onSeedListing?(listing: SeedListing): boolean
  /**
   * A connection to the peer was refused: by its host, because no process listens any more, or by a
   * firewall.
   */
  onConnectionRefused(peer: NodeId): void
  /** False while lost broadcasts do no harm. Default: true. */
  needsBroadcasts?(): boolean
  /** See `Load.isLate`. Handshakes that no check needs then wait longer. Default: false. */
  isLate?(): boolean
  /**
   * Whether a linked peer has stopped sending. Undefined if its link shows that, because it carries
   * heartbeats all the time.
   */
  isSilent?(peer: NodeId): boolean | undefined
}

/** A change of the link to a peer, as the transport reports it. */
export type LinkChange =
  | { readonly type: 'link-up'; readonly protocolVersion: number }
  | { readonly type: 'link-down'; readonly isClosedByPeer?: boolean | undefined }
  | { readonly type: 'connection-refused' }

/** Who is behind the addresses of a seed's name. */
export interface SeedListing {
  readonly name: string
  /** The nodes that have last answered at them, or announce them. This node may be one of them. */
  readonly nodes: readonly NodeId[]
  /** Addresses at which no node answers. */
  readonly silentAddresses: number
}

/** Additional methods of a transport that finds peers by itself. */
export interface Discovery {
  /**
   * Also looks for members at this address from now on. Returns false if the maximum number of
   * addresses is reached. Throws an error that describes the problem if the address is invalid.
   */
  join(address: string): boolean
}
