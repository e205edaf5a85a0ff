import type { NodeId } from '../../crdt/node-id.ts'

/**
 * How long the fastest frame of a peer determines its clock offset; afterwards it counts for one
 * more window.
 */
export const CLOCK_OFFSET_WINDOW_MS = 10_000
/** Clocks that differ by no more than this count as right. */
export const CLOCK_AHEAD_MS_MAX = 1_000
/**
 * A node that has started further in the future is no member: it would outdate its next process. Lower:
 * if clocks differ by a few seconds, each start would split the cluster for a moment.
 */
export const START_AHEAD_MS_MAX = 5_000
/**
 * A refused node takes the time of the members only if its wall clock differs by no more than this.
 * Higher: the wrong date of the first node could spread to a whole cluster.
 */
export const ADOPTED_OFFSET_MS_MAX = 300_000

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
  readonly #votes = new Map<NodeId, Vote>()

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

  /** Call it after `recordFrame` for the heartbeat of a ring member. `wallAheadMs`: of the peer's own time. */
  recordVote(peer: NodeId, wallAheadMs: number, nowMs: number): void {
    const timeMs = this.#timeOffsetMs(peer) ?? 0
    this.#votes.set(peer, { atMs: nowMs, timeMs, wallMs: timeMs + wallAheadMs })
  }

  /**
   * How far the right time is ahead of this node's time, if its wall clock is ahead by `wallAheadMs`.
   *
   * The right time is the median of the wall clocks of all members, so a single wrong clock moves no node.
   * With an even number, each time between the two middle ones is right, and the members keep theirs. A joiner
   * has no vote, and takes their time. A wall clock near the result stands for it, because it has no delay.
   */
  rightTimeMs(wallAheadMs: number, isJoining: boolean): number {
    if (!isJoining && this.#agreesWithAll(wallAheadMs)) return wallAheadMs
    const all = [...this.#votes.values()]
    // A node that is cut off keeps the last votes. In a large cluster, the senders of heartbeats change.
    const sinceMs = Math.max(...all.map(({ atMs }) => atMs)) - CLOCK_OFFSET_WINDOW_MS
    const votes = all.filter(({ atMs }) => atMs >= sinceMs)
    if (votes.length === 0) return wallAheadMs
    const walls = votes.map(({ wallMs }) => wallMs).concat(isJoining ? [] : wallAheadMs)
    const [earliestMs, latestMs] = middles(walls)
    const [, keptMs] = isJoining ? middles(votes.map(({ timeMs }) => timeMs)) : [0, 0]
    const rightMs = Math.min(latestMs, Math.max(earliestMs, keptMs))
    return Math.abs(rightMs - wallAheadMs) > CLOCK_AHEAD_MS_MAX ? rightMs : wallAheadMs
  }

  /** Then the median is as near, so no votes have to be sorted. */
  #agreesWithAll(wallAheadMs: number): boolean {
    for (const { wallMs } of this.#votes.values())
      if (Math.abs(wallMs - wallAheadMs) > CLOCK_AHEAD_MS_MAX) return false
    return true
  }

  /**
   * For operators: how far the peer's time or its wall clock is ahead of this node's time, whichever
   * differs more.
   */
  offsetMs(peer: NodeId): number | undefined {
    const offsetMs = this.#timeOffsetMs(peer)
    const vote = this.#votes.get(peer)
    if (offsetMs === undefined || vote === undefined) return offsetMs
    const wallMs = offsetMs + vote.wallMs - vote.timeMs
    return Math.abs(wallMs) > Math.abs(offsetMs) ? wallMs : offsetMs
  }

  /** How far the peer's time is ahead of this node's, minus the shortest delay, by the fastest recent frame. */
  #timeOffsetMs(peer: NodeId): number | undefined {
    const window = this.#windows.get(peer)
    return window && Math.max(window.offsetMsMax, window.previousOffsetMsMax)
  }

  /** Whether at least half of the peers' clocks are ahead of this node's by about `byMs`; negative: behind. */
  areAhead(byMs: number): boolean {
    const peers = [...this.#windows.keys()]
    const ahead = peers.filter((peer) => (this.#timeOffsetMs(peer) ?? 0) / byMs > 1 / 2)
    return ahead.length > 0 && ahead.length * 2 >= peers.length
  }

  /** This node's own clock jumps forward by `byMs`, so those of all peers fall back. */
  onClockJump(byMs: number): void {
    for (const window of this.#windows.values()) {
      window.startMs += byMs
      window.offsetMsMax -= byMs
      window.previousOffsetMsMax -= byMs
    }
    this.shiftVotes(byMs)
  }

  /** This node's time has moved against all others; negative: it has run slower. A silent peer renews no vote. */
  shiftVotes(byMs: number): void {
    for (const [peer, { atMs, timeMs, wallMs }] of this.#votes)
      this.#votes.set(peer, { atMs: atMs + byMs, timeMs: timeMs - byMs, wallMs: wallMs - byMs })
  }

  /** The peer may have restarted with another clock. */
  onLinkUp(peer: NodeId): void {
    this.forget(peer)
  }

  forget(peer: NodeId): void {
    this.#windows.delete(peer)
    this.#votes.delete(peer)
  }
}

/** The two values in the middle, which are equal for an odd number. */
function middles(values: readonly number[]): [number, number] {
  const sorted = values.toSorted((a, b) => a - b)
  return [sorted[(sorted.length - 1) >> 1] as number, sorted[sorted.length >> 1] as number]
}

/** How far the time and the wall clock of a member were ahead of this node's time at its last heartbeat. */
interface Vote {
  readonly atMs: number
  readonly timeMs: number
  readonly wallMs: number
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
