import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import type { Stamp } from '../../../crdt/stamp.ts'

/** After this time, a write counts as confirmed even if its confirmation failed. */
const CONFIRMED_AFTER_MS = 10_000

/** Tracks the recent writes that might be lost if this node failed. */
export class UnconfirmedWrites {
  /** The last write of each entry that waits for the disk or for another member. */
  readonly #waiting = new Map<string, Stamp>()
  /** The latest time of a write that was not confirmed. */
  #failedMs = 0

  begin(writes: readonly EntryWrite[]): void {
    for (const { id, stamp } of writes) this.#waiting.set(id, stamp)
  }

  end(writes: readonly EntryWrite[], areConfirmed: boolean): void {
    for (const { id, stamp } of writes) {
      if (this.#waiting.get(id) === stamp) this.#waiting.delete(id)
      if (!areConfirmed) this.#failedMs = Math.max(this.#failedMs, stamp.timestamp.wallMs)
    }
  }

  isConfirmed({ id, stamp }: EntryWrite, nowMs: number): boolean {
    if (this.#waiting.has(id)) return false
    const { wallMs } = stamp.timestamp
    return wallMs > this.#failedMs || nowMs - wallMs > CONFIRMED_AFTER_MS
  }
}
