/**
 * Limits of the HTTP servers, with units. A request beyond a limit gets a clear error and counts
 * nothing.
 */

/** Bytes of a request body. A single check needs a few hundred. */
export const BODY_BYTES_MAX = 16 * 1024
/**
 * Bytes of the body of a batch. Lower: large batches of long keys do not fit. Higher: longer turns
 * of the event loop.
 */
export const BATCH_BODY_BYTES_MAX = 256 * 1024
/**
 * Checks in one batch. All are decided in one turn of the event loop, so this also bounds how long
 * other requests wait.
 */
export const BATCH_CHECKS_MAX = 1_000
/** Checks of one stream that wait for other nodes. With this many, the node reads no more from it. */
export const STREAM_PENDING_MAX = 4_096

/** Time for the request line and headers to arrive. After it the connection is closed with 408. */
export const HEADERS_TIMEOUT_MS = 5_000
/** Time for the TLS handshake. The wait for a request starts after it. */
export const HANDSHAKE_TIMEOUT_MS = 5_000
/** Time for the complete request to arrive. */
export const REQUEST_TIMEOUT_MS = 10_000
/** Time without any byte after which an upload is cut. An upload can take any time in total. */
export const UPLOAD_IDLE_MS = 30_000
/** How often the two request timeouts are checked: a timeout is late by at most this much. */
export const TIMEOUT_CHECK_INTERVAL_MS = 1_000
/**
 * Bytes of the request line and headers. Larger ones get 431. Proxies pass on the headers of their
 * clients, and accept up to 60 KiB (Envoy) by default.
 */
export const HEADER_BYTES_MAX = 64 * 1024
/** Connections of callers, at all listeners of a process together. */
export const CONNECTIONS_MAX = 10_000
/**
 * The part of the limit of open files that they may take. With 1,024 files, the rest is enough for the links
 * to 100 peers, the sockets that wait at their port, and the data directory.
 */
export const CONNECTIONS_SHARE_OF_FILES = 2 / 3
/**
 * The part of these connections on which requests of one server wait for their turn. Further ones are answered
 * at once, because the settlements that they wait for need connections, too.
 */
export const HELD_SHARE_OF_CONNECTIONS = 1 / 2
/**
 * How long an idle connection is kept open. This is longer than the idle timeout of common proxies
 * (60 s), so that the proxy closes first and never sends a request into a closing connection.
 */
export const KEEP_ALIVE_MS = 72_000

/**
 * Event loop lag above which a node is overloaded. A request waits for the end of the turn in which
 * it arrives, and then for its own turn: twice this lag, which is how long clients wait by default.
 * Lower: sheds requests that could still be answered in time, for example on a node that has just
 * started. Higher: clients give up first, and the work is wasted.
 */
export const OVERLOAD_LAG_MS = 250
/**
 * How long the event loop must lag before requests are shed. Lower: a single stall sheds the
 * requests that it delayed.
 */
export const OVERLOAD_INTERVAL_MS = 500
/**
 * The same two limits for requests with a low priority. Lower: they are rejected although the node
 * would have answered all requests in time. Higher: they delay the others more.
 */
export const LOW_OVERLOAD_LAG_MS = OVERLOAD_LAG_MS / 2
export const LOW_OVERLOAD_INTERVAL_MS = OVERLOAD_INTERVAL_MS / 2
/**
 * The share of requests above which it can help to reject only these requests. Lower: a few
 * unimportant requests delay the shedding of all others.
 */
export const SHED_SHARE_MIN = 0.1
/**
 * Requests that a late turn must have before a node rejects any but those with a low priority or above
 * their share. With fewer, the node is late for another reason, such as a full machine.
 */
export const OVERLOAD_REQUESTS_MIN = 16
/**
 * An HTTP request with a body up to this size counts as this part of one. Otherwise a sidecar with 40 single
 * checks a second would take them for the cause of a turn of 400 ms.
 */
export const SMALL_REQUEST_BYTES = 512
export const SMALL_REQUEST_SHARE = 1 / 4
/** How long such a turn shows that requests cause the lag. */
export const OVERLOAD_QUEUE_MS = 10_000
/**
 * A check on a stream counts as this part of such a request. It costs far less, and rejecting it saves little.
 * So the 256 checks that one client has in flight are never taken for the cause of a lag.
 */
export const STREAMED_CHECK_REQUESTS = 1 / 32
/** The caller of a check that may have waited longer than this may have given up. */
export const LATE_CHECK_MS = 250
/**
 * The shortest stall of an overloaded node. Its turns are long anyway, but its requests are rejected and do not
 * pile up. One more turn would make the admitted ones miss their timeout.
 */
export const OVERLOADED_STALL_MS = 2 * OVERLOAD_LAG_MS
/** For this time after a stall, a node reads requests whose clients may have given up. */
export const AFTER_STALL_MS = 500
/**
 * The pauses between the looks for the reset of a probed connection. On one machine, it needs none.
 * Shorter: distant callers that have left seem to listen. Longer: those that listen wait longer.
 */
export const RESET_WAITS_MS = [5, 45]
/** A node that was overloaded within this time sheds again at the first lagging turn. */
export const OVERLOAD_RELAPSE_MS = 2_000
/**
 * Time after which the usage of a tenant counts half. Lower: a tenant that sends its requests in
 * bursts looks greedy. Higher: it takes longer until a tenant that has become greedy is noticed.
 */
export const TENANT_HALF_LIFE_MS = 1_000
/** Slots in which tenants are counted. Tenants that share a slot look like one. */
export const TENANT_SLOTS = 1_024
/**
 * The part of its time that an overloaded node takes away from the greediest tenants. Lower: more
 * turns are late until the load fits. Higher: tenants just above the others are rejected, too.
 */
export const TENANT_TIME_SPARED = 0.1
/** Bytes of a body that take as long as a request without a body. */
export const BODY_BYTES_PER_REQUEST = 256
/**
 * Time of a Redis command, and of each descriptor in a call of Envoy. The unit is the time of an
 * HTTP request without a body; the call itself also takes 1. A command takes 0.05 in a long
 * pipeline, and 0.3 alone.
 */
export const TENANT_CHECK_TIME = 0.1
/**
 * Time that early retries get in one turn of the event loop, in requests without a body. Lower:
 * more turns for the same work. Higher: all other requests wait longer.
 */
export const EARLY_RETRY_TIME_PER_TURN = 8
/** An early retry that has waited this long is rejected. Lower: its client asks more often. */
export const EARLY_RETRY_WAIT_MS_MAX = 1_000
/** Early retries that wait on one server. Further ones are rejected at once. */
export const EARLY_RETRIES_MAX = CONNECTIONS_MAX
/** How long the admin server delays the response to an invalid token. */
export const INVALID_TOKEN_DELAY_MS = 500
/**
 * Maximum number of delayed responses to invalid tokens. Further requests with invalid tokens are
 * cut off.
 */
export const INVALID_TOKENS_PENDING_MAX = 64

/** How long a closing server waits for requests in flight before it cuts all connections. */
export const SERVER_CLOSE_TIMEOUT_MS = 5_000
/**
 * `Retry-After` of a request that a closing node rejects, in seconds. By then another node has
 * taken its place.
 */
export const DRAINING_RETRY_AFTER_S = 1

/** Field errors listed in one response. The others are only counted. */
export const FIELD_ERRORS_MAX = 32
/** Characters of an unknown property name that are repeated in the error. */
export const FIELD_NAME_LENGTH_MAX = 64
/** Mode of a Unix socket: owner and group may connect. */
export const UNIX_SOCKET_MODE = 0o660
