/**
 * Frames on a byte stream: a 4-byte big-endian length, followed by that many bytes.
 *
 * The length is checked before any byte of the frame is stored. A frame that arrives in pieces is
 * copied once, into a buffer of the exact size. A peer can therefore occupy at most one frame of
 * memory, however it splits its data.
 */

const FRAME_HEADER_BYTES = 4
const NO_BYTES = new Uint8Array(0)

/**
 * A length that no frame can have. It has no content and is not reported; it only shows that the
 * sender is alive.
 */
const KEEPALIVE_LENGTH = 0x8000_0000
export const KEEPALIVE = Uint8Array.of(0x80, 0, 0, 0)

/** A frame contains a message of Weir's protocol, or one of gossipsub: see `GossipOnLinks`. */
export type FrameKind = 'message' | 'gossip'
/** Added to the length of a frame of the kind `gossip`. */
const GOSSIP_FLAG = 0x4000_0000

export class OversizeFrameError extends Error {
  override readonly name = 'OversizeFrameError'
  readonly bytes: number

  constructor(bytes: number, bytesMax: number) {
    super(`a frame of ${bytes} bytes was announced, the limit is ${bytesMax}`)
    this.bytes = bytes
  }
}

/** Returns a copy of the frame with its header. The caller may reuse its buffer immediately. */
export function encodeFrame(frame: Uint8Array, kind?: FrameKind): Uint8Array {
  // Small buffers come from a pool. A new array with memory of its own takes several times as long.
  const encoded = Buffer.allocUnsafe(FRAME_HEADER_BYTES + frame.byteLength)
  encoded.writeUInt32BE(frame.byteLength + (kind === 'gossip' ? GOSSIP_FLAG : 0))
  encoded.set(frame, FRAME_HEADER_BYTES)
  return encoded
}

/** `slice` of a `Buffer` would not copy. */
function plainBytes(bytes: Uint8Array, start: number, length: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, length)
}

export class FrameDecoder {
  /** The kind of the frame that `next` has given last. */
  kind: FrameKind = 'message'
  readonly #bytesMax: number
  #chunk: Uint8Array = NO_BYTES
  #at = 0
  #header = 0
  /** A frame that is not complete yet. */
  #frame: Uint8Array | undefined
  /** Received bytes of the header, or of the frame once its header is complete. */
  #receivedBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Call it only after `next` has used up the last chunk. */
  push(chunk: Uint8Array): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /**
   * The next frame that the chunk completes. It may share its memory. Throws
   * `OversizeFrameError`; the stream cannot be used afterwards.
   */
  next(): Uint8Array | undefined {
    const chunk = this.#chunk
    while (this.#at < chunk.length) {
      if (this.#frame !== undefined) return this.#fill(this.#frame)
      this.#header = (this.#header << 8) | (chunk[this.#at++] as number)
      if (++this.#receivedBytes < FRAME_HEADER_BYTES) continue
      this.#receivedBytes = 0
      if (this.#header >>> 0 === KEEPALIVE_LENGTH) continue
      const bytes = this.#lengthOf(this.#header >>> 0)
      if (bytes > chunk.length - this.#at) {
        this.#frame = plainBytes(Buffer.allocUnsafe(bytes), 0, bytes)
        continue
      }
      this.#at += bytes
      return plainBytes(chunk, this.#at - bytes, bytes)
    }
    this.push(NO_BYTES)
    return undefined
  }

  /** Returns the frame if the chunk completes it. */
  #fill(frame: Uint8Array): Uint8Array | undefined {
    const bytes = Math.min(this.#chunk.length - this.#at, frame.length - this.#receivedBytes)
    frame.set(plainBytes(this.#chunk, this.#at, bytes), this.#receivedBytes)
    this.#at += bytes
    this.#receivedBytes += bytes
    if (this.#receivedBytes < frame.length) return undefined
    this.#frame = undefined
    this.#receivedBytes = 0
    return frame
  }

  #lengthOf(header: number): number {
    const isGossip = header >= GOSSIP_FLAG && header <= GOSSIP_FLAG + this.#bytesMax
    this.kind = isGossip ? 'gossip' : 'message'
    if (isGossip) return header - GOSSIP_FLAG
    if (header > this.#bytesMax) throw new OversizeFrameError(header, this.#bytesMax)
    return header
  }
}
