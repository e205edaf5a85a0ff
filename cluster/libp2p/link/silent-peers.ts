import type { NodeId } from '../../../crdt/node-id.ts'
import { SILENT_INTERVALS } from '../resource-limits.ts'

/** The most that one call of `isSilent` advances the clock of this class, in gossip intervals. */
const STEP_INTERVALS_MAX = 0.5

/** Updated in place with every frame. */
interface PeerActivity {
  lastFrameMs: number
}

/**
 * Knows which linked peers have stopped sending. Members send heartbeats all the time.
 *
 * Silence is measured by a clock that advances only in `isSilent`, and by little at each call. For
 * example, a stall of 10 s counts as half a gossip interval. Otherwise all peers would look silent
 * after a stall, because this node has not read their frames yet.
 */
export class SilentPeers {
  /** Its answer replaces that of this class; see `TransportListener.isSilent`. */
  judge: (peer: NodeId) => boolean | undefined = () => undefined
  readonly #activities = new Map<string, PeerActivity>()
  readonly #gossipIntervalMs: number
  readonly #nowMs: () => number
  #countedMs = 0
  #askedMs = 0

  constructor(gossipIntervalMs: number, nowMs = () => performance.now()) {
    this.#gossipIntervalMs = gossipIntervalMs
    this.#nowMs = nowMs
  }

  /** Returns what to call for each frame of this peer. */
  add(peer: NodeId): () => void {
    const activity = { lastFrameMs: Number.POSITIVE_INFINITY }
    this.#activities.set(peer, activity)
    return () => {
      activity.lastFrameMs = this.#countedMs
    }
  }

  remove(peer: NodeId): void {
    this.#activities.delete(peer)
  }

  /**
   * Call it before each message. False for peers without a link, and for those that have not sent
   * anything yet.
   */
  isSilent(peer: string): boolean {
    const nowMs = this.#nowMs()
    const stepMs = Math.min(nowMs - this.#askedMs, STEP_INTERVALS_MAX * this.#gossipIntervalMs)
    this.#countedMs += stepMs
    this.#askedMs = nowMs
    const activity = this.#activities.get(peer)
    if (activity === undefined) return false
    return (
      this.judge(peer as NodeId) ??
      this.#countedMs - activity.lastFrameMs > SILENT_INTERVALS * this.#gossipIntervalMs
    )
  }
}
