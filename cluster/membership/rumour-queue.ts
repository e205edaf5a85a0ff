import type { NodeId } from '../../crdt/node-id.ts'

/** Number of gossip frames that repeat a changed member record. */
export const RUMOUR_REPEATS = 4

/**
 * Members whose records are to be repeated in gossip, and how many times. The one that has waited
 * longest is first.
 */
export class RumourQueue {
  readonly #remainingRepeats = new Map<NodeId, number>()

  /** The record of this member has changed. It goes to the end of the queue. */
  add(id: NodeId): void {
    this.#remainingRepeats.delete(id)
    this.#remainingRepeats.set(id, RUMOUR_REPEATS)
  }

  get isEmpty(): boolean {
    return this.#remainingRepeats.size === 0
  }

  #countRepeat(id: NodeId): void {
    const remaining = (this.#remainingRepeats.get(id) ?? 0) - 1
    if (remaining > 0) this.#remainingRepeats.set(id, remaining)
    else this.#remainingRepeats.delete(id)
  }

  /**
   * The members whose records go into the next frame: at most `most`, besides the sender, whose own
   * record is in every frame.
   */
  take(most: number, sender: NodeId): NodeId[] {
    const taken: NodeId[] = []
    for (const id of this.#remainingRepeats.keys()) {
      if (taken.length >= most) break
      this.#countRepeat(id)
      if (id !== sender) taken.push(id)
    }
    return taken
  }

  clear(): void {
    this.#remainingRepeats.clear()
  }

  delete(id: NodeId): void {
    this.#remainingRepeats.delete(id)
  }
}
