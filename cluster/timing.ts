import {
  FANOUT,
  GOSSIP_JITTER,
  HEARTBEAT_TIMEOUT_INTERVALS,
  LARGE_REST_TICK_MS_MAX,
  RELAY_INTERVALS,
  SUSPECT_MISSED_HEARTBEATS,
  SUSPICION_TIMEOUT_MS,
} from './resource-limits.ts'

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
