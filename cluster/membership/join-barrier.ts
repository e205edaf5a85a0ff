import type { NodeId } from '../../crdt/node-id.ts'

/** A node that finds no other node to join continues alone after this time. */
export const JOIN_TIMEOUT_MS = 3_000
/**
 * The same for a node that is one of its own seeds. Its peers dial it after a pause of up to 6 s. The
 * failed dial before that pause and the handshake after it take up to a second each.
 */
export const SEED_JOIN_TIMEOUT_MS = 8_000
/** Maximum time that a joining node waits while it still receives the counts of its keys. */
export const JOIN_MS_MAX = 60_000
/** It waits this much longer for each further member. A pod with 50m needs half of that for a link. */
const JOIN_MS_PER_MEMBER = 1_000
/** Joining nodes that found only other joining nodes become active together after this time. */
export const JOIN_SETTLE_MS = 750

/** What the transport knows about the seeds. See `Transport`. Default of both: false. */
export interface JoinBarrierOptions {
  readonly isLookupPending?: (() => boolean) | undefined
  readonly isSeed?: (() => boolean) | undefined
}

/**
 * Decides when a joining node may enter the ring. It must not decide checks before it knows how
 * much of their limits the keys that it will own have already used:
 *
 * - If any member is active: when every active member is linked and has answered its pull.
 * - If it has found only other joining nodes: after `JOIN_SETTLE_MS`, because the cluster is
 *   starting.
 * - If it has found no other node: `JOIN_TIMEOUT_MS` after the names of its seeds were looked up,
 *   because a node that answers alone is better than none. A node that is a seed itself waits
 *   `SEED_JOIN_TIMEOUT_MS`: it may have restarted, and then peers that it does not know will dial it.
 *
 * The node waits for a pull as long as it makes progress: `JOIN_TIMEOUT_MS` after its last frame.
 * Neither this nor the look-ups take longer than `JOIN_MS_MAX`, plus `JOIN_MS_PER_MEMBER` for the pulls.
 */
export class JoinBarrier {
  #startMs: number
  /** When the names of the seeds were last being looked up. */
  #lookupMs: number
  #firstLinkMs: number | undefined
  /** When a pull has last made progress, plus the stalls of this node since then. */
  #progressMs = Number.NEGATIVE_INFINITY
  readonly #options: JoinBarrierOptions
  readonly #timeoutMs: number
  readonly #seedTimeoutMs: number

  /** `hasRegion`: links to other regions take longer to open, so the timeouts are twice as long. */
  constructor(nowMs: number, options: JoinBarrierOptions = {}, hasRegion = false) {
    this.#timeoutMs = (hasRegion ? 2 : 1) * JOIN_TIMEOUT_MS
    this.#seedTimeoutMs = (hasRegion ? 2 : 1) * SEED_JOIN_TIMEOUT_MS
    this.#startMs = nowMs
    this.#lookupMs = nowMs
    this.#options = options
  }

  /** Whether the node has no link, and its name servers have taken longer than a whole search should. */
  get isLookupLate(): boolean {
    return this.#firstLinkMs === undefined && this.#lookupMs - this.#startMs >= this.#seedTimeoutMs
  }

  onLinkUp(_peer: NodeId, nowMs: number): void {
    if (this.#firstLinkMs === undefined) this.#progressMs = nowMs
    this.#firstLinkMs ??= nowMs
  }

  /** Peers refuse this node. The wait for their counts begins when that ends. */
  restart(nowMs: number): void {
    this.#firstLinkMs = nowMs
    this.#progressMs = nowMs
  }

  /**
   * This node was stalled, for example while it read a snapshot, and could neither find others
   * nor read their answers meanwhile.
   */
  compensateStall(stallMs: number): void {
    this.#startMs += stallMs
    this.#lookupMs += stallMs
    this.#progressMs += stallMs
  }

  isComplete(
    active: readonly NodeId[],
    hasBeenPulled: (peer: NodeId) => boolean,
    progressMs: number,
    nowMs: number,
  ): boolean {
    if (this.#firstLinkMs === undefined) return this.#hasSearchedEnough(nowMs)
    const waitedMs = nowMs - this.#firstLinkMs
    this.#progressMs = Math.min(nowMs, Math.max(this.#progressMs, progressMs))
    const stuckMs = nowMs - this.#progressMs
    const waitMsMax = JOIN_MS_MAX + Math.max(0, active.length - 1) * JOIN_MS_PER_MEMBER
    if (stuckMs >= this.#timeoutMs || waitedMs >= waitMsMax) return true
    if (active.length === 0) return waitedMs >= JOIN_SETTLE_MS
    return active.every(hasBeenPulled)
  }

  #hasSearchedEnough(nowMs: number): boolean {
    if (this.#options.isLookupPending?.()) this.#lookupMs = nowMs
    const timeoutMs = this.#options.isSeed?.() ? this.#seedTimeoutMs : this.#timeoutMs
    return nowMs - this.#lookupMs >= timeoutMs || nowMs - this.#startMs >= JOIN_MS_MAX
  }
}
