import { setImmediate } from 'node:timers/promises'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import type { PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { NodeId } from '../../../crdt/node-id.ts'
import { FRAME_BYTES_MAX } from '../../wire/resource-limits.ts'
import { GOSSIP_IDS_MAX, GOSSIP_RPC_BYTES_MAX } from '../resource-limits.ts'

/** Gossipsub 1.2, at a node that also reads its messages and announcements on links. */
const PROTOCOL = '/weir/meshsub-ihave/1.2.0'
/** The topic of a frame that contains an announcement: the ids of the messages that its sender has. */
const ANNOUNCEMENT_TOPIC = 'ihave'
const NO_CONTROL = { ihave: [], iwant: [], graft: [], prune: [], idontwant: [] }

/** What a tiny frame counts as in a backlog, so that their number is limited, too. */
const COUNTED_BYTES_MIN = 256

/** The members of gossipsub that its types hide. */
interface Gossipsub {
  readonly multicodecs: string[]
  readonly peers: ReadonlyMap<string, PeerId>
  readonly streamsOutbound: ReadonlyMap<string, { readonly protocol: string }>
  sendRpc(peer: string, rpc: RPC): boolean
  handleReceivedMessage(from: PeerId, message: RPC.Message): Promise<void>
  handleControlMessage(from: string, control: RPC.ControlMessage): Promise<void>
}

interface Backlog {
  readonly frames: Uint8Array[]
  bytes: number
}

/**
 * Carries the messages of gossipsub on the links. Gossipsub still signs and verifies them, chooses
 * their receivers and relays them. But they skip Yamux, Noise and the cipher of the shared key, which
 * take more processor time than all of that. So do its announcements. Subscriptions and other control messages
 * stay on its streams.
 */
export class GossipOnLinks {
  /** Returns false if the link cannot take the frame. Gossipsub then uses its stream. */
  send: (peer: NodeId, frame: Uint8Array) => boolean = () => false
  readonly #topic: string
  readonly #backlogs = new Map<NodeId, Backlog>()
  #pubsub: Gossipsub | undefined
  /** A message goes to several peers in turn, and is encoded once. */
  #last: { readonly message: RPC.Message; readonly frame: Uint8Array } | undefined

  constructor(topic: string) {
    this.#topic = topic
  }

  /** Call it before gossipsub starts. */
  attach(service: unknown): void {
    const pubsub = service as Gossipsub
    this.#pubsub = pubsub
    pubsub.multicodecs.unshift(PROTOCOL)
    const { sendRpc } = pubsub
    pubsub.sendRpc = (peer, rpc) => {
      const readsLink = pubsub.streamsOutbound.get(peer)?.protocol === PROTOCOL
      const frame = readsLink ? this.#frameOf(rpc) : undefined
      const fits = frame !== undefined && frame.byteLength <= FRAME_BYTES_MAX
      const isSent = fits && this.send(peer as NodeId, frame)
      return isSent || sendRpc.call(pubsub, peer, rpc)
    }
  }

  /** A backlog above the limit is dropped. Heartbeats show the loss, and anti-entropy repairs it. */
  onFrame(peer: NodeId, frame: Uint8Array): void {
    const known = this.#backlogs.get(peer)
    const backlog = known ?? { frames: [], bytes: 0 }
    if (backlog.bytes + frame.byteLength > GOSSIP_RPC_BYTES_MAX) return
    // A copy, because the frame may keep all bytes in memory that were read with it.
    backlog.frames.push(frame.slice())
    backlog.bytes += Math.max(frame.byteLength, COUNTED_BYTES_MIN)
    if (known === undefined) void this.#workOff(peer, backlog)
  }

  /** Undefined unless the RPC is a single message or announcement. */
  #frameOf({ messages, subscriptions, control }: RPC): Uint8Array | undefined {
    const controls = Object.values(control ?? {}).flat()
    if (messages.length + subscriptions.length + controls.length !== 1) return undefined
    const announcement = control?.ihave[0]
    if (announcement !== undefined) {
      const data = RPC.ControlIHave.encode(announcement)
      return RPC.Message.encode({ topic: ANNOUNCEMENT_TOPIC, data })
    }
    const [message] = messages
    if (message === undefined || control !== undefined) return undefined
    if (this.#last?.message !== message)
      this.#last = { message, frame: RPC.Message.encode(message) }
    return this.#last.frame
  }

  /** One message of a peer in each turn of the event loop, so that the node answers checks in between. */
  async #workOff(peer: NodeId, backlog: Backlog): Promise<void> {
    this.#backlogs.set(peer, backlog)
    for (let frame = backlog.frames.shift(); frame; frame = backlog.frames.shift()) {
      backlog.bytes -= Math.max(frame.byteLength, COUNTED_BYTES_MIN)
      // Like gossipsub itself, this ignores a message that cannot be read.
      await this.#deliver(peer, frame).catch(() => undefined)
      await setImmediate()
    }
    this.#backlogs.delete(peer)
  }

  async #deliver(peer: NodeId, frame: Uint8Array): Promise<void> {
    const message = RPC.Message.decode(frame)
    if (this.#pubsub === undefined) return
    if (message.topic === ANNOUNCEMENT_TOPIC && message.data !== undefined) {
      const limits = { messageIDs: GOSSIP_IDS_MAX }
      const ihave = [RPC.ControlIHave.decode(message.data, { limits })]
      // Gossipsub would keep a count for a peer that it has removed.
      if (this.#pubsub.peers.has(peer))
        await this.#pubsub.handleControlMessage(peer, { ...NO_CONTROL, ihave })
      return
    }
    if (message.topic !== this.#topic) return
    const from = this.#pubsub.peers.get(peer) ?? peerIdFromString(peer)
    await this.#pubsub.handleReceivedMessage(from, message)
  }
}
