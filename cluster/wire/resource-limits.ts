import { BLOCK_LIMITS_MAX } from '../../crdt/counts.ts'

// The limits of frames and their fields. Peers must agree on them.

/**
 * Bytes of one peer frame. After a larger frame, gossipsub stops delivering between the two peers,
 * so nothing larger is ever sent or accepted.
 */
export const FRAME_BYTES_MAX = 64 * 1024
/**
 * Numbers in one counts message. At 5 bytes each, they leave room in the frame for all the names
 * that it may contain.
 */
export const COUNT_NUMBERS_MAX = 5_000
/**
 * Numbers in one levels message. At 9 bytes each, they leave room for all the names that it may
 * contain.
 */
export const LEVEL_NUMBERS_MAX = 4_000
/**
 * Checks in one forward frame. Further checks go into the next frame of the same event loop turn.
 */
export const FRAME_CHECKS_MAX = 512
/** Checks in one forward frame that belong to a trace. The others are decided without a span. */
export const FRAME_TRACES_MAX = 32

/** Members that a node keeps track of, including dead ones. */
export const MEMBERS_MAX = 1_024
/** Members listed in one frame; the rest follow in the next frames. */
export const FRAME_MEMBERS_MAX = 24
/** Actors listed in one frame. */
export const FRAME_ACTORS_MAX = 64

/** Rules of one node, and limits of one rule. */
export const RULES_MAX = 256
/** Each rule can have a further counter for its blocks, and one for the limits that are set at run time. */
export const COUNTERS_MAX = 3 * RULES_MAX
export const RULE_LIMITS_MAX = BLOCK_LIMITS_MAX
/** Rules listed in one message; the rest go into the next. */
export const MESSAGE_RULES_MAX = 64
/**
 * A frame of forwarded checks is sent as soon as the names of its rules are longer than this in
 * total. The names of individual limits have up to 256 bytes, and a frame has no room for 64 of
 * them in addition to the checks and their counts.
 */
export const FRAME_RULE_NAMES_LENGTH_MAX = 3_840
export { RULE_NAME_BYTES_MAX } from '../../crdt/counts.ts'

/** Bytes of names and addresses on the wire. */
export const RULES_VERSION_BYTES_MAX = 64
export const RELEASE_BYTES_MAX = 64
export const KEY_PLACEMENT_BYTES_MAX = 64
export const COPIES_BYTES_MAX = 16
export const NODE_NAME_BYTES_MAX = 64
export const NODE_ID_BYTES_MAX = 64
export const ADDRESS_BYTES_MAX = 256
export const MEMBER_ADDRESSES_MAX = 8

/**
 * Refutations of one incarnation. One per millisecond would last for weeks; no correct node comes
 * near.
 */
export const REFUTATION_MAX = 0xffff_ffff
/** Tokens that one check may cost on the wire. A rule's burst is the tighter limit. */
export const COST_MAX = 0xffff_ffff
/** How long a forwarded check may wait for its slot; as `MAX_WAIT_MS` of the limiter. */
export const SLOT_WAIT_MS_MAX = 60_000
/** Maximum number of times that a check is forwarded. The node that it then reaches decides it. */
export const HOPS_MAX = 2

/**
 * Maximum validity of a lease, which holds the demand of its node for this time. Longer: fewer
 * checks are forwarded, but more tokens are lost when an owner dies or when the node does not use
 * them all.
 */
export const LEASE_MS = 100
/** Maximum number of tokens in a lease. */
export const LEASE_TOKENS_MAX = 0xffff
/** The reason why a node refuses a peer. */
export const OBJECTION_REASON_BYTES_MAX = 32
/** Digest blocks in one frame, of one kilobyte each. */
export const FRAME_DIGESTS_MAX = 48
/** Rumours in a frame that also contains counts; the rest wait for the next frame. */
export const FRAME_RUMOURS_MAX = 8

export const REGION_BYTES_MAX = 64
/** A zone may be the DNS name of a machine. */
export const ZONE_BYTES_MAX = 253
/** A node owns at most this many times the usual number of keys. */
export const CAPACITY_MAX = 16
/**
 * Maximum number of allotments in one frame. So many fit even with the longest names and the counts
 * of their keys.
 */
export const FRAME_ALLOTMENTS_MAX = 48

/** Bytes of a question of one node to the others, or of an answer, as JSON. Fits into a frame. */
export const QUERY_BODY_BYTES_MAX = 60 * 1024
export const QUESTION_SUBJECT_BYTES_MAX = 32

/** For rules with `overshoot`: the reports, and the changes of near keys, in one frame. */
export const FRAME_REPORTS_MAX = 64
export const FRAME_NEAR_KEYS_MAX = 1_024
/** The same frame also has room for so many levels, rumours of near keys, and histories with their pauses. */
export const FRAME_BUSY_KEYS_MAX = 256
export const FRAME_NEAR_RUMOURS_MAX = 32
export const FRAME_HISTORIES_MAX = 16
export const FRAME_PAUSE_NUMBERS_MAX = 512
/** Reports that one owner has not acknowledged. The next check is forwarded, and takes them along. */
export const PEER_REPORTS_MAX = 2_048
/** Refused keys in one gossip frame. A flood that does not fit is refused again, and goes with a later frame. */
export const FRAME_REFUSED_KEYS_MAX = 128
