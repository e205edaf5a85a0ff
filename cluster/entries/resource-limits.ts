/** Intervals and maximums of entries. */

/**
 * Entries that operators set at run time, such as limits: their maximum number, including removed
 * ones. A full table takes about a gigabyte.
 */
export const ENTRIES_MAX = 4_000_000
/**
 * A node accepts further entries from its peers, because several nodes may have written the last
 * ones at the same time.
 */
export const ENTRY_ROWS_MAX = 1.25 * ENTRIES_MAX
/** The last millisecond of the year 9999. Later times cannot be displayed. */
export const ENTRY_TIME_MS_MAX = 253_402_300_799_999
/** Bytes of an entry's texts. Together they fit into a frame. */
export const ENTRY_VALUE_BYTES_MAX = 32 * 1024
export const ENTRY_AUTHOR_BYTES_MAX = 128
export const ENTRY_REASON_BYTES_MAX = 4_096
export const ENTRY_BATCH_BYTES_MAX = 16
/** Writes in one frame. */
export const FRAME_ENTRIES_MAX = 2_048
/** Replaced writes that a node remembers, and the length of all their texts. */
export const ENTRY_HISTORY_MAX = 10_000
/** Writes that have lost a conflict, which a node sends on each new link, as many as fit a frame. */
export const ENTRY_LOSERS_MAX = 256
export const ENTRY_HISTORY_LENGTH_MAX = 16 * 1024 * 1024
/**
 * The clock of a node that writes entries does not follow times that are further in the future than
 * this, because another clock must be wrong.
 */
export const ENTRY_AHEAD_MS_MAX = 60_000
/**
 * How long a removed entry is remembered. No node may be without contact to the others for longer
 * and then bring its entries back, because an older write would restore the entry.
 */
export const ENTRY_TOMBSTONE_MS = 90 * 86_400_000
/** Default time that a joining node waits for the entries of its peers. */
export const ENTRIES_WAIT_MS = 30_000
/** Peers to which a node sends its digest after it has received writes. */
export const ENTRY_ROOT_PEERS = 2
/**
 * How long after the last received write it does so. Shorter: more comparisons find writes that are
 * still on their way.
 */
export const ENTRY_ROOT_DELAY_MS = 200
/**
 * Writes that a peer has not acknowledged are sent again this often, while a client waits, and so
 * many frames at a time.
 */
export const ENTRY_RESEND_MS = 1_000
export const ENTRY_RESEND_FRAMES_MAX = 16
/** Frames of writes whose acknowledgements a node awaits. For further ones it relies on digests. */
export const ENTRY_UNACKNOWLEDGED_MAX = 4_096
/**
 * Requests for entries that a node sends before the first is answered. More: it gets all entries of
 * a distant node sooner, but more answers may arrive in one turn of its event loop. Each takes some
 * milliseconds. A joining node decides no checks.
 */
export const ENTRY_REQUESTS_MAX = 2
export const JOINER_ENTRY_REQUESTS_MAX = 8
/** Such requests of all peers that a node answers in one tick. Each takes a millisecond or two. */
export const ENTRY_ANSWERS_PER_TICK = 2
/** A peer that has not answered such a request for so long is left for another one. */
export const ENTRY_ANSWER_MS = 2_000
/** With at most this many entries, their writes are sent instead of their digests. */
export const ENTRY_DIRECT_MAX = 64
