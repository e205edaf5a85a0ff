import type { Account, UsedLimit } from '../crdt/account.ts'
import type { Counts, DigestBlock, KeyRef, RequestedBuckets } from '../crdt/counts.ts'
import type { LevelsBlock } from '../crdt/levels.ts'
import type { NodeId } from '../crdt/node-id.ts'
import type { EntryMessage } from './entries/entry-message.ts'
import type { HandOverMessage } from './hand-over/hand-over-message.ts'
import type { Absence } from './membership/absence.ts'
import type { OvershootSyncMessage } from './overshoot/overshoot-message.ts'
import type { QueryMessage } from './query/query-message.ts'
import type { AllotmentMessage } from './regions/allotment-messages.ts'

/**
 * Every message between nodes. `wire/message-codec.ts` encodes and decodes them; nothing else
 * crosses the network.
 *
 * - A broadcast may arrive late, twice, out of order or not at all.
 * - Messages on one link arrive in the order in which they were sent. When the link closes, the last
 *   ones may be lost. Ownership transfers, hand-overs and key fetches rely on this order:
 *   their last message means "you now have everything that I sent before".
 *
 * Counts are absolute and writes have a stamp, so merging them late or twice does no harm.
 */
export type Message =
  | GossipMessage
  | HeartbeatMessage
  | MembershipSyncMessage
  | ForwardMessage
  | ReplyMessage
  | DigestMessage
  | RepairMessage
  | HandOverMessage
  | OwnershipTransferMessage
  | SettingsMessage
  | EntryMessage
  | QueryMessage
  | AllotmentMessage
  | OvershootSyncMessage

/**
 * The state of a node as members see it. Among records with the same incarnation and refutation, a
 * later state in this list overrides an earlier one. An accused member therefore answers with a
 * higher refutation.
 */
export const MEMBER_STATES = ['joining', 'active', 'suspect', 'dead', 'left'] as const
export type MemberState = (typeof MEMBER_STATES)[number]

/**
 * Whether a member in this state is only remembered, until it refutes the state or joins with a new
 * incarnation.
 */
export function isGone(state: MemberState): boolean {
  return state === 'dead' || state === 'left'
}

export interface MemberRecord {
  readonly id: NodeId
  /** The operator's name for the node: displayed, never trusted. */
  readonly name: string
  readonly incarnation: number
  /** Number of rumours about itself that this incarnation has refuted. */
  readonly refutation: number
  readonly state: MemberState
  /** Where to dial the member, in the notation of the transport. */
  readonly addresses: readonly string[]
}

/** Shows that the sender is alive and which members it sees. */
export interface Heartbeat {
  readonly incarnation: number
  /** The sender's clock when it sent the message. Used only to estimate clock offsets. */
  readonly sentMs: number
  readonly view: number
}

/** Rumours about members, and the sender's own recent counts. Broadcast. */
export interface GossipMessage extends Heartbeat {
  readonly type: 'gossip'
  /**
   * Number of this frame among the sender's broadcast frames with counts, from 1 on; 0 for all
   * other frames.
   */
  readonly sequence: number
  readonly members: readonly MemberRecord[]
  readonly counts: Counts
  readonly refusedKeys?: readonly RefusedKey[] | undefined
}

/** For `on_partition: fair`: the sender has refused this key, which counts as being at its limit for `forMs`. */
export interface RefusedKey {
  readonly id: number
  /** Fingerprint of the key's limits. */
  readonly limitsId: number
  readonly forMs: number
}

/**
 * When a node has last heard each member: two words for each. The first is `memberHash`. The high
 * half of the second is the stamp of the member's last heartbeat, and the low half is the age of the
 * contact in milliseconds.
 */
export type ContactList = readonly number[]

/** Heartbeat on a link. */
export interface HeartbeatMessage extends Heartbeat {
  readonly type: 'heartbeat'
  /** The sender asks the receiver to show that it is alive. The receiver chooses how: see `Heartbeats`. */
  readonly needsSignOfLife: boolean
  /** Number of gossip frames with counts that the sender has broadcast so far. */
  readonly gossipSequence: number
  /**
   * When the sender has last heard each member. Absent in small clusters: the
   * sender then needs a heartbeat in each interval.
   */
  readonly contacts?: ContactList | undefined
  /** The sender's wall clock at `sentMs`. Absent if it shows about the same time. */
  readonly wallMs?: number | undefined
}

/**
 * All members that the sender knows. Sent when a link opens, and when a peer acts on another view.
 */
export interface MembershipSyncMessage {
  readonly type: 'membership-sync'
  readonly view: number
  readonly members: readonly MemberRecord[]
  /** For those of the members that are suspect or dead. */
  readonly absences?: readonly Absence[] | undefined
  /** In each such message for as long as the sender refuses the receiver. */
  readonly objection?: Objection | undefined
}

/** Why a node does not form a cluster with a linked peer. */
export interface Objection {
  /**
   * - `clock`: the peer, or one of its members, has started in the future.
   * - `identity`: a later incarnation of the peer is known.
   * - `full`: there is no room for another member.
   * - `refused`: the cluster refuses the sender, so it lets no node join. Other receivers ignore this.
   *
   * Later releases may send other reasons.
   */
  readonly reason: string
  /** For `clock`: how far in the future. */
  readonly aheadMs?: number | undefined
}

/** The actions that have a number on the wire. */
export const ACTIONS = ['check', 'refund', 'undo', 'penalise', 'reset'] as const
/**
 * What to do with a key: check its limits, or an adjustment, which the limits never refuse. The cost
 * of a `drain` is that of the refused check.
 */
export type Action = (typeof ACTIONS)[number] | 'drain'

/** A span of an OpenTelemetry trace, as hexadecimal ids of 16 and 8 bytes. */
export interface TraceContext {
  readonly traceId: string
  readonly spanId: string
}

/** What a client has asked for besides tokens. */
export interface CheckModifiers {
  /** How long the check may wait for a slot. */
  readonly maxWaitMs: number | undefined
  readonly isLowPriority: boolean
}

/** A check on its way to the node that should decide it. */
export interface ForwardedCheck extends KeyRef {
  readonly id: number
  readonly action: Action
  readonly cost: number
  /** For `undo`: how long ago the tokens were taken. Default: just now. */
  readonly ageMs?: number | undefined
  /**
   * For `undo`: it settles a reservation, and does not take back a refused check.
   */
  readonly isSettlement?: true | undefined
  /**
   * How often the check has been forwarded already. At the hop limit, the node that it has reached
   * decides it.
   */
  readonly hops: number
  /** The receiver is asked as the key's holder in the sender's region, and never forwards the check. */
  readonly isForHolder?: true | undefined
  /**
   * For an adjustment: the longest delay after which the receiver may execute it. Later, the sender
   * asks another node.
   */
  readonly validForMs?: number | undefined
  /** Number of tokens that the sender would accept as a lease. */
  readonly requestedLeaseTokens?: number | undefined
  /** The span that waits for the decision. Undefined if the check is not traced. */
  readonly trace?: TraceContext | undefined
  readonly modifiers?: CheckModifiers | undefined
  readonly account?: Account | undefined
  /** For `on_partition: fair`: a node has refused the key, which counts as being at its limit for so long. */
  readonly atLimitForMs?: number | undefined
  /** For the same policy: how long the check has waited for nodes that did not answer. */
  readonly waitedMs?: number | undefined
}

/** Checks of one event loop turn for one peer, and what the sender knows about their keys. */
export interface ForwardMessage {
  readonly type: 'forward'
  /**
   * The sender's clock when it sent the message. Used only to detect checks that were in flight for
   * too long.
   */
  readonly sentMs: number
  readonly view: number
  readonly checks: readonly ForwardedCheck[]
  readonly counts: Counts
}

/**
 * How a forwarded check was decided, or why it was not, in which case the sender decides it itself.
 * `unknown_rule`: the receiver does not have this rule. `moved`: the ring has changed, and the
 * receiver has sent the change before this answer; or the receiver's allotment has no tokens for it.
 * `expired`: `validForMs` has passed. Only a peer that sends this field gets this verdict.
 */
export const VERDICTS = [
  'allowed',
  'over_limit',
  'partition_share',
  'partition_closed',
  'overloaded',
  'unknown_rule',
  'moved',
  'expired',
] as const
export type Verdict = (typeof VERDICTS)[number]

export function isUndecided(verdict: string): verdict is 'unknown_rule' | 'moved' | 'expired' {
  return verdict === 'unknown_rule' || verdict === 'moved' || verdict === 'expired'
}

/**
 * Tokens that the deciding node has already counted as admitted, so that the requesting node can
 * issue them by itself. The validity starts when the lease was requested. Tokens that are not used
 * by then are lost.
 */
export interface Lease {
  readonly tokens: number
  readonly forMs: number
}

export interface ForwardedDecision {
  readonly id: number
  readonly verdict: Verdict
  /** The limit of the rule that the numbers describe. */
  readonly limit: number
  readonly remaining: number
  readonly retryAfterMs: number
  readonly resetMs: number
  /** For an admission by limits that shape traffic: how long to wait. */
  readonly delayMs: number
  /** A lease that was issued together with the decision. */
  readonly lease?: Lease | undefined
  /** Of each limit after the decision, if the check has asked for it. */
  readonly usage?: readonly UsedLimit[] | undefined
  /** The key's owner has not decided, whatever the receiver takes the sender for. */
  readonly isDegraded?: true | undefined
  /** The deciding node misses a member, or counts of the key. The receiver may not see that. */
  readonly isInexact?: true | undefined
}

/** Answers to forwarded checks, and the deciding node's own counts of their keys. */
export interface ReplyMessage {
  readonly type: 'reply'
  readonly view: number
  readonly decisions: readonly ForwardedDecision[]
  readonly counts: Counts
}

/**
 * Fingerprints of the sender's entries. The receiver answers with a repair for the buckets that
 * differ.
 */
export interface DigestMessage {
  readonly type: 'digest'
  readonly round: number
  /** At least one. */
  readonly blocks: readonly DigestBlock[]
  /**
   * With partial replication, true: the digests cover only entries that concern both nodes, see
   * `DigestScan`. Otherwise they cover all entries of the sender.
   */
  readonly isPairwise: boolean
}

/**
 * Counts from the buckets that differed. Several frames may answer one digest; `isLast` marks the
 * last one.
 */
export interface RepairMessage {
  readonly type: 'repair'
  readonly round: number
  readonly counts: Counts
  readonly requestedBuckets: readonly RequestedBuckets[]
  readonly isLast: boolean
}

/** The round of a repair that answers no digest. */
export const UNSOLICITED_ROUND = 0

/**
 * Tells the new owner that the sender has stopped deciding for its keys. Contains what the
 * sender has admitted for the keys, as counts and as bucket levels. Sent in several frames, each
 * with counts, levels or both. The last frame contains the sender's own member record. A node that has left
 * may send further frames afterwards, with levels that it passes on.
 */
export interface OwnershipTransferMessage {
  readonly type: 'ownership-transfer'
  readonly counts: Counts
  readonly levels: readonly LevelsBlock[]
  readonly members: readonly MemberRecord[]
}

/** Settings that should be equal on all nodes of a cluster. */
export interface Settings {
  /** The version of the rules. Equal rules have equal versions. */
  readonly rules: string
  readonly gossipIntervalMs: number
  readonly fanout: number
  /** Number of replicas of each key, as configured: `auto`, `all` or a number. */
  readonly copies?: string | undefined
  readonly forgetAfterMs?: number | undefined
}

/** What a node says about itself. */
export interface NodeDescription extends Settings {
  /** The release of Weir, for example `0.3.0`. */
  readonly release?: string | undefined
  /** Fingerprint of everything that determines the owner of a key. */
  readonly keyPlacement?: string | undefined
  /** How many times the usual number of keys it owns. Default: 1. */
  readonly capacity?: number | undefined
  readonly region?: string | undefined
  readonly counters?: NodeCounters | undefined
  /** Nodes of one zone may be lost together. */
  readonly zone?: string | undefined
  /** The node will leave soon. */
  readonly isDraining?: boolean | undefined
  /** The node knows a member that runs the previous release. */
  readonly hasOlderMembers?: boolean | undefined
  /** The node has never passed its probes. */
  readonly isStarting?: boolean | undefined
  /** Since when its hashes of keys are in use. Absent: it never takes those of another node. */
  readonly hashesSinceMs?: number | undefined
}

/** The names of a node's counters. */
export interface NodeCounters {
  readonly used: readonly string[]
  /** Those that its rules do not use, and in which it has keys. */
  readonly idle: readonly string[]
}

/** The sender's description. Sent first on a new link, and when a setting changes. */
export interface SettingsMessage extends NodeDescription {
  readonly type: 'settings'
}

/** A calm node sends and gets few of these. Functions handle them apart, so that the code for the others is small. */
export type RareMessage = Exclude<
  Message,
  { type: 'forward' | 'reply' | 'heartbeat' | 'overshoot-sync' | 'gossip' }
>
