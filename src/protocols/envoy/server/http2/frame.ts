import { ProtocolError } from './protocol-error.ts'

/** The frames of HTTP/2 (RFC 9113, section 6). */
export const FRAME_TYPES = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

export const FRAME_FLAGS = {
  END_STREAM: 0x01,
  /** In SETTINGS and PING. */
  ACK: 0x01,
  END_HEADERS: 0x04,
  PADDED: 0x08,
  PRIORITY: 0x20,
} as const

/** Each frame begins with its length, its type, its flags and the id of its stream. */
export const FRAME_HEAD_BYTES = 9
/** The longest content of a frame, in both directions: the default of HTTP/2. */
export const FRAME_CONTENT_BYTES_MAX = 16_384
/** The highest id of a stream, and the largest window. */
export const UINT31_MAX = 0x7fff_ffff

/** Writes the head of a frame, and returns where its content begins. */
export function writeFrameHead(
  buffer: Buffer,
  at: number,
  type: keyof typeof FRAME_TYPES,
  flags: number,
  streamId: number,
  length: number,
): number {
  buffer.writeUIntBE(length, at, 3)
  buffer[at + 3] = FRAME_TYPES[type]
  buffer[at + 4] = flags
  buffer.writeUInt32BE(streamId, at + 5)
  return at + FRAME_HEAD_BYTES
}

export function encodeFrame(
  type: keyof typeof FRAME_TYPES,
  flags: number,
  streamId: number,
  content: Uint8Array,
): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEAD_BYTES + content.length)
  frame.set(content, writeFrameHead(frame, 0, type, flags, streamId, content.length))
  return frame
}

export function uint32(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * numbers.length)
  for (const [at, number] of numbers.entries()) bytes.writeUInt32BE(number, 4 * at)
  return bytes
}

export interface Frame {
  /** One of `FRAME_TYPES`, or unknown. */
  readonly type: number
  readonly flags: number
  readonly streamId: number
  /** Valid only until the next bytes are parsed. */
  readonly content: Buffer
}

/** The first bytes of every connection (RFC 9113, section 3.4). */
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/** Splits what a client sends into frames. */
export class FrameParser {
  #rest: Buffer = Buffer.alloc(0)
  #isStarted = false

  /** @throws ProtocolError if a frame is too long, or the connection does not begin like HTTP/2. */
  parse(chunk: Buffer, onFrame: (frame: Frame) => void): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = this.#isStarted ? 0 : this.#skipPreface(bytes)
    while (this.#isStarted && bytes.length - at >= FRAME_HEAD_BYTES) {
      const length = bytes.readUIntBE(at, 3)
      if (length > FRAME_CONTENT_BYTES_MAX) throw new ProtocolError('FRAME_SIZE_ERROR')
      const begin = at + FRAME_HEAD_BYTES
      if (begin + length > bytes.length) break
      onFrame({
        type: bytes[at + 3] as number,
        flags: bytes[at + 4] as number,
        streamId: bytes.readUInt32BE(at + 5) & UINT31_MAX,
        content: bytes.subarray(begin, begin + length),
      })
      at = begin + length
    }
    // A copy, because a subarray would keep the whole chunk in memory.
    this.#rest = Buffer.from(bytes.subarray(at))
  }

  #skipPreface(bytes: Buffer): number {
    const length = Math.min(bytes.length, PREFACE.length)
    if (PREFACE.compare(bytes, 0, length, 0, length) !== 0)
      throw new ProtocolError('PROTOCOL_ERROR')
    this.#isStarted = length === PREFACE.length
    return this.#isStarted ? length : 0
  }
}

/** Throws if the content of the frame has another length. */
export function assertLength({ content }: Frame, length: number): void {
  if (content.length !== length) throw new ProtocolError('FRAME_SIZE_ERROR')
}

export function withoutPadding({ flags, content }: Frame): Buffer {
  if ((flags & FRAME_FLAGS.PADDED) === 0) return content
  const length = content[0]
  if (length === undefined || length >= content.length) throw new ProtocolError('PROTOCOL_ERROR')
  return content.subarray(1, content.length - length)
}
