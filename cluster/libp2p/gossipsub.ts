import { setImmediate } from 'node:timers/promises'
import { type GossipsubEvents, gossipsub } from '@chainsafe/libp2p-gossipsub'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import type { PeerId, PubSub } from '@libp2p/interface'
import type { GossipOnLinks } from './link/gossip-on-links.ts'
import {
  GOSSIP_IDS_MAX,
  GOSSIP_RPC_BYTES_MAX,
  IWANT_MESSAGES_MAX,
  OVERLAY_REST_MS,
  RESTS_PER_HEARTBEAT,
} from './resource-limits.ts'

export interface GossipOptions {
  readonly topic: string
  readonly fanout: number
  readonly gossipIntervalMs: number
  /** Gossip is not sent to these peers. */
  readonly isSilent?: (peer: string) => boolean
  /** Default: all gossip uses the streams of libp2p. */
  readonly gossipOnLinks?: GossipOnLinks
}

/** The fields of a gossip message. A malicious peer may omit any of them. */
interface SignedMessage {
  readonly from?: Uint8Array
  readonly seqno?: Uint8Array
}

const NO_BYTES = new Uint8Array()

/** An RPC with more elements is ignored. */
const RPC_LIMITS = {
  maxSubscriptions: 128,
  maxMessages: 1_024,
  maxControlMessages: 1_024,
  maxIhaveMessageIDs: GOSSIP_IDS_MAX,
  maxIwantMessageIDs: GOSSIP_IDS_MAX,
  maxIdontwantMessageIDs: 512,
  maxPeerInfos: 16,
}

interface ControlLimits {
  readonly ihave: number
  readonly iwant: number
}

interface DecodeOptions {
  readonly limits?: { readonly control$?: ControlLimits }
}

interface Decoder {
  decode(bytes: Uint8Array, options?: DecodeOptions): RPC
}

/**
 * Gossipsub passes the limits for control messages as `control$`, but its decoder reads `control`.
 * Gossipsub passes no limit for the number of ids in a control message, so this function adds one.
 */
function applyControlLimits(decoder: Decoder): void {
  const { decode } = decoder
  decoder.decode = (bytes, { limits = {} } = {}) => {
    const { control$ } = limits
    const control = control$ && {
      ...control$,
      ihave$: { messageIDs: control$.ihave },
      iwant$: { messageIDs: control$.iwant },
    }
    return decode(bytes, { limits: { ...limits, ...(control && { control }) } })
  }
}
applyControlLimits(RPC as Decoder)

type Create = ReturnType<typeof gossipsub>

/** Creates the service that broadcasts frames, for the options of libp2p. */
export function createGossipsub(options: GossipOptions): Create {
  const create = gossipsub(gossipsubOptions(options))
  return (components) => {
    const pubsub = create(components)
    limitRequests(pubsub)
    spreadMessages(pubsub)
    stopHeartbeatWith(pubsub)
    options.gossipOnLinks?.attach(pubsub)
    if (options.isSilent !== undefined) skipPeers(pubsub, options.isSilent)
    return pubsub
  }
}

/** Methods of gossipsub that its types hide. */
interface RequestHandlers {
  /** Returns what to request from a peer that has announced messages. */
  handleIHave(peer: string, announced: RPC.ControlIHave[]): RPC.ControlIWant[]
  /** Returns the messages that a peer has requested. */
  handleIWant(peer: string, requested: RPC.ControlIWant[]): RPC.Message[]
}

/**
 * Gossipsub sends all requested messages in one RPC. If that is larger than the receiver accepts,
 * the receiver gets no gossip from this peer any more. The remaining messages come from other
 * peers, or by anti-entropy.
 */
function limitRequests(pubsub: PubSub<GossipsubEvents>): void {
  const handlers = pubsub as unknown as RequestHandlers
  const { handleIHave, handleIWant } = handlers
  handlers.handleIHave = (peer, announced) =>
    handleIHave
      .call(pubsub, peer, announced)
      .map(({ messageIDs }) => ({ messageIDs: messageIDs.slice(0, IWANT_MESSAGES_MAX) }))
  handlers.handleIWant = (peer, requested) =>
    handleIWant.call(pubsub, peer, requested).slice(0, IWANT_MESSAGES_MAX)
}

/** The method of gossipsub that processes what a peer has sent. */
interface RpcHandler {
  handleReceivedRpc(from: unknown, rpc: RPC): Promise<void>
}

/**
 * Lets the node answer checks after each RPC. When a lost link works again, seconds of gossip arrive
 * at once, and gossipsub would process all of it in one turn of the event loop.
 */
function spreadMessages(pubsub: PubSub<GossipsubEvents>): void {
  const handler = pubsub as unknown as RpcHandler
  const { handleReceivedRpc } = handler
  handler.handleReceivedRpc = async (from, rpc) => {
    await handleReceivedRpc.call(pubsub, from, rpc)
    await setImmediate()
  }
}

/** The members of gossipsub that maintain its mesh, and remove old messages from its caches. */
interface MeshKeeper {
  readonly opts: { heartbeatInterval: number }
  heartbeat(): Promise<void>
}

/**
 * A mesh of few connections never settles: each heartbeat grafts and prunes, through the ciphers of libp2p. So a
 * node that needs no broadcasts has a slow timer, and leaves most heartbeats out.
 */
export function slowHeartbeatUnless(
  pubsub: PubSub<GossipsubEvents>,
  isNeeded: () => boolean,
): void {
  const keeper = pubsub as unknown as MeshKeeper
  const { opts, heartbeat } = keeper
  const intervalMs = opts.heartbeatInterval
  Object.defineProperty(opts, 'heartbeatInterval', {
    get: () => (isNeeded() ? intervalMs : Math.max(intervalMs, OVERLAY_REST_MS)),
  })
  let skipped = 0
  keeper.heartbeat = async () => {
    if (!isNeeded() && ++skipped < RESTS_PER_HEARTBEAT) return
    skipped = 0
    await heartbeat.call(pubsub)
  }
}

/** Gossipsub does not clear its timer when it stops, which would keep a finished process alive. */
function stopHeartbeatWith(pubsub: unknown): void {
  const service = pubsub as {
    readonly status: { readonly heartbeatTimeout?: NodeJS.Timeout }
    beforeStop?(): void
  }
  service.beforeStop = () => clearTimeout(service.status.heartbeatTimeout)
}

/** The members of gossipsub that keep its peers. */
interface PeerTable {
  readonly peers: Map<string, PeerId>
  removePeer(peer: PeerId): void
}

/**
 * Gossipsub also records the subscriptions and grafts that it reads after it has removed their sender.
 * But it removes only a peer that it lists.
 */
export function forgetGossipPeer(pubsub: unknown, peer: PeerId): void {
  const table = pubsub as PeerTable
  table.peers.set(peer.toString(), peer)
  table.removePeer(peer)
}

/** The method of gossipsub that sends everything. */
interface RpcSender {
  sendRpc(peer: string, rpc: RPC): boolean
}

/**
 * Sends no gossip to a peer that sends nothing itself. All of it would arrive at once when the link
 * works again, and the peer could not answer checks for a while. The peer gets the counts by
 * anti-entropy. It still gets the messages by which both sides agree on the mesh.
 */
function skipPeers(pubsub: PubSub<GossipsubEvents>, isSkipped: (peer: string) => boolean): void {
  const sender = pubsub as unknown as RpcSender
  const { sendRpc } = sender
  sender.sendRpc = (peer, rpc) => {
    if (!isSkipped(peer)) return sendRpc.call(pubsub, peer, rpc)
    const { subscriptions, control } = rpc
    const { graft = [], prune = [] } = control ?? {}
    if (subscriptions.length + graft.length + prune.length === 0) return false
    const withoutGossip = {
      ...rpc,
      messages: [],
      ...(control && { control: { ...control, ihave: [] } }),
    }
    return sendRpc.call(pubsub, peer, withoutGossip)
  }
}

function gossipsubOptions({ topic, fanout, gossipIntervalMs }: GossipOptions) {
  return {
    // The mesh degree is the fanout. Relays forward a message as soon as it is validated.
    D: fanout,
    Dlo: Math.max(1, fanout - 1),
    Dhi: fanout + 1,
    Dscore: 1,
    // Must be less than Dlo and at most half of D. Gossipsub does not check this.
    Dout: fanout > 2 ? 1 : 0,
    Dlazy: fanout,
    heartbeatInterval: gossipIntervalMs,
    // Announce received messages at one heartbeat instead of three: the other two made up a quarter
    // of the traffic of 8 idle nodes.
    mcacheGossip: 1,
    // The default publishes to all peers, which would make the fanout meaningless.
    floodPublish: false,
    fallbackToFloodsub: false,
    // The protocol manages the membership, not gossipsub.
    doPX: false,
    emitSelf: false,
    // Tags protect connections that libp2p would close, and it closes none. Each one rewrites the peer store.
    tagMeshPeers: false,
    // A node without peers may publish; this is not an error.
    allowPublishToZeroTopicPeers: true,
    // Authors sign their messages, so that a relay can neither change a frame nor impersonate
    // another node.
    globalSignaturePolicy: 'StrictSign' as const,
    // Without it, gossipsub verifies the signature of every copy, and each message arrives two or
    // three times.
    fastMsgIdFn: messageIdOf,
    // Both are mandatory. Otherwise a peer can fill the memory with invented topics
    // (CVE-2026-46679).
    allowedTopics: [topic],
    decodeRpcLimits: RPC_LIMITS,
    maxInboundDataLength: GOSSIP_RPC_BYTES_MAX,
    // One RPC after the other: see `spreadMessages`.
    awaitRpcHandler: true,
    awaitRpcMessageHandler: true,
    // A peer that does not read loses gossip instead of filling this node's memory.
    maxOutboundBufferSize: GOSSIP_RPC_BYTES_MAX,
    // This version sends IDONTWANT messages but ignores received ones, so they only cost traffic.
    idontwantMinDataSize: 1e9,
    // Scoring is active unless every weight is zero. By default it silently ignores peers if more
    // than 10 share an IP.
    scoreParams: {
      IPColocationFactorWeight: 0,
      behaviourPenaltyWeight: 0,
      appSpecificWeight: 0,
      // There are no scores to decay. But the same timer removes the records of old messages and peers.
      decayInterval: 60_000,
      retainScore: 0,
    },
    // Otherwise a restarted node would stay out of the mesh for a minute. (The spelling is
    // gossipsub's.)
    pruneBackoff: 2_000,
    unsubcribeBackoff: 1_000,
  }
}

/**
 * Identifies a message before it is validated. Gossipsub remembers the id only if the signature was
 * valid.
 */
function messageIdOf({ from = NO_BYTES, seqno = NO_BYTES }: SignedMessage): string {
  return Buffer.concat([from, seqno]).toString('latin1')
}
