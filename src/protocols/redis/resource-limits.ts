/**
 * Limits of the listener for Redis clients, with units. `src/protocols/server/resource-limits.ts` has those of
 * connections.
 */

/** Bytes of one command with its framing. A check needs about a hundred. */
export const COMMAND_BYTES_MAX = 16 * 1024
/** Words of one command, with its name. */
export const WORDS_MAX = 64
/**
 * Commands of one connection that are decided in one turn of the event loop, and commands that may
 * wait for other nodes. The connection is not read while there are more.
 */
export const PIPELINE_MAX = 1_000
/** Bytes of the commands between MULTI and EXEC. All are decided in one turn. */
export const TRANSACTION_BYTES_MAX = 128 * 1024
/** Different limits that are kept ready. */
export const LIMITS_KEPT_MAX = 4_096
/** Bytes of the name of a connection. Some clients use the name of their host and more. */
export const CLIENT_NAME_BYTES_MAX = 256

/** Characters of an unknown command that its error repeats. */
export const SHOWN_LENGTH_MAX = 64

/** Time for a client to authenticate, if the node has tokens. */
export const AUTHENTICATION_TIMEOUT_MS = 10_000
/** Time for the rest of a command to arrive, and for the client to read its replies. */
export const STALLED_TIMEOUT_MS = 10_000
/** How often the two timeouts are checked: each is late by at most this much. */
export const IDLE_CHECK_INTERVAL_MS = 1_000
/** Detects clients that are gone without closing their connection. The default of Redis. */
export const TCP_KEEP_ALIVE_MS = 300_000
