import './promise-with-resolvers.ts'
import type { PrivateKey } from '@libp2p/interface'
import type { NodeId } from '../../crdt/node-id.ts'
import type { OnFault } from './fault.ts'

export interface Libp2pTransportOptions {
  /**
   * This node's identity. Takes precedence over `identityFile`. Without either, the node has a new
   * identity at each start.
   */
  readonly privateKey?: PrivateKey
  /** The file with the private key. It is created at the first start. */
  readonly identityFile?: string
  /**
   * The content of the cluster's key file. Without it the node may only listen on loopback
   * addresses.
   */
  readonly preSharedKey?: Uint8Array
  /** Where to accept peers, as multiaddrs or `host:port`. With port 0 the system chooses one. */
  readonly listen: readonly string[]
  /** Addresses to announce to peers instead of the listening addresses, for nodes behind NAT. */
  readonly announce?: readonly string[]
  /** Identifies the cluster. Nodes with different topics never link. */
  readonly topic: string
  /**
   * Number of peers to which each node relays a broadcast. More: fewer hops and losses, but more
   * traffic.
   */
  readonly fanout: number
  /**
   * How often gossipsub repairs its mesh and announces the messages that it has relayed, in
   * milliseconds.
   */
  readonly gossipIntervalMs: number
  /**
   * Where to look for members: multiaddrs with or without `/p2p/<id>`, `host:port`, `srv:` and a
   * name with SRV records, or `mdns` for the local network.
   */
  readonly seeds: readonly string[]
  /** Name servers to use instead of the system's resolver, as `ip:port`. */
  readonly nameServers?: readonly string[]
  /** How often names are resolved again, in milliseconds. Default: `DISCOVERY_INTERVAL_MS`. */
  readonly discoveryPollMs?: number
  /** Default: `DIAL_TIMEOUT_MS`. */
  readonly dialTimeoutMs?: number
  /** Only these peers may connect and be heard. Default: all peers. */
  readonly allow?: readonly NodeId[]
  /**
   * Called for every fault that is not fatal. Unlike the listener, it may be called at any time.
   */
  readonly onFault?: OnFault
}
