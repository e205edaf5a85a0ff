import type { NearRumour } from '../../../../cluster/overshoot/overshoot-message.ts'
import { FRAME_NEAR_RUMOURS_MAX } from '../../../../cluster/wire/resource-limits.ts'

/** Enough to reach all nodes: each round multiplies those that know a rumour by four or more. */
const RELAY_ROUNDS = 6
const RUMOURS_MAX = 4_096
export const NO_RUMOURS: readonly NearRumour[] = []

/**
 * The keys that have just come near a limit. In a large cluster, the owner needs many rounds to tell each
 * peer, so all nodes pass the news on with their heartbeats. A wrong rumour only costs forwards.
 */
export class NearRumours {
  /** No rumour is about a later time. */
  latestMs = Number.NEGATIVE_INFINITY
  readonly #relayMs: number
  /** By `keyId`: when the owner has listed the key. The oldest rumour comes first. */
  readonly #listedMs = new Map<number, number>()
  #relayed: { readonly id: number; readonly listedMs: number }[] = []

  constructor(gossipIntervalMs: number) {
    this.#relayMs = RELAY_ROUNDS * gossipIntervalMs
  }

  /** Returns whether the rumour is new. */
  add(id: number, listedMs: number): boolean {
    if (this.isListedAfter(id, listedMs - this.#relayMs)) return false
    this.latestMs = Math.max(this.latestMs, listedMs)
    this.#listedMs.delete(id)
    this.#listedMs.set(id, listedMs)
    if (this.#listedMs.size > RUMOURS_MAX)
      this.#listedMs.delete(this.#listedMs.keys().next().value as number)
    if (this.#relayed.push({ id, listedMs }) > FRAME_NEAR_RUMOURS_MAX) this.#relayed.shift()
    return true
  }

  isListedAfter(id: number, timeMs: number): boolean {
    return (this.#listedMs.get(id) ?? timeMs) > timeMs
  }

  /** The rumours for a heartbeat. */
  due(nowMs: number): readonly NearRumour[] {
    if (this.#relayed.length === 0) return NO_RUMOURS
    this.#relayed = this.#relayed.filter(({ listedMs }) => nowMs - listedMs < this.#relayMs)
    return this.#relayed.map(({ id, listedMs }) => ({ id, ageMs: Math.max(0, nowMs - listedMs) }))
  }
}
