// Intervals and maximums of comparisons and repairs.

/** Members that die within this time may take all copies of a key with them. */
export const COPIES_REPAIR_MS = 10_000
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
/** Counts have found their replicas this long after a change of the ring. */
export const SETTLED_RING_MS = 30_000
/**
 * The time between two rounds from then on, if all counts travel on links. A link loses nothing unnoticed,
 * and each round of a large cluster reads all keys at both nodes.
 */
export const CALM_ANTI_ENTROPY_INTERVAL_MS = 120_000
/** While a node computes the digests for a joiner, it shows this often that it is at work. */
export const JOIN_PROGRESS_MS = 1_000
/**
 * Batches of counts that a joining peer gets in one tick. That is for steps of `STEP_ROWS_MAX` rows, and
 * smaller steps have fewer. Higher: nodes join sooner, but delay the checks of others more.
 */
export const JOINER_REPAIR_BATCHES_PER_TICK = 8
/** Pending repairs. Requests for more are ignored until some of them are done. */
export const REPAIR_JOBS_MAX = 1_024
/** Minimum time between two resyncs with all members of a large cluster: each may cause the next stall. */
export const LARGE_RESYNC_INTERVAL_MS = 30_000
