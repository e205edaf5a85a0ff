import { writeSync } from 'node:fs'
import { printable } from '../../base/terminal/printable.ts'

/** Lines that wait while the reader of a pipe is slow. */
const WAITING_MAX = 1_000
const RETRY_MS = 100

/**
 * Writes the log to a file descriptor. Lines that cannot be written are lost, and counted: a full disk
 * or a closed terminal must not stop a node. The log continues when there is room again.
 */
export class LogDestination {
  lostLines = 0
  readonly #fd: number
  #waiting: Buffer[] = []
  /** Only a part of the last line was written. */
  #isTorn = false
  #retry: NodeJS.Timeout | undefined

  constructor(fd: number) {
    this.#fd = fd
  }

  write(line: string): void {
    const isNewLineMissing = this.#isTorn && this.#waiting.length === 0
    if (this.#waiting.length === WAITING_MAX) this.lostLines += 1
    else
      this.#waiting.push(
        Buffer.from(`${isNewLineMissing ? '\n' : ''}${printable(line.trimEnd())}\n`),
      )
    if (this.#retry === undefined) this.#writeWaiting()
  }

  #writeWaiting(): void {
    this.#retry = undefined
    try {
      for (let [line] = this.#waiting; line !== undefined; [line] = this.#waiting) {
        const written = writeSync(this.#fd, line)
        this.#isTorn = written < line.length
        if (this.#isTorn) this.#waiting[0] = line.subarray(written)
        else this.#waiting.shift()
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') {
        this.#retry = setTimeout(() => this.#writeWaiting(), RETRY_MS).unref()
        return
      }
      this.lostLines += this.#waiting.length
      this.#waiting = []
    }
  }
}
