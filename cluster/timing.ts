// The times that several mechanisms share: ticks, gossip, and the detection of failures.

/** How often `tick` is called while a node has work. Forward timeouts have this resolution. */
export const TICK_MS = 10
/**
 * How long a node without work sleeps at most, until it rests. Longer: it notices some changes later,
 * such as overload. Shorter: it takes more processor time.
 */
export const IDLE_TICK_MS = 100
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
 * A tick that is late by more than this was delayed by this node itself. The time does not count as
 * silence of others.
 */
export const STALL_MS = 20
/**
 * After a longer stall, other nodes may have decided checks of this node's keys. It gets their
 * counts before it decides again.
 */
export const RESYNC_AFTER_STALL_MS = 1_500

/**
 * Keys whose counts are sent in one tick; the rest wait for the next. This allows 100,000 keys per
 * second, with one millisecond of work at a time.
 */
export const DELTA_KEYS_PER_TICK = 1_000
/** Table rows that a tick checks for expired entries: a million rows within two minutes. */
export const SWEEP_ROWS_PER_TICK = 128
/** A node that sleeps makes up for its ticks, but reads a table only once in so many: ten seconds. */
export const SWEEP_TICKS_MIN = 1_000

/**
 * Default gossip interval. Each interval has a jitter of ±10 % so that the nodes do not send at the
 * same time.
 */
export const GOSSIP_INTERVAL_MS = 500
export const GOSSIP_INTERVAL_MS_MAX = 10_000
export const GOSSIP_JITTER = 0.1
/** Default number of peers to which a gossip frame is sent at once. */
export const FANOUT = 3

/** A member has missed a heartbeat when it was silent for this many gossip intervals. */
export const HEARTBEAT_TIMEOUT_INTERVALS = 1.5
/** In a large cluster, a heartbeat needs up to this many gossip intervals more to reach a member. */
const RELAY_INTERVALS = 1
/**
 * Missed heartbeats before a member is suspect, and the time after which a suspect member is dead.
 */
export const SUSPECT_MISSED_HEARTBEATS = 3
export const SUSPICION_TIMEOUT_MS = 3_000
/** A member that has closed its links must stay silent for this long before that is evidence of its death. */
export const CLOSED_HOLD_MS = 10_000
/** How long a node that has left waits until its counts are handed over. */
export const HAND_OVER_MS_MAX = 15_000
/** Default time after which a dead or left member is forgotten and no longer dialled. */
export const FORGET_AFTER_MS = 600_000

/**
 * The times that follow from the gossip interval and the `ClusterMode`. The values in the comments are
 * those of the default interval, 500 ms.
 */

/** How much later a heartbeat arrives because peers relay it: 500 ms in a large cluster. */
export function relayMs(intervalMs: number, isLarge: boolean): number {
  return isLarge ? RELAY_INTERVALS * intervalMs : 0
}

/** A member has missed a heartbeat after this silence: 750 ms, or 1,250 in a large cluster. */
export function heartbeatTimeoutMs(intervalMs: number, isLarge: boolean): number {
  return HEARTBEAT_TIMEOUT_INTERVALS * intervalMs + relayMs(intervalMs, isLarge)
}

/** It is suspect after this silence: 1,500 ms, or 2,000 in a large cluster. */
export function suspectAfterMs(intervalMs: number, isLarge: boolean): number {
  return SUSPECT_MISSED_HEARTBEATS * intervalMs + relayMs(intervalMs, isLarge)
}

/** It is dead after this silence: 4,500 ms. A long interval still leaves time for a relayed answer. */
export function deadAfterMs(intervalMs: number, isLarge: boolean): number {
  const suspicionMs = Math.max(SUSPICION_TIMEOUT_MS, 2 * relayMs(intervalMs, isLarge))
  return SUSPECT_MISSED_HEARTBEATS * intervalMs + suspicionMs
}

/**
 * After a shorter stall of this node, no member of a large cluster has declared it dead: 3,500 ms. Their
 * last contact with it may have been one interval old when the stall began, and the next needs a relay.
 */
export function unnoticedStallMs(intervalMs: number): number {
  return deadAfterMs(intervalMs, true) - intervalMs - relayMs(intervalMs, true)
}

/**
 * How long a member is `returning`: 750 ms. The other side sends its counts when the ring has not changed
 * for one interval. Shorter: an owner ends its share before it has them, and admits another burst.
 */
export function returnMs(intervalMs: number): number {
  return intervalMs + RETURN_TRANSFER_MS
}

/** Gossip has delivered older slices in a healthy cluster, so anti-entropy compares them: 2,000 ms. */
export function sliceSealedAfterMs(intervalMs: number): number {
  return intervalMs + GOSSIP_DELIVERY_MS
}

/**
 * In a large cluster, each peer has its turn within this time: 4,400 ms with 12 members. The order is
 * random, so a peer can be the first in one pass and the last in the next.
 */
export function turnMsMax(intervalMs: number, members: number): number {
  const rounds = 2 * Math.ceil((members - 1) / FANOUT)
  return rounds * Math.round(intervalMs * (1 + GOSSIP_JITTER))
}

/** How long a resting node of a large cluster sleeps at most, which is until its next round: 550 ms. */
export function largeRestTickMs(intervalMs: number): number {
  return Math.min(LARGE_REST_TICK_MS_MAX, Math.round(intervalMs * (1 + GOSSIP_JITTER)))
}

const RETURN_TRANSFER_MS = 250
const GOSSIP_DELIVERY_MS = 1_500
