/**
 * Times and maximums of the libp2p adapter. Values that peers must agree on are in
 * `cluster/wire/resource-limits.ts`.
 */

/** Time for a host to accept a socket. In an `eager` dial, its node has as long for TLS. */
export const DIAL_TIMEOUT_MS = 1_000
/** The same for a node with a region: it takes several round trips, each up to 300 ms. */
export const REGION_DIAL_TIMEOUT_MS = 3_000
/** Time to open a connection of libp2p. It is only opened to a host that has accepted a socket. */
export const CONNECTION_TIMEOUT_MS = 3_000
/** An accepted connection that is not authenticated by then is closed. */
export const INBOUND_UPGRADE_TIMEOUT_MS = 3_000
/** Time to negotiate the frame stream on a new connection. */
export const LINK_OPEN_TIMEOUT_MS = 2_000
/**
 * Time for TLS on the socket of a direct link, and again for the greetings. Shorter: nodes
 * with little processor time discard handshakes and repeat them.
 */
export const DIRECT_HANDSHAKE_TIMEOUT_MS = 10_000
/** Handshakes of direct links that a node makes at a time. More: checks wait longer while nodes join. */
export const HANDSHAKES_MAX = 2
/** The next dial begins if a host has not accepted a socket by this time, or a handshake has not ended. */
export const UNCONNECTED_TURN_MS = 20
export const HANDSHAKE_TURN_MS = 1_000
/**
 * After an `eager` dial, the connection for gossipsub follows this much later. It is longer than `JOIN_SETTLE_MS`:
 * with little processor time, its handshake would delay the first frames, and the joiner would start alone.
 */
export const EAGER_CONNECTION_DELAY_MS = 1_000
/** Average time between two connections that a node opens for gossipsub. */
export const OVERLAY_DIAL_INTERVAL_MS = 1_000
/** A node that needs no broadcasts wakes up this often for gossipsub, and to see whether it needs them. */
export const OVERLAY_REST_MS = 5_000
/** Gossipsub then has one heartbeat in so many wake-ups. More: its caches keep rare broadcasts for longer. */
export const RESTS_PER_HEARTBEAT = 12
/** A late node of a small cluster opens them when its links have not changed for one to five times this. */
export const OVERLAY_QUIET_MS = 30_000
/** That time for a node that is not late. Longer: broadcasts of a new node get around a broken link later. */
export const SMALL_OVERLAY_QUIET_MS = 5_000
/** A direct link answers frames with a keepalive after this many intervals, if it has sent nothing else. */
export const KEEPALIVE_ANSWER_INTERVALS = 3
/** A link on which nothing was sent in such an interval gets a keepalive. */
export const KEEPALIVE_INTERVAL_MS = 2_500
/**
 * After this many intervals without any data, the other end counts as lost. Fewer: links to busy
 * peers are closed.
 */
export const KEEPALIVES_MISSED_MAX = 5

/**
 * First delay between attempts to reach a peer. Longer: peers reconnect later. Shorter: more dials.
 */
export const REDIAL_MS = 500
/**
 * The delay grows by this factor with each failure in a row, and reaches its maximum after about 16
 * s.
 */
export const REDIAL_BACKOFF_FACTOR = 1.3
export const REDIAL_MS_MAX = 5_000
/**
 * If at least `RATIONED_TARGETS_MIN` peers have failed repeatedly, they share this many attempts per
 * second. More: a split causes more work. Fewer: nodes notice its end later.
 */
export const REDIALS_PER_S = 1
/** An address that is no longer dialled counts as refusing links for this long. Several redials fit in. */
export const REFUSED_LINK_MS = 20_000
/** A node that still ends connections after this time refuses them. One that stops is gone by then. */
export const REFUSED_AGAIN_MS = 2_000
export const RATIONED_TARGETS_MIN = 5
/**
 * A late node that has lost `RATIONED_TARGETS_MIN` links pauses this long after each handshake. Longer: a split
 * between pods with a low limit of processor time lasts for minutes after its end.
 */
export const RELINK_PAUSE_MS = 1_000
/**
 * Each delay is randomly longer or shorter by up to this share, so that peers do not dial at the
 * same time.
 */
export const REDIAL_JITTER = 0.2
/**
 * The peer with the lower id dials this much earlier, so that two peers rarely dial each other at
 * the same time. A handshake takes about 20 ms, and several times that on a busy machine. If both
 * dial, one handshake is wasted.
 */
export const DIAL_DELAY_MS = 250
/**
 * The same delay after a lost link. The usual cause is a crash, and a refused connection should
 * confirm it quickly.
 */
export const LINK_LOSS_DIAL_DELAY_MS = 25

/**
 * How often a name is resolved again while a peer found there is linked. Shorter: new nodes, and
 * parts of a cluster that started separately, are found sooner. Longer: fewer queries.
 */
export const DISCOVERY_INTERVAL_MS = 10_000
/** The same while further answers have to confirm that a silent member has left the name. */
export const RECHECK_MS = 1_000
/** A look-up is reported after this time. One whose packets are dropped can go on for minutes. */
export const LOOKUP_LATE_MS = 4_000
/** Maximum number of seeds, including those added while the node runs. */
export const SEEDS_MAX = 64
/**
 * Maximum number of addresses per name, and of hosts per service. Any one that answers knows all
 * members.
 */
export const SEED_ADDRESSES_MAX = 256

/**
 * Maximum number of bytes queued for one peer. Above it the link is closed: a peer that does not
 * read is treated as dead.
 */
export const SEND_QUEUE_BYTES_MAX = 4 * 1024 * 1024
/** Above this number of queued bytes, gossip takes the stream of libp2p, so that it delays no checks. */
export const GOSSIP_QUEUED_BYTES_MAX = 64 * 1024
/**
 * Bytes of one gossipsub RPC. Must be equal on all nodes: after a larger one, gossipsub stops
 * delivering between the two peers. As many bytes of a peer's gossip may wait to be sent or processed.
 */
export const GOSSIP_RPC_BYTES_MAX = 4 * 1024 * 1024
/**
 * Messages that gossipsub requests at once, and sends at once on request. That many of the largest
 * frames, with their signatures, take half of an RPC.
 */
export const IWANT_MESSAGES_MAX = 32
/** Maximum number of ids in one announcement or request of gossipsub. One with more is ignored. */
export const GOSSIP_IDS_MAX = 5_000

/**
 * A peer that has sent nothing for this many gossip intervals gets no gossip until it sends again.
 * More: it has more to process then.
 */
export const SILENT_INTERVALS = 1.5

/** After an invalid frame, nothing is read from its peer for this time. */
export const MALFORMED_FRAME_PAUSE_MS = 100
/**
 * A peer with more invalid frames than this is blocked. Lower: a bug in one version splits a
 * cluster. Higher: more invalid data is read.
 */
export const MALFORMED_FRAMES_MAX = 10
/** One invalid frame is forgiven after this time. */
export const MALFORMED_FRAME_DECAY_MS = 10_000
/**
 * How long a blocked peer is neither linked nor heard. Afterwards its frames are counted from 0
 * again.
 */
export const PEER_BLOCK_MS = 60_000
/** Maximum number of peers with remembered invalid frames. */
export const BLOCKLIST_PEERS_MAX = 1_024

/**
 * Interval of the pings of Yamux. They keep a connection of libp2p open. An unanswered one is not repeated,
 * so libp2p closes the connection as idle after two minutes. The gossip on the link continues meanwhile.
 */
export const PING_INTERVAL_MS = 30_000

/** Time for a node to accept a connection that it has opened to itself. */
export const OWN_CONNECTION_MS = 500

/** Time for gossipsub to open its stream on a new connection. */
export const GOSSIP_STREAM_MS = 1_000
/**
 * How often the adapter looks for linked peers without gossip. Such a peer is connected anew when
 * it is found twice in a row.
 */
export const GOSSIP_CHECK_INTERVAL_MS = 5_000

/** libp2p forgets a peer this long after its last connection. By then, it has processed its messages. */
export const DEPARTED_PEER_MS = 5_000

/** When stopping: time to send queued frames, and then time to close libp2p. */
export const STOP_FLUSH_MS = 250
export const STOP_CLOSE_MS = 700
