import { HEADER_BYTES_MAX } from '../../../server/resource-limits.ts'
import { PREFIX_BYTES } from '../grpc/message.ts'
import { CONCURRENT_STREAMS_MAX, HEADER_FRAMES_MAX, MESSAGE_BYTES_MAX } from '../resource-limits.ts'
import {
  assertLength,
  encodeFrame,
  FRAME_FLAGS,
  FRAME_TYPES,
  type Frame,
  FrameParser,
  UINT31_MAX,
  uint32,
  withoutPadding,
} from './frame.ts'
import { HeaderDecoder } from './hpack/header-decoder.ts'
import { type BodyFailure, Http2Stream, type StreamConnection } from './http2-stream.ts'
import { ERROR_CODES, type ErrorCode, ProtocolError } from './protocol-error.ts'
import { type IncompleteBodies, StreamBody } from './request-body.ts'
import { RequestHeaders } from './request-headers.ts'
import { encodeSettings, readInitialWindow, SETTINGS } from './settings.ts'

/** The window of each connection and stream before anything else is agreed. */
const WINDOW_BYTES = 65_535
/** A whole message, its prefix, and some more, so that a client can send one that is too long. */
const STREAM_WINDOW_BYTES = MESSAGE_BYTES_MAX + WINDOW_BYTES
const BODY_BYTES_MAX = MESSAGE_BYTES_MAX + PREFIX_BYTES
const CONNECTION_WINDOW_BYTES = 4 * STREAM_WINDOW_BYTES
const PING_BYTES = 8
const PRIORITY_BYTES = 5

const { ACK, END_HEADERS, END_STREAM, PRIORITY } = FRAME_FLAGS
const NOTHING = Buffer.alloc(0)

export interface ConnectionHost {
  /** Sends bytes to the client. */
  readonly send: (bytes: Buffer) => void
  /** Closes the connection after everything is sent. */
  readonly end: () => void
  /** Called when the headers of a request have arrived. It may call `readParts`. */
  readonly onOpen?: (stream: Http2Stream) => void
  /** Called with each request as soon as it has arrived. */
  readonly onRequest: (stream: Http2Stream) => void
  readonly incomplete: IncompleteBodies
}

/**
 * The server's end of an HTTP/2 connection (RFC 9113), without I/O. Streams have no priorities, and
 * nothing is pushed.
 *
 * Node's own server needs several objects, events and turns of the event loop for each stream. With
 * short calls it takes more than half of the processor time.
 *
 * Streams that a client opens and cancels at once need no limit of their own: they cost less than
 * calls that are answered.
 */
export class Http2Connection {
  readonly #host: ConnectionHost
  readonly #parser = new FrameParser()
  readonly #headerDecoder = new HeaderDecoder()
  readonly #streams = new Map<number, Http2Stream>()
  readonly #blocked = new Set<Http2Stream>()
  readonly #shared: StreamConnection
  /** Requests whose bodies are not complete. */
  #arriving: Http2Stream[] = []
  #headerBlock:
    | { readonly streamId: number; readonly flags: number; readonly parts: Buffer[] }
    | undefined
  #initialWindow = WINDOW_BYTES
  #unacknowledgedBytes = 0
  #lastStreamId = 0
  #hasSettings = false
  #isClosing = false
  #isEnded = false
  /** Whether the client has not answered the last ping. */
  #isSilent = false

  constructor(host: ConnectionHost) {
    this.#host = host
    this.#shared = {
      sendWindow: WINDOW_BYTES,
      isTableEmptied: false,
      send: host.send,
      awaitWindow: (stream) => this.#blocked.add(stream),
      onAnswered: (stream) => this.#onAnswered(stream),
      reset: (stream, code) => this.#resetStream(stream.id, code),
    }
    const settings = encodeSettings({
      [SETTINGS.MAX_CONCURRENT_STREAMS]: CONCURRENT_STREAMS_MAX,
      [SETTINGS.INITIAL_WINDOW_SIZE]: STREAM_WINDOW_BYTES,
      [SETTINGS.MAX_HEADER_LIST_SIZE]: HEADER_BYTES_MAX,
    })
    host.send(encodeFrame('SETTINGS', 0, 0, settings))
    this.#extendWindow(CONNECTION_WINDOW_BYTES - WINDOW_BYTES)
  }

  /** Processes what the client has sent. */
  receive(chunk: Buffer): void {
    if (this.#isEnded) return
    try {
      this.#parser.parse(chunk, this.#onFrame)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.#fail(error.code)
    }
    if (this.#arriving.length === 0) return
    this.#arriving = this.#arriving.filter(isArriving)
    for (const stream of this.#arriving) {
      if (!stream.body.keep()) this.#failBody(stream, 'no_memory')
    }
  }

  /** Call it at regular intervals. Fails each body that was already arriving at the last call. */
  expireBodies(): void {
    for (const stream of this.#arriving.filter(isArriving)) {
      if (stream.isLate) this.#failBody(stream, 'late')
      stream.isLate = true
    }
  }

  #failBody(stream: Http2Stream, failure: BodyFailure): void {
    stream.bodyFailure = failure
    this.#deliver(stream)
  }

  get hasCalls(): boolean {
    return this.#streams.size > 0
  }

  /** Sends a ping. Returns false if the client has not answered the previous one. */
  ping(): boolean {
    if (this.#isSilent) return false
    this.#isSilent = true
    this.#host.send(encodeFrame('PING', 0, 0, Buffer.alloc(PING_BYTES)))
    return true
  }

  /** Asks the client to use another connection. Calls on their way are still answered. */
  announceClose(): void {
    this.#sendGoaway(UINT31_MAX, 'NO_ERROR')
  }

  /** Accepts no more requests, and ends the connection when all are answered. */
  close(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#sendGoaway(this.#lastStreamId, 'NO_ERROR')
    this.#endIfAnswered()
  }

  /** The client sends no more, but may still read the answers to its complete requests. */
  onClientEnded(): void {
    for (const stream of this.#streams.values()) if (!stream.isReceived) this.#remove(stream)
    this.close()
  }

  /** The connection is lost. */
  onLost(): void {
    this.#isEnded = true
    for (const stream of this.#streams.values()) this.#remove(stream)
  }

  readonly #onFrame = (frame: Frame): void => {
    if (this.#isEnded) return
    try {
      this.#dispatch(frame)
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.streamId === undefined) throw error
      this.#resetStream(error.streamId, error.code)
    }
  }

  #dispatch(frame: Frame): void {
    const { type, streamId } = frame
    const isContinued = this.#headerBlock !== undefined
    if (isContinued !== (type === FRAME_TYPES.CONTINUATION))
      throw new ProtocolError('PROTOCOL_ERROR')
    if (!this.#hasSettings && type !== FRAME_TYPES.SETTINGS)
      throw new ProtocolError('PROTOCOL_ERROR')
    switch (type) {
      case FRAME_TYPES.DATA:
        this.#onData(frame)
        break
      case FRAME_TYPES.HEADERS:
        this.#onHeaders(frame)
        break
      case FRAME_TYPES.CONTINUATION:
        this.#onContinuation(frame)
        break
      case FRAME_TYPES.RST_STREAM:
        assertLength(frame, 4)
        this.#assertOpened(streamId)
        this.#remove(this.#streams.get(streamId))
        break
      case FRAME_TYPES.SETTINGS:
        this.#onSettings(frame)
        break
      case FRAME_TYPES.PING:
        this.#onPing(frame)
        break
      case FRAME_TYPES.WINDOW_UPDATE:
        this.#onWindowUpdate(frame)
        break
      case FRAME_TYPES.PRIORITY:
        if (streamId === 0) throw new ProtocolError('PROTOCOL_ERROR')
        assertLength(frame, PRIORITY_BYTES)
        break
      case FRAME_TYPES.GOAWAY:
        if (streamId !== 0) throw new ProtocolError('PROTOCOL_ERROR')
        break
      case FRAME_TYPES.PUSH_PROMISE:
        throw new ProtocolError('PROTOCOL_ERROR')
      default:
      // Unknown frames are ignored.
    }
  }

  #onHeaders(frame: Frame): void {
    const { streamId, flags } = frame
    if (streamId % 2 === 0) throw new ProtocolError('PROTOCOL_ERROR')
    let bytes = withoutPadding(frame)
    if ((flags & PRIORITY) !== 0) {
      if (bytes.length < PRIORITY_BYTES) throw new ProtocolError('FRAME_SIZE_ERROR')
      bytes = bytes.subarray(PRIORITY_BYTES)
    }
    if ((flags & END_HEADERS) !== 0) this.#onHeaderBlock(streamId, flags, bytes)
    else this.#headerBlock = { streamId, flags, parts: [Buffer.from(bytes)] }
  }

  #onContinuation({ streamId, flags, content }: Frame): void {
    const block = this.#headerBlock
    if (block?.streamId !== streamId) throw new ProtocolError('PROTOCOL_ERROR')
    if (block.parts.push(Buffer.from(content)) > HEADER_FRAMES_MAX)
      throw new ProtocolError('ENHANCE_YOUR_CALM')
    if ((flags & END_HEADERS) === 0) return
    this.#headerBlock = undefined
    this.#onHeaderBlock(streamId, block.flags, Buffer.concat(block.parts))
  }

  #onHeaderBlock(streamId: number, flags: number, block: Buffer): void {
    const headers = new RequestHeaders()
    this.#headerDecoder.decode(block, headers.add)
    const isEnd = (flags & END_STREAM) !== 0
    if (streamId <= this.#lastStreamId) {
      this.#onTrailers(streamId, headers, isEnd)
      return
    }
    if (this.#isClosing) return
    this.#lastStreamId = streamId
    if (headers.isTooLong) throw new ProtocolError('ENHANCE_YOUR_CALM', streamId)
    if (headers.isMalformed) throw new ProtocolError('PROTOCOL_ERROR', streamId)
    if (this.#streams.size >= CONCURRENT_STREAMS_MAX)
      throw new ProtocolError('REFUSED_STREAM', streamId)
    const body = new StreamBody(this.#host.incomplete)
    const stream = new Http2Stream(
      streamId,
      headers.fields,
      body,
      this.#initialWindow,
      this.#shared,
    )
    this.#streams.set(streamId, stream)
    this.#host.onOpen?.(stream)
    if (isEnd) this.#onEnd(stream)
    else this.#arriving.push(stream)
  }

  /** The client may have sent trailers before it knew that the stream is closed. */
  #onTrailers(streamId: number, headers: RequestHeaders, isEnd: boolean): void {
    const stream = this.#streams.get(streamId)
    if (stream?.isReceived === true) throw new ProtocolError('STREAM_CLOSED')
    if (!headers.areTrailers) throw new ProtocolError('PROTOCOL_ERROR')
    if (stream === undefined) return
    if (!isEnd) throw new ProtocolError('PROTOCOL_ERROR', streamId)
    this.#onEnd(stream)
  }

  #onData(frame: Frame): void {
    const { streamId, flags, content } = frame
    this.#assertOpened(streamId)
    this.#unacknowledgedBytes += content.length
    if (this.#unacknowledgedBytes > CONNECTION_WINDOW_BYTES / 2) {
      this.#extendWindow(this.#unacknowledgedBytes)
      this.#unacknowledgedBytes = 0
    }
    const data = withoutPadding(frame)
    const stream = this.#streams.get(streamId)
    if (stream === undefined) return
    if (stream.isReceived) throw new ProtocolError('STREAM_CLOSED', streamId)
    if (!stream.isDelivered) stream.body.add(data)
    else stream.receivePart(data, content.length)
    if ((flags & END_STREAM) !== 0) this.#onEnd(stream)
    // The body is too long, so the request is refused without waiting for the rest.
    else if (stream.body.length > BODY_BYTES_MAX) this.#deliver(stream)
  }

  #onEnd(stream: Http2Stream): void {
    const { id, headers, body, isDelivered } = stream
    const length = headers.get('content-length')
    if (!isDelivered && length !== undefined && Number(length) !== body.length)
      throw new ProtocolError('PROTOCOL_ERROR', id)
    stream.isReceived = true
    stream.reader?.onEnd()
    this.#deliver(stream)
  }

  #deliver(stream: Http2Stream): void {
    if (stream.isDelivered) return
    stream.isDelivered = true
    this.#host.onRequest(stream)
  }

  #onSettings(frame: Frame): void {
    const { streamId, flags, content } = frame
    if (streamId !== 0) throw new ProtocolError('PROTOCOL_ERROR')
    this.#hasSettings = true
    if ((flags & ACK) !== 0) {
      assertLength(frame, 0)
      return
    }
    const initialWindow = readInitialWindow(content) ?? this.#initialWindow
    const change = initialWindow - this.#initialWindow
    this.#initialWindow = initialWindow
    for (const stream of this.#streams.values()) stream.sendWindow += change
    this.#host.send(encodeFrame('SETTINGS', ACK, 0, NOTHING))
    if (change > 0) this.#resumeBlocked()
  }

  #onPing(frame: Frame): void {
    assertLength(frame, PING_BYTES)
    if (frame.streamId !== 0) throw new ProtocolError('PROTOCOL_ERROR')
    if ((frame.flags & ACK) !== 0) this.#isSilent = false
    else this.#host.send(encodeFrame('PING', ACK, 0, frame.content))
  }

  #onWindowUpdate(frame: Frame): void {
    assertLength(frame, 4)
    const { streamId, content } = frame
    if (streamId !== 0) this.#assertOpened(streamId)
    const scope = streamId === 0 ? undefined : streamId
    const window = streamId === 0 ? this.#shared : this.#streams.get(streamId)
    if (window === undefined) return
    const bytes = content.readUInt32BE() & UINT31_MAX
    if (bytes === 0) throw new ProtocolError('PROTOCOL_ERROR', scope)
    window.sendWindow += bytes
    if (window.sendWindow > UINT31_MAX) throw new ProtocolError('FLOW_CONTROL_ERROR', scope)
    this.#resumeBlocked()
  }

  #resumeBlocked(): void {
    const blocked = [...this.#blocked]
    this.#blocked.clear()
    for (const stream of blocked) stream.resume()
  }

  #onAnswered(stream: Http2Stream): void {
    if (stream.isReceived) this.#remove(stream)
    // The client need not send the rest.
    else this.#resetStream(stream.id, 'NO_ERROR')
  }

  #resetStream(streamId: number, code: ErrorCode): void {
    this.#host.send(encodeFrame('RST_STREAM', 0, streamId, uint32(ERROR_CODES[code])))
    this.#remove(this.#streams.get(streamId))
  }

  #remove(stream: Http2Stream | undefined): void {
    if (stream === undefined || stream.isClosed) return
    stream.isClosed = true
    stream.body.take()
    this.#streams.delete(stream.id)
    this.#blocked.delete(stream)
    stream.onClose?.()
    this.#endIfAnswered()
  }

  #endIfAnswered(): void {
    if (!this.#isClosing || this.#isEnded || this.#streams.size > 0) return
    this.#isEnded = true
    this.#host.end()
  }

  #fail(code: ErrorCode): void {
    this.#sendGoaway(this.#lastStreamId, code)
    this.onLost()
    this.#host.end()
  }

  #sendGoaway(lastStreamId: number, code: ErrorCode): void {
    if (this.#isEnded) return
    this.#host.send(encodeFrame('GOAWAY', 0, 0, uint32(lastStreamId, ERROR_CODES[code])))
  }

  #extendWindow(bytes: number): void {
    this.#host.send(encodeFrame('WINDOW_UPDATE', 0, 0, uint32(bytes)))
  }

  /**
   * Throws if a frame belongs to a stream that was never opened. While the connection closes, the
   * headers of new streams are ignored, so their further frames are no error.
   */
  #assertOpened(streamId: number): void {
    const isOpened = streamId <= this.#lastStreamId || this.#isClosing
    if (streamId === 0 || !isOpened) throw new ProtocolError('PROTOCOL_ERROR')
  }
}

function isArriving({ isDelivered, isClosed }: Http2Stream): boolean {
  return !isDelivered && !isClosed
}
