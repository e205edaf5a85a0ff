// Times and maximums of forwarded checks.

/**
 * Lower and upper bound of the time that a forwarded check waits for its answer before the next
 * node is asked.
 */
export const FORWARD_TIMEOUT_MS_MIN = 20
export const FORWARD_TIMEOUT_MS_MAX = 150
/**
 * Peers that are asked without success before a node decides a check itself. The duration of a
 * check therefore does not grow with the cluster: it is at most this many timeouts.
 */
export const FORWARD_ATTEMPTS_MAX = 3
/**
 * A forwarded check is not decided if it arrives this much later than other frames of its peer. Its
 * sender gave up long ago, so its tokens would be wasted. Far above every forward timeout.
 */
export const FORWARD_STALE_MS = 1_000
/** Checks that wait for an answer from a peer. Above this number, a node decides a check itself. */
export const FORWARDS_PENDING_MAX = 65_536
/**
 * Maximum time that a check waits at a node that is about to own its key: until the previous owners
 * have stopped, or until a node that has just started knows the others. Two network delays are
 * enough between idle processes, but a starting process and its neighbours are busy. The node that
 * forwarded the check asks another one long before this.
 */
export const OWNERSHIP_TRANSFER_MS_MAX = 500
