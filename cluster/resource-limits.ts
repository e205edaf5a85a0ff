import { BLOCK_LIMITS_MAX } from '../crdt/counts.ts'

/**
 * Every interval and maximum of the protocol, with its unit and the effect of a larger or smaller
 * value. Options that operators set are in `src/cli/server/options.ts`; these are the constants.
 * Times that follow from the gossip interval are in `timing.ts`.
 */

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
/**
 * A cluster with more members is large: its heartbeats go to a few peers, and rumours are not
 * broadcast. Higher: the work of each node grows with the members, and much faster when they are late.
 */
export const SMALL_CLUSTER_MEMBERS_MAX = 8
/**
 * Up to this size, a link opens together with its connection for gossipsub. Further nodes link first,
 * and connect later. Higher: checks wait for the handshakes when several nodes start at once.
 */
export const CONNECTED_NODES_MAX = 3
/**
 * Peers to which a node of a large cluster sends all members in one gossip interval. More: outdated
 * peers are up to date sooner, but receive more frames.
 */
export const MEMBERSHIP_SYNCS_PER_INTERVAL = 2
/** Busy nodes handle the same leaves up to this much later than others. */
export const LEAVES_SPREAD_MS = 3_000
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
export { RULE_NAME_BYTES_MAX } from '../crdt/counts.ts'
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

/** How often `tick` is called while a node has work. Forward timeouts have this resolution. */
export const TICK_MS = 10
/**
 * How long a node without work sleeps at most, until it rests. Longer: it notices some changes later,
 * such as overload. Shorter: it takes more processor time.
 */
export const IDLE_TICK_MS = 100
/**
 * A node is busy when it has this many forwards, or messages that are not routine, within
 * `REST_TICK_MS`. Fewer: a node with few checks spends most of its processor time on ticks. More: it
 * spends that time on timers, which a resting node sets for each forward.
 */
export const BUSY_INPUTS = 20
/** A check that needs no other node sets no timer, so it counts as this part of an input. */
export const DECISION_INPUTS = 1 / 8
/** A node rests when it has not been busy for this long. */
export const REST_AFTER_MS = 1_000
/**
 * How long a resting node sleeps at most. Longer: a tick that is slightly late looks like a long
 * stall, and the node notices failures later.
 */
export const REST_TICK_MS = 300
/** The same in a large cluster, however long its gossip interval is. Below `RESYNC_AFTER_STALL_MS`. */
export const LARGE_REST_TICK_MS_MAX = 1_100

/**
 * How long a node sleeps at most while it joins, leaves, or waits for a peer of a large cluster.
 * Longer: it takes more of its own stalls for delays of the peers.
 */
export const WAITING_TICK_MS = 50

/** How long a forwarded check may wait for its slot; as `MAX_WAIT_MS` of the limiter. */
export const SLOT_WAIT_MS_MAX = 60_000

/**
 * Default gossip interval. Each interval has a jitter of ±10 % so that the nodes do not send at the
 * same time.
 */
export const GOSSIP_INTERVAL_MS = 500
export const GOSSIP_INTERVAL_MS_MAX = 10_000
/** Default number of peers to which a gossip frame is sent at once. */
export const FANOUT = 3
export const GOSSIP_JITTER = 0.1
/**
 * Minimum time between two early flushes. Shorter: a crash loses less, but more frames are sent.
 */
export const EARLY_FLUSH_MS = 50
/**
 * An early flush is requested when the unsent admissions of a key reach this share of its burst.
 */
export const EARLY_FLUSH_BURST_SHARE = 0.1
/**
 * Keys whose counts are sent in one tick; the rest wait for the next. This allows 100,000 keys per
 * second, with one millisecond of work at a time.
 */
export const DELTA_KEYS_PER_TICK = 1_000
/** Number of gossip frames that repeat a changed member record. */
export const RUMOUR_REPEATS = 4

/**
 * Lower and upper bound of the time that a forwarded check waits for its answer before the next
 * node is asked.
 */
export const FORWARD_TIMEOUT_MS_MIN = 20
export const FORWARD_TIMEOUT_MS_MAX = 150
/** After a peer has missed the upper bound, its timeout is this factor times its 99th percentile. */
export const FORWARD_TIMEOUT_P99_FACTOR = 3
/**
 * Peers that are asked without success before a node decides a check itself. The duration of a
 * check therefore does not grow with the cluster: it is at most this many timeouts.
 */
export const FORWARD_ATTEMPTS_MAX = 3
/**
 * For this time after a late tick, a node of a large cluster gives the owner the time of all attempts
 * but the last. Its peers are probably as late, and further attempts would add to their work (as in
 * Lifeguard, Dadgar et al. 2018). The last attempt is for a replica: this node may have no counts.
 */
export const LATE_NODE_MS = 5_000
/**
 * A forwarded check is not decided if it arrives this much later than other frames of its peer. Its
 * sender gave up long ago, so its tokens would be wasted. Far above every forward timeout.
 */
export const FORWARD_STALE_MS = 1_000
/**
 * The forward timeout of the undo of a refused check. No client waits for it, so it outlasts a pause
 * of the peer, and no second node gives the same tokens back.
 */
export const UNDO_TIMEOUT_MS = 10_000
/**
 * How long the fastest frame of a peer determines its clock offset; afterwards it counts for one
 * more window.
 */
export const CLOCK_OFFSET_WINDOW_MS = 10_000
/** Checks that wait for an answer from a peer. Above this number, a node decides a check itself. */
export const FORWARDS_PENDING_MAX = 65_536
/** Maximum number of times that a check is forwarded. The node that it then reaches decides it. */
export const HOPS_MAX = 2

/**
 * A peer is skipped after this many unanswered forwards within the window, or immediately when its
 * link is lost.
 */
export const BREAKER_FAILURES = 3
export const BREAKER_WINDOW_MS = 1_000
/** A skipped peer gets one check as a probe this often. */
export const BREAKER_PROBE_INTERVAL_MS = 250
/**
 * A peer that answers nothing from the time of a check until its deadline is skipped by further
 * checks with a deadline for this time, or until it answers. Shorter: more of them wait for it.
 */
export const LATE_PEER_MS = 250
/**
 * If a client's check failed at one node, another one is only asked while this much time is left. With
 * less it would take tokens, but answer too late.
 */
export const RETRY_MS_MIN = 5
/** A peer without a failure for this long is treated as healthy again. */
export const BREAKER_RESET_MS = 2_000

/**
 * Refusals that a node caches. An entry is valid until the check could be allowed, but never longer
 * than one gossip interval.
 */
export const REFUSAL_CACHE_SLOTS = 16_384

/**
 * Maximum validity of a lease, which holds the demand of its node for this time. Longer: fewer
 * checks are forwarded, but more tokens are lost when an owner dies or when the node does not use
 * them all.
 */
export const LEASE_MS = 100
/** Minimum size of a lease. Fewer tokens save too few forwards. */
export const LEASE_TOKENS_MIN = 5
/** A node requests a lease of a key that has this many checks within `LEASE_MS`. */
export const LEASE_CHECKS_MIN = 5
/** Maximum number of tokens in a lease. */
export const LEASE_TOKENS_MAX = 0xffff
/** Keys for which a node measures demand and holds leases. */
export const LEASE_CACHE_SLOTS = 4_096
/** A node requests more tokens in advance when it holds less than this share of its demand ... */
export const LEASE_RENEWAL_SHARE = 0.25
/** ... but not sooner than this after its last request. */
export const LEASE_REQUEST_INTERVAL_MS = 10

/**
 * How long an acknowledgement is valid after the acknowledged counts were sent. Longer: slow links
 * and stalls do less harm, but in a partition a node waits longer until it continues alone.
 */
export const LOCAL_SYNC_VALID_MS = 1_000
/** Maximum time between two sync messages of a node with local mode rules. */
export const LOCAL_SYNC_INTERVAL_MS = 250
/** How long a node may be out of sync before it leaves the bounded state. */
export const LOCAL_SYNC_GRACE_MS = 250
/** Maximum time that a node decides alone before it tries to become bounded again. */
export const LOCAL_SYNC_BACKOFF_MS_MAX = 60_000
/**
 * Number of sync messages whose send times and counts are remembered: one per tick, for as long as
 * an acknowledgement is valid.
 */
export const LOCAL_SYNC_HISTORY = 128

/**
 * Missed heartbeats before a member is suspect, and the time after which a suspect member is dead.
 */
export const SUSPECT_MISSED_HEARTBEATS = 3
export const SUSPICION_TIMEOUT_MS = 3_000
/**
 * A refused connection does not confirm a death if the member was heard this long after its link
 * was lost, because then another member still hears it.
 */
export const CONNECTION_REFUSED_DOUBT_MS = 250
/** The same for a link that the member has closed. Stalls of this node make a contact seem later. */
export const CLOSED_LINK_DOUBT_MS = 3_000
/** A cached DNS answer may be this old. It is the default of CoreDNS on Kubernetes. */
export const DNS_STALE_MS = 30_000
/** A silent member has ended if this many DNS answers in a row lack its address. */
export const UNLISTED_ANSWERS = 3
/** While dead members may be alive, a node asks one peer this often for evidence of their end. */
export const ABSENCE_INTERVAL_MS = 1_000
/** Default time after which a dead or left member is forgotten and no longer dialled. */
export const FORGET_AFTER_MS = 600_000
/** A node that finds no other node to join continues alone after this time. */
export const JOIN_TIMEOUT_MS = 3_000
/**
 * The same for a node that is one of its own seeds. Its peers dial it after a pause of up to 6 s. The
 * failed dial before that pause and the handshake after it take up to a second each.
 */
export const SEED_JOIN_TIMEOUT_MS = 8_000
/** A node in service is refused after this time. Lower: peers that all restart could make it unready. */
export const REFUSAL_MS = 5_000
/** An objection to the identity of a node holds this long, also without a link. Several redials fit in. */
export const OUTDATED_MS = 10_000
/** The reason why a node refuses a peer. */
export const OBJECTION_REASON_BYTES_MAX = 32
/** Maximum time that a joining node waits while it still receives the counts of its keys. */
export const JOIN_MS_MAX = 60_000
/** It waits this much longer for each further member. A pod with 50m needs half of that for a link. */
export const JOIN_MS_PER_MEMBER = 1_000
/** Joining nodes that found only other joining nodes become active together after this time. */
export const JOIN_SETTLE_MS = 750

/**
 * Maximum time that a check waits at a node that is about to own its key: until the previous owners
 * have stopped, or until a node that has just started knows the others. Two network delays are
 * enough between idle processes, but a starting process and its neighbours are busy. The node that
 * forwarded the check asks another one long before this.
 */
export const OWNERSHIP_TRANSFER_MS_MAX = 500

/**
 * Replicas of a key in a large cluster: two may die at the same time, and a third still has its
 * counts. More: more traffic for each key.
 */
export const REPLICATION_FACTOR = 3
/**
 * A single replica would be the owner itself, and no other node could take over its keys. Above the
 * maximum, use full replication.
 */
export const REPLICATION_FACTOR_MIN = 2
export const REPLICATION_FACTOR_MAX = 16
/**
 * With more than `partialAbove` members, a key has `REPLICATION_FACTOR` replicas instead of one on
 * every node. With `fullAt` members or fewer, every node is a replica again at once. In between, that
 * takes `FULL_REPLICATION_AFTER_MS`.
 */
export const REPLICATION_SIZES = { partialAbove: SMALL_CLUSTER_MEMBERS_MAX, fullAt: 6 } as const
/** The same if other nodes than the replicas rely on a key's counts; see `ClusterMode`. */
export const ALL_COPIES_REPLICATION_SIZES = { partialAbove: 16, fullAt: 12 } as const
/**
 * Shorter: the extra pods of a deployment switch the mode with each step. Longer: new nodes have
 * another mode than their peers for longer.
 */
export const FULL_REPLICATION_AFTER_MS = 30_000
/**
 * A replica in another zone is among this many first nodes of a key's preference list. More: the only
 * node of a zone holds more keys.
 */
export const ZONE_SEARCH_NODES = 16
/**
 * A node that has left hands its counts over when the ring has not changed for this time. Shorter:
 * if others leave at the same time, it begins again for each of them.
 */
export const HAND_OVER_SETTLE_MS = 50
/** It waits at most this long for that, because other nodes may leave one by one until it is killed. */
export const HAND_OVER_SETTLE_MS_MAX = 200
/** Time between the turns of nodes that leave together, and between the first and the last. */
export const HAND_OVER_TURN_MS = 250
export const HAND_OVER_TURNS_MS_MAX = 7_000
/** If more nodes leave together, they take turns even without fast limits. */
export const HAND_OVERS_AT_ONCE_MAX = 24
/** How long a new owner waits for the counts of a key. The node that has asked it waits a little longer. */
export const AWAITED_KEY_MS = 120
/** How long a node that has left waits until its counts are handed over. */
export const HAND_OVER_MS_MAX = 15_000
/** If many leave, each sends a peer about so many keys, and then waits for its confirmation. */
export const HAND_OVER_PART_KEYS = 2_048
/** It asks a peer again for its confirmation after this time. */
export const HAND_OVER_RESEND_MS = 5_000
/** With full replication, it waits at most this long for comparisons, which find lost gossip. */
export const HAND_OVER_COMPARISON_MS = 1_000
/** Members that die within this time may take all copies of a key with them. */
export const COPIES_REPAIR_MS = 10_000
/** When a node has all its links again after a split, its peers may still lack some for this long. */
export const RELINKING_MS = 60_000
/**
 * The counts of former nodes become summaries when the ring has not changed for this time. Shorter: nodes
 * write them anew after each step of a deployment.
 */
export const COMPACTION_AFTER_MS = 120_000
/** The same if a table is running out of room. Shorter: a replica may not have all counts yet. */
export const URGENT_COMPACTION_AFTER_MS = 10_000
/** A cluster writes its first summaries when it has counts of this many former nodes. */
export const COMPACTION_NODES_MIN = 32
export const COMPACTION_ROWS_PER_TICK = 1_024
/**
 * Peers with which a node of a large cluster begins to compare its counts in `COMPARISON_INTERVAL_MS`,
 * after a member was lost. More: keys have all their replicas sooner, but nodes have more work. A node
 * that is late begins only one.
 */
export const COMPARISONS_PER_INTERVAL = 3
/** It limits the work in each second, so it does not depend on the gossip interval. */
export const COMPARISON_INTERVAL_MS = 500
/** A late node waits this long between two scans for digests, each of which then serves more peers. */
export const LATE_SCAN_REST_MS = 2_000
/** Time between two anti-entropy rounds, each with the next replica. */
export const ANTI_ENTROPY_INTERVAL_MS = 5_000
/**
 * The same if all counts travel on links, and the ring has not changed for this time. A link loses nothing
 * unnoticed, and each round of a large cluster reads all keys at both nodes.
 */
export const CALM_ANTI_ENTROPY_INTERVAL_MS = 30_000
/**
 * Entries further in the future than this are rejected, because the clock of a node must be wrong.
 */
export const CLOCK_AHEAD_MS_MAX = 1_000
/**
 * A node that has started further in the future is no member: it would outdate its next process. Lower:
 * if clocks differ by a few seconds, each start would split the cluster for a moment.
 */
export const START_AHEAD_MS_MAX = 5_000
/** How long a step of background work should take; see `WorkBudget`. Longer: checks wait for it. */
export const STEP_MS = 10
/** Table rows in such a step. With fewer, the frames and ticks cost more than the rows. */
export const STEP_ROWS_MIN = 256
export const STEP_ROWS_MAX = 4_096
/** After a step of a late node, the work pauses for this many times the delay. Longer: repairs end later. */
export const STEP_PAUSE_LATE_FACTOR = 3
export const STEP_PAUSE_MS_MAX = 300
/**
 * A pass over all tables has at most so many steps, as far as `STEP_ROWS_MAX` allows, and pauses for at most
 * this time in all. More: a sidecar that is killed after 2 s has not handed over its quotas.
 */
export const PASS_STEPS_MAX = 32
export const PASS_PAUSES_MS_MAX = 1_000
/** While a node computes the digests for a joiner, it shows this often that it is at work. */
export const JOIN_PROGRESS_MS = 1_000
/**
 * Batches of counts that a joining peer gets in one tick. That is for steps of `STEP_ROWS_MAX` rows, and
 * smaller steps have fewer. Higher: nodes join sooner, but delay the checks of others more.
 */
export const JOINER_REPAIR_BATCHES_PER_TICK = 8
/** A known member that was never linked counts as unreachable only after this time. */
export const FIRST_LINK_GRACE_MS = 2_000
/** Digest blocks in one frame, of one kilobyte each. */
export const FRAME_DIGESTS_MAX = 48
/** Pending repairs. Requests for more are ignored until some of them are done. */
export const REPAIR_JOBS_MAX = 1_024
/**
 * A tick that is late by more than this was delayed by this node itself. The time does not count as
 * silence of others.
 */
export const STALL_MS = 20
/**
 * After a longer stall, other nodes may have decided checks of this node's keys. It gets their
 * counts before it decides again.
 */
export const RESYNC_AFTER_STALL_MS = 1_500
/** Minimum time between two resyncs with all members of a large cluster: each may cause the next stall. */
export const LARGE_RESYNC_INTERVAL_MS = 30_000
/** Table rows that a tick checks for expired entries: a million rows within two minutes. */
export const SWEEP_ROWS_PER_TICK = 128
/** A node that sleeps makes up for its ticks, but reads a table only once in so many: ten seconds. */
export const SWEEP_TICKS_MIN = 1_000
/** Rumours in a frame that also contains counts; the rest wait for the next frame. */
export const FRAME_RUMOURS_MAX = 8
/**
 * A gossip frame is lost if it has not arrived this long after a heartbeat that announced it.
 * Shorter: a stall of this node looks like a loss.
 */
export const GOSSIP_LOSS_TIMEOUT_MS = 400
/**
 * Frames of one sender that have arrived before a heartbeat announced them. Further ones count as
 * lost, which costs one comparison.
 */
export const GOSSIP_PENDING_FRAMES_MAX = 4_096
/** A member has missed a heartbeat when it was silent for this many gossip intervals. */
export const HEARTBEAT_TIMEOUT_INTERVALS = 1.5
/** In a large cluster, a heartbeat needs up to this many gossip intervals more to reach a member. */
export const RELAY_INTERVALS = 1
/**
 * A majority enforces the full limit again only after a partition has lasted this long. Before
 * that, the cause may be a crash.
 */
export const PARTITION_HOLD_MS = 10_000
/**
 * The hold of a large cluster that misses only members of one zone. Longer: when one of three zones
 * fails, keys that use 80 % of their rate are refused.
 */
export const ZONE_HOLD_MS = 5_000
/**
 * Weight of a member with an average share of the demand, and minimum weight of a member without
 * demand.
 */
export const WEIGHT_EQUAL_PARTS = 1_000
export const WEIGHT_FLOOR_PARTS = 200
/** A smaller change of a weight does not justify a new weight table. */
export const WEIGHT_CHANGE_PARTS_MIN = 100
/**
 * Minimum time between two weight proposals. Shorter: the weights follow the demand more closely,
 * but more frames are sent.
 */
export const WEIGHT_PROPOSAL_INTERVAL_MS = 10_000
/** Gossip intervals after which about two thirds of the measured demand have decayed. */
export const DEMAND_DECAY_INTERVALS = 32
/** Maximum number of members with different weights. In a larger cluster all weights are equal. */
export const WEIGHTED_MEMBERS_MAX = 128
/**
 * Weight tables that a node holds at the same time: the agreed one, its successor, and some
 * concurrent proposals.
 */
export const WEIGHT_TABLES_MAX = 4
/**
 * How often a snapshot of slow limits starts. Their buckets take 27 s or more to refill, so at most
 * 3/8 of a burst drains between two snapshots. Shorter: less is lost when all nodes crash at once,
 * but more is written.
 */
export const SNAPSHOT_INTERVAL_MS = 10_000
/** Maximum size of a snapshot. A snapshot of a million keys has tens of millions of bytes. */
export const SNAPSHOT_BYTES_MAX = 2 ** 31

export const REGION_BYTES_MAX = 64
/** A zone may be the DNS name of a machine. */
export const ZONE_BYTES_MAX = 253
/** A node owns at most this many times the usual number of keys. */
export const CAPACITY_MAX = 16
/** How much longer a node waits for another region: two round trips of 300 ms. */
export const REGION_WAIT_MS = 600
/**
 * How long an allotment lasts. Longer: a region that is cut off keeps it for longer, and so does a holder
 * that has vanished. It outlasts the time until silent members are dead and another owner renews it.
 */
export const ALLOTMENT_MS = 6_000
/** How often an allotment in use is renewed. Shorter: allotments follow the demand sooner, in more frames. */
export const ALLOTMENT_RENEWAL_MS = 1_000
/** A region keeps the allotment of a key without checks for this time, and renews it less often. */
export const ALLOTMENT_IDLE_MS = 30_000
/** The owner assumes that the report of a holder is at most this old when it arrives. */
export const ALLOTMENT_TRANSIT_MS = 500
/**
 * Maximum number of allotments that a node holds, and of keys for which it issues any. The owners
 * of all further keys decide them alone.
 */
export const ALLOTMENTS_MAX = 32_768
/** Maximum number of allotments of one key. */
export const KEY_ALLOTMENTS_MAX = 1_024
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
/** The near keys of all owners together. Each node has a copy of them. */
export const NEAR_KEYS_MAX = 262_144
/** Refused keys in one gossip frame. A flood that does not fit is refused again, and goes with a later frame. */
export const FRAME_REFUSED_KEYS_MAX = 128
