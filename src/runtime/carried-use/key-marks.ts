import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { reserve } from '../../core/limiter/store/reserved-memory.ts'

/** Number of keys that can have a mark at the same time. A power of two. */
const MARKS = 2 ** 20

/**
 * A cache that says of a key in a counter that it is `carried`, or that its limits have `changed`. A key
 * loses its mark to any other key with the same position.
 */
export class KeyMarks {
  /** A part of each key's hash: odd if the key is carried, and even if it has changed. */
  #marks: Int32Array | undefined
  /** A key is carried only until the generation rises. */
  generation = 0

  get isEmpty(): boolean {
    return this.#marks === undefined
  }

  /** A key is `outdated` if it was carried in an earlier generation. */
  get({ hi, lo }: KeyHash): 'carried' | 'outdated' | 'changed' | undefined {
    const mark = this.#marks?.[hi & (MARKS - 1)] ?? 0
    if (mark % 2 === 0) return mark === (lo & ~1) ? 'changed' : undefined
    const generation = (mark - (lo | 1)) >>> 1
    if (generation > this.generation) return undefined
    return generation === this.generation ? 'carried' : 'outdated'
  }

  set({ hi, lo }: KeyHash, mark: 'carried' | 'changed', generation = this.generation): void {
    this.#marks ??= reserve(Int32Array, MARKS)
    this.#marks[hi & (MARKS - 1)] = mark === 'carried' ? (lo + 2 * generation) | 1 : lo & ~1
  }
}
