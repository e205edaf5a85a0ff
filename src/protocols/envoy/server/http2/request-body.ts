import { INCOMPLETE_BYTES_MAX } from '../resource-limits.ts'

const EMPTY = Buffer.alloc(0)

/** Bytes of bodies that have not completely arrived, of all connections of a server. */
export interface IncompleteBodies {
  bytes: number
}

/** The body of a request while it arrives. */
export class StreamBody {
  readonly #incomplete: IncompleteBodies
  #buffer: Buffer = EMPTY
  #length = 0
  /** Whether `#buffer` is part of what was read from the connection. */
  #isBorrowed = false

  constructor(incomplete: IncompleteBodies) {
    this.#incomplete = incomplete
  }

  get length(): number {
    return this.#length
  }

  /** Most bodies have one part, which is not copied before `keep` is called. */
  add(part: Buffer): void {
    if (part.length === 0) return
    if (this.#length === 0 && this.#buffer.length === 0) {
      this.#buffer = part
      this.#length = part.length
      this.#isBorrowed = true
      return
    }
    this.keep()
    this.#reserve(this.#length + part.length)
    part.copy(this.#buffer, this.#length)
    this.#length += part.length
  }

  /**
   * Copies what has arrived, because it would keep everything in memory that was read with it.
   * Returns false if the bodies of all requests take too much memory.
   */
  keep(): boolean {
    if (this.#isBorrowed) {
      const borrowed = this.#buffer
      this.#isBorrowed = false
      this.#buffer = EMPTY
      this.#reserve(borrowed.length)
      borrowed.copy(this.#buffer)
    }
    return this.#incomplete.bytes <= INCOMPLETE_BYTES_MAX
  }

  take(): Buffer {
    const body = this.#buffer.subarray(0, this.#length)
    if (!this.#isBorrowed) this.#incomplete.bytes -= this.#buffer.length
    this.#isBorrowed = false
    this.#buffer = EMPTY
    this.#length = 0
    return body
  }

  #reserve(length: number): void {
    if (length <= this.#buffer.length) return
    const larger = Buffer.alloc(Math.max(length, 2 * this.#buffer.length))
    this.#incomplete.bytes += larger.length - this.#buffer.length
    this.#buffer.copy(larger, 0, 0, this.#length)
    this.#buffer = larger
  }
}
