import {
  HEARTBEAT_TIMEOUT_INTERVALS,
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
