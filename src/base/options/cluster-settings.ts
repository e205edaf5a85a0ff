import type { CopiesWanted } from '../../../cluster/membership/cluster-mode.ts'
import type { Evidence } from '../../../cluster/membership/evidence/evidence.ts'

/** The options of a node in a cluster. Addresses are `host:port` or multiaddrs. */
export interface ClusterSettings {
  /** Nodes with the same name form a cluster. Default `weir`. */
  readonly name?: string
  /**
   * File with the shared key of the cluster, from `weir keygen` or `weir keyring`. The node reads it
   * again when it changes. Without it, peers are accepted on loopback only.
   */
  readonly secretFile?: string
  /** The cluster key itself, in place of `secretFile`. */
  readonly secret?: string
  /**
   * File with the identity of this node. Without it, the node gets a new identity at each start.
   */
  readonly identityFile?: string
  /** Addresses on which peers are accepted. `:4001` means all interfaces. Default `127.0.0.1:0`. */
  readonly listen?: readonly string[]
  /** What is added to the ports of `listen` and `advertise`. The first offset with free ports applies. Default 0. */
  readonly portOffsets?: readonly number[]
  /** Whether processes of the application that were on this machine before this one still run. */
  readonly hasSiblings?: () => boolean
  /** Addresses that peers use instead of the listen addresses. */
  readonly advertise?: readonly string[]
  /** Ids of the nodes that may be peers. Empty: all nodes with the key. */
  readonly allowPeers?: readonly string[]
  /**
   * Addresses of members, `srv:` and a name, or `mdns`. Empty: this is the first node of the
   * cluster.
   */
  readonly seeds?: readonly string[]
  /**
   * Whether the node is ready only after it has found another member. A node without seeds, or whose seeds
   * lead only to itself, does not wait. Default true.
   */
  readonly waitForSeeds?: boolean
  /**
   * Whether the DNS names of the seeds list every node, also one that is unhealthy or cut off. A member
   * that leaves them then counts as ended under every partition policy. Default false.
   */
  readonly seedsListAllNodes?: boolean
  /** Kinds of evidence of a member's death that this node does not use. Default: it uses all. */
  readonly ignoreEvidence?: readonly Evidence[]
  /** Milliseconds between two gossip frames. Must be the same on all nodes. Default 500. */
  readonly gossipIntervalMs?: number
  /** Number of peers to which a gossip frame is sent at once. Default 3. */
  readonly fanout?: number
  /** Upper limit of the adaptive forward timeout, in milliseconds. Default 150. */
  readonly forwardTimeoutMs?: number
  /**
   * How long a failed member is remembered, in milliseconds. Must be the same on all nodes. Default
   * 600000.
   */
  readonly forgetAfterMs?: number
  /**
   * How long a starting node waits for the limits that were set at run time, in milliseconds.
   * Default 30000.
   */
  readonly limitsWaitMs?: number
  /**
   * Number of nodes that hold each key: `all`, 2 to 16, or `auto`, which depends on the number of
   * members. Must be the same on all nodes. Default `auto`.
   */
  readonly copies?: CopiesWanted
  /** Where the node is, such as `eu`. Default: no region. */
  readonly region?: string
  /** What may be lost together with the node, such as `eu-west-1a`. Each key gets a copy elsewhere. */
  readonly zone?: string
  /** How many times the usual number of keys the node owns, from 1 to 16. Default 1. */
  readonly capacity?: number
}

/** Whether other nodes may run, whose counts the node needs before it is ready. */
export function joinsCluster({ seeds = [], hasSiblings }: ClusterSettings): boolean {
  return seeds.length > 0 || hasSiblings?.() === true
}
