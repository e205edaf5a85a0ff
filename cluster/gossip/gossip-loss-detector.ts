/**
 * A gossip frame is lost if it has not arrived this long after a heartbeat that announced it.
 * Shorter: a stall of this node looks like a loss.
 */
export const GOSSIP_LOSS_TIMEOUT_MS = 400
/**
 * Frames of one sender that have arrived before a heartbeat announced them. Further ones count as
 * lost, which costs one comparison.
 */
const GOSSIP_PENDING_FRAMES_MAX = 4_096

/** The sequence number that a heartbeat announced, and when it arrived. */
interface AnnouncedSequence {
  readonly sequence: number
  readonly atMs: number
}

/**
 * Detects lost gossip frames of one sender; gossip does not guarantee delivery. The sender numbers
 * the frames that contain counts, and each heartbeat says how many there are. A frame that has not
 * arrived `GOSSIP_LOSS_TIMEOUT_MS` after that heartbeat is lost.
 */
export class GossipLossDetector {
  /** Every frame up to this one has arrived or is lost. */
  #checkedSequence = 0
  /** Later frames that have arrived. */
  readonly #receivedAhead = new Set<number>()
  /** The announcement that is checked next. */
  #announced: AnnouncedSequence | undefined

  /** `sequence`: the frame's number, or 0 if it has none. */
  onFrame(sequence: number): void {
    if (sequence > this.#checkedSequence && this.#receivedAhead.size < GOSSIP_PENDING_FRAMES_MAX)
      this.#receivedAhead.add(sequence)
  }

  /**
   * Returns true if it finds another lost frame. Frames sent before the first heartbeat do not
   * count, because anti-entropy compares all counts when a link opens.
   */
  detectLoss(sequence: number, nowMs: number): boolean {
    const announced = this.#announced
    if (announced !== undefined && nowMs - announced.atMs < GOSSIP_LOSS_TIMEOUT_MS) return false
    this.#announced = { sequence, atMs: nowMs }
    const missing = this.#countMissing(announced?.sequence ?? sequence)
    return announced !== undefined && missing > 0
  }

  /** Returns how many frames up to this one have not arrived. */
  #countMissing(announcedSequence: number): number {
    let missing = announcedSequence - this.#checkedSequence
    for (const sequence of this.#receivedAhead) {
      if (sequence > announcedSequence) continue
      this.#receivedAhead.delete(sequence)
      missing -= 1
    }
    this.#checkedSequence = announcedSequence
    return missing
  }
}
