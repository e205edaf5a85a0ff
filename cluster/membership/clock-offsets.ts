import type { NodeId } from '../../crdt/node-id.ts'

/**
 * How long the fastest frame of a peer determines its clock offset; afterwards it counts for one
 * more window.
 */
export const CLOCK_OFFSET_WINDOW_MS = 10_000
/**
 * Entries further in the future than this are rejected, because the clock of a node must be wrong.
 */
export const CLOCK_AHEAD_MS_MAX = 1_000
/**
 * A node that has started further in the future is no member: it would outdate its next process. Lower:
 * if clocks differ by a few seconds, each start would split the cluster for a moment.
 */
export const START_AHEAD_MS_MAX = 5_000

/**
 * Estimates how old a frame is, by the clock of the peer that sent it. During a network partition a
 * stream buffers frames and delivers them when the partition heals, perhaps half a minute later.
 * Nothing in such a frame shows that it is old.
 *
 * A peer's clock cannot be read directly. The fastest frame is the best evidence: the largest
 * recent difference between send time and arrival time is the peer's clock offset minus the
 * shortest delay. A frame that takes longer is late by the rest. (This is the minimum filter of
 * NTP, RFC 5905, in one direction only.)
 *
 * "Recent" is the current window and the previous one. A window ends only when a frame arrives,
 * never during silence. The offsets known before a partition therefore still judge the frames that
 * the partition delayed. If a clock loses time, as when a machine is suspended, its offset is known
 * again after two windows.
 */
export class ClockOffsets {
  readonly #windows = new Map<NodeId, OffsetWindow>()

  /** Returns how much later this frame arrived than the fastest one, in milliseconds. */
  recordFrame(peer: NodeId, sentMs: number, nowMs: number): number {
    const offsetMs = sentMs - nowMs
    let window = this.#windows.get(peer)
    if (window === undefined) {
      window = { startMs: nowMs, offsetMsMax: offsetMs, previousOffsetMsMax: offsetMs }
      this.#windows.set(peer, window)
    } else if (nowMs - window.startMs > CLOCK_OFFSET_WINDOW_MS) {
      window.previousOffsetMsMax = window.offsetMsMax
      window.offsetMsMax = offsetMs
      window.startMs = nowMs
    }
    window.offsetMsMax = Math.max(window.offsetMsMax, offsetMs)
    return Math.max(window.offsetMsMax, window.previousOffsetMsMax) - offsetMs
  }

  /**
   * How far the peer's clock is ahead of this node's, minus the shortest delay, by the fastest
   * recent frame.
   */
  offsetMs(peer: NodeId): number | undefined {
    const window = this.#windows.get(peer)
    return window && Math.max(window.offsetMsMax, window.previousOffsetMsMax)
  }

  /** Whether at least half of the peers' clocks are ahead of this node's by about `byMs`; negative: behind. */
  areAhead(byMs: number): boolean {
    const peers = [...this.#windows.keys()]
    const ahead = peers.filter((peer) => (this.offsetMs(peer) ?? 0) / byMs > 1 / 2)
    return ahead.length > 0 && ahead.length * 2 >= peers.length
  }

  /** This node's own clock jumps forward by `byMs`, so those of all peers fall back. */
  onClockJump(byMs: number): void {
    for (const window of this.#windows.values()) {
      window.startMs += byMs
      window.offsetMsMax -= byMs
      window.previousOffsetMsMax -= byMs
    }
  }

  /** The peer may have restarted with another clock. */
  onLinkUp(peer: NodeId): void {
    this.forget(peer)
  }

  forget(peer: NodeId): void {
    this.#windows.delete(peer)
  }
}

/**
 * Offsets of the fastest frames in this window and the previous one. Updated in place with every
 * frame.
 */
interface OffsetWindow {
  startMs: number
  offsetMsMax: number
  previousOffsetMsMax: number
}
