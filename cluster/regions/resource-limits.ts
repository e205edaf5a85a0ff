// Times and maximums of regions and allotments.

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
