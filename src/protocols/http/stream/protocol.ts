/**
 * A check stream is one connection for many checks at a time. It begins as an HTTP request, and then
 * carries lines of JSON in both directions. docs/internals/check-streams.md has an example.
 *
 * Clients import this file, so it must not import code of the node.
 */

export const STREAM_PATH = '/v1/stream'
/** The value of `Upgrade`, and of `STREAM_HEADER`. */
export const STREAM_PROTOCOL = 'weir-checks/1'
/** In a check: the client can use a stream. In the response: so can the node. */
export const STREAM_HEADER = 'weir-stream'

/** A line of the client is a list of these. `body` is that of one check of `POST /v1/check`. */
export type StreamedCheck = readonly [
  id: number,
  timeoutMs: number,
  body: unknown,
  priority?: string | null,
  traceparent?: string | null,
  checkId?: string,
]

/**
 * `[id, WITHDRAWN]` in place of a check says that the client no longer waits for it. A node that reads both at
 * once, because it is late, skips the check.
 */
export const WITHDRAWN = 0

/** A line of the node is a list of these, in any order, or `CLOSING`. */
export type StreamedResult = WholeAnswer | SimilarAnswer | StreamedProblem

type HeaderFields = Readonly<Record<string, string>>

/**
 * The body of the HTTP response, with its header fields in `headers`. With `template`, a number below
 * `TEMPLATES_MAX`, later answers of the stream can refer to it.
 */
export type WholeAnswer = readonly [
  id: number,
  answer: { readonly headers: HeaderFields },
  template?: number,
]

export const TEMPLATES_MAX = 32

/**
 * Repeats a template with other numbers. If `headers` is text, it is the value of `RateLimit`, and the
 * only other field is the `RateLimit-Policy` of the template.
 */
export type SimilarAnswer = readonly [
  id: number,
  template: number,
  remaining: number,
  retryAfterMs: number,
  resetMs: number,
  headers: string | HeaderFields,
]

export type StreamedProblem = readonly [
  id: number,
  problem: { readonly status: number },
  headers: HeaderFields,
]

/** Asks the client to send no more checks, and to end the stream when it has all answers. */
export const CLOSING = 'closing'

const LINE_FEED = 0x0a

/** Splits the bytes of a stream into lines. */
export class LineReader {
  readonly #bytesMax: number
  /** The start of a line that is not complete. */
  #chunks: Buffer[] = []
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Returns the lines that `chunk` completes. Its memory can be used again afterwards.
   *
   * @throws Error if a line is too long.
   */
  read(chunk: Buffer): string[] {
    return this.readBytes(chunk).map((line) => line.toString())
  }

  /** Like `read`, but the lines can share their memory with `chunk`. */
  readBytes(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = []
    for (let start = 0; start < chunk.length;) {
      const end = chunk.indexOf(LINE_FEED, start)
      this.#bytes += (end < 0 ? chunk.length : end) - start
      if (this.#bytes > this.#bytesMax) {
        throw new Error(`a line is longer than ${this.#bytesMax} bytes`)
      }
      if (end < 0) {
        this.#chunks.push(Buffer.from(chunk.subarray(start)))
        break
      }
      lines.push(this.#completeLine(chunk.subarray(start, end)))
      start = end + 1
    }
    return lines
  }

  #completeLine(rest: Buffer): Buffer {
    this.#bytes = 0
    return this.#chunks.length === 0 ? rest : Buffer.concat([...this.#chunks.splice(0), rest])
  }
}
