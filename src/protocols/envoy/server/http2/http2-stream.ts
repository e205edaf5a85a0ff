import {
  encodeFrame,
  FRAME_CONTENT_BYTES_MAX,
  FRAME_FLAGS,
  FRAME_HEAD_BYTES,
  uint32,
  writeFrameHead,
} from './frame.ts'
import { TABLE_SIZE_0 } from './hpack/encode-headers.ts'
import type { ErrorCode } from './protocol-error.ts'
import type { StreamBody } from './request-body.ts'

const { END_HEADERS, END_STREAM } = FRAME_FLAGS
const EMPTY = Buffer.alloc(0)
/** The window of a stream is extended after this many bytes: long before it is used up. */
const WINDOW_STEP_BYTES = 1024 * 1024

/** The part of a connection that its streams share. */
export interface StreamConnection {
  /** Bytes of answers that the client still accepts on this connection. */
  sendWindow: number
  /** Whether the client knows that its header table is not used. */
  isTableEmptied: boolean
  readonly send: (bytes: Buffer) => void
  /** Calls `resume` when the client accepts more. */
  readonly awaitWindow: (stream: Http2Stream) => void
  readonly onAnswered: (stream: Http2Stream) => void
  readonly reset: (stream: Http2Stream, code: ErrorCode) => void
}

/** Reads a body that has no limit of size or time. */
export interface PartReader {
  /** `part` shares its memory with everything that was read with it. */
  onPart(part: Buffer): void
  onEnd(): void
}

/** Why the body of a request is missing. */
export type BodyFailure = 'late' | 'no_memory'

/** A request and its answer. Headers of answers are encoded with `encodeHeaders`. */
export class Http2Stream {
  readonly id: number
  readonly headers: ReadonlyMap<string, string>
  readonly body: StreamBody
  bodyFailure: BodyFailure | undefined
  /** Whether the client has sent everything. */
  isReceived = false
  /** Whether the request has been passed on, complete or not. */
  isDelivered = false
  /** Whether the body should have arrived by now. */
  isLate = false
  /** Whether the client gets nothing more: it has the answer, has cancelled, or is gone. */
  isClosed = false
  /** Called when the stream closes. */
  onClose: (() => void) | undefined
  /** Set by `readParts`. */
  reader: PartReader | undefined
  /** Bytes of the answer that wait for a larger window. */
  unsentBytes = 0
  /** Bytes of the answer that the client still accepts. */
  sendWindow: number
  readonly #connection: StreamConnection
  /** Data that waits for a larger window. */
  #waiting: Buffer = EMPTY
  /** Data after `#waiting`. A list, so that a write does not copy all earlier ones. */
  #queued: Buffer[] | undefined
  #unacknowledgedBytes = 0
  #isEnding = false
  #trailers: Buffer | undefined

  constructor(
    id: number,
    headers: ReadonlyMap<string, string>,
    body: StreamBody,
    sendWindow: number,
    connection: StreamConnection,
  ) {
    this.id = id
    this.headers = headers
    this.body = body
    this.sendWindow = sendWindow
    this.#connection = connection
  }

  /** Passes the body to `reader` while it arrives. The request is not delivered as a whole. */
  readParts(reader: PartReader): void {
    this.reader = reader
    this.isDelivered = true
  }

  /** `frameBytes` includes the padding, which also uses the window. */
  receivePart(part: Buffer, frameBytes: number): void {
    if (this.reader === undefined) return
    this.#unacknowledgedBytes += frameBytes
    if (this.#unacknowledgedBytes >= WINDOW_STEP_BYTES) {
      const bytes = uint32(this.#unacknowledgedBytes)
      this.#connection.send(encodeFrame('WINDOW_UPDATE', 0, this.id, bytes))
      this.#unacknowledgedBytes = 0
    }
    this.reader.onPart(part)
  }

  /** Closes the stream at once, and drops what is not sent. */
  reset(code: ErrorCode): void {
    if (this.isClosed) return
    this.#waiting = EMPTY
    this.#queued = undefined
    this.#connection.reset(this, code)
  }

  /** Sends a whole answer. */
  respond(headers: Buffer, data: Buffer, trailers: Buffer): void {
    if (this.isClosed) return
    if (data.length <= this.#sendableBytes) {
      this.#takeWindow(data.length)
      this.#connection.send(encodeAnswer(this.id, this.#begin(headers), data, trailers))
      this.#connection.onAnswered(this)
      return
    }
    this.start(headers)
    this.write(data)
    this.end(trailers)
  }

  /** Sends an answer that has only headers. */
  respondWithHeaders(headers: Buffer): void {
    if (this.isClosed) return
    const block = this.#begin(headers)
    this.#connection.send(encodeFrame('HEADERS', END_HEADERS | END_STREAM, this.id, block))
    this.#connection.onAnswered(this)
  }

  /** Begins an answer, which continues with `write` and `end`. */
  start(headers: Buffer): void {
    if (this.isClosed) return
    this.#connection.send(encodeFrame('HEADERS', END_HEADERS, this.id, this.#begin(headers)))
  }

  /** The headers as this client needs them. */
  #begin(headers: Buffer): Buffer {
    if (this.#connection.isTableEmptied) return headers
    this.#connection.isTableEmptied = true
    return Buffer.concat([TABLE_SIZE_0, headers])
  }

  write(data: Buffer): void {
    if (this.isClosed) return
    if (this.unsentBytes === 0) this.#waiting = data
    else if (this.#queued === undefined) this.#queued = [data]
    else this.#queued.push(data)
    this.unsentBytes += data.length
    this.resume()
  }

  end(trailers?: Buffer): void {
    this.#isEnding = true
    this.#trailers = trailers
    this.resume()
  }

  /** Sends as much as the client accepts. */
  resume(): void {
    if (this.isClosed) return
    while (this.unsentBytes > 0) {
      if (this.#waiting.length === 0) {
        this.#waiting = Buffer.concat(this.#queued ?? [])
        this.#queued = undefined
      }
      const length = Math.min(this.#waiting.length, this.#sendableBytes)
      if (length <= 0) {
        this.#connection.awaitWindow(this)
        return
      }
      this.#takeWindow(length)
      this.unsentBytes -= length
      const data = this.#waiting.subarray(0, length)
      this.#waiting = this.#waiting.subarray(length)
      this.#connection.send(encodeFrame('DATA', 0, this.id, data))
    }
    if (!this.#isEnding) return
    const end =
      this.#trailers === undefined
        ? encodeFrame('DATA', END_STREAM, this.id, EMPTY)
        : encodeFrame('HEADERS', END_HEADERS | END_STREAM, this.id, this.#trailers)
    this.#connection.send(end)
    this.#connection.onAnswered(this)
  }

  get #sendableBytes(): number {
    return Math.min(this.sendWindow, this.#connection.sendWindow, FRAME_CONTENT_BYTES_MAX)
  }

  #takeWindow(bytes: number): void {
    this.sendWindow -= bytes
    this.#connection.sendWindow -= bytes
  }
}

/** All three frames of an answer in one buffer. */
function encodeAnswer(id: number, headers: Buffer, data: Buffer, trailers: Buffer): Buffer {
  const length = 3 * FRAME_HEAD_BYTES + headers.length + data.length + trailers.length
  const frames = Buffer.allocUnsafe(length)
  let at = writeFrameHead(frames, 0, 'HEADERS', END_HEADERS, id, headers.length)
  at += headers.copy(frames, at)
  at = writeFrameHead(frames, at, 'DATA', 0, id, data.length)
  at += data.copy(frames, at)
  at = writeFrameHead(frames, at, 'HEADERS', END_HEADERS | END_STREAM, id, trailers.length)
  trailers.copy(frames, at)
  return frames
}
