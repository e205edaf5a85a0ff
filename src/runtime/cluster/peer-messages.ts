import type { Logger } from 'pino'
import type { PeerMetadataTable } from '../../../cluster/membership/peer-metadata.ts'
import type { Message } from '../../../cluster/message.ts'
import type { OutboundMessage } from '../../../cluster/outbox.ts'
import type { Transport } from '../../../cluster/transport.ts'
import { forgetInterned } from '../../../cluster/wire/intern-pool.ts'
import { decodeMessage, type MalformedReason } from '../../../cluster/wire/message-codec.ts'
import { MessageEncoder } from '../../../cluster/wire/message-encoder.ts'
import { OLDEST_PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { ClusterQueries } from './cluster-queries.ts'

export interface PeerMessagesDependencies {
  readonly self: NodeId
  readonly transport: Transport
  readonly peerMetadata: PeerMetadataTable
  readonly metrics: Metrics
  readonly log: Logger
  /** Gets the questions of other nodes, which do not concern the core. */
  readonly queries?: ClusterQueries | undefined
  /** The transport has blocked this peer for its malformed frames. */
  readonly onBlocked?: (peer: NodeId) => void
}

/** Encodes the messages to peers, each in the peer's version, and decodes those from peers. */
export class PeerMessages {
  readonly #encoder: MessageEncoder
  readonly #dependencies: PeerMessagesDependencies
  /** Peers that have sent messages which this release does not know. */
  readonly #peersOfOtherReleases = new Set<NodeId>()

  constructor(dependencies: PeerMessagesDependencies) {
    this.#encoder = new MessageEncoder(dependencies.self)
    this.#dependencies = dependencies
  }

  /** `isOnly`: no other message is sent together with this one. */
  send(outbound: OutboundMessage, isOnly = false): void {
    const { transport, peerMetadata, metrics } = this.#dependencies
    const isDirect = outbound.type === 'send'
    const version = isDirect ? peerMetadata.protocolVersion(outbound.to) : OLDEST_PROTOCOL_VERSION
    const frame = this.#encoder.encode(outbound.message, version)
    const { type } = outbound.message
    if (isDirect)
      transport.send(outbound.to, frame, isOnly && (type === 'forward' || type === 'reply'))
    else transport.broadcast(frame)
    if (type === 'gossip') metrics.countGossip('sent', frame.length)
  }

  /** Returns undefined if the frame contains no message for the core. */
  decode(from: NodeId, frame: Uint8Array): Message | undefined {
    const decoded = decodeMessage(frame, from)
    if (decoded.type === 'malformed') {
      this.onMalformedFrame(from, decoded.reason)
      return undefined
    }
    const { message } = decoded
    if (message.type === 'question' || message.type === 'report') {
      this.#dependencies.queries?.onMessage(from, message)
      return undefined
    }
    if (message.type === 'gossip') this.#dependencies.metrics.countGossip('received', frame.length)
    return message
  }

  /** Reports the peer to the transport, which may block it. */
  onMalformedFrame(peer: NodeId, reason: MalformedReason): void {
    const { transport, metrics, log } = this.#dependencies
    metrics.countMalformedFrame(reason)
    if (reason === 'version') {
      this.#logOtherRelease(peer)
      return
    }
    log.warn({ event: 'frame_malformed', peer, reason })
    if (transport.reportMalformedFrame?.(peer) !== true) return
    this.#dependencies.onBlocked?.(peer)
    metrics.rejectedRequests.countBlockedPeer()
    log.error({ event: 'peer_distrusted', peer }, 'too many malformed frames: peer blocked')
  }

  forget(peer: NodeId): void {
    this.#peersOfOtherReleases.delete(peer)
    forgetInterned(peer)
  }

  /** Another release may send other messages. This is no fault, and is logged once per peer. */
  #logOtherRelease(peer: NodeId): void {
    if (this.#peersOfOtherReleases.has(peer)) return
    this.#peersOfOtherReleases.add(peer)
    this.#dependencies.log.info(
      { event: 'frame_malformed', peer, reason: 'version' },
      'this peer runs another release: messages that this release does not know are ignored',
    )
  }
}
