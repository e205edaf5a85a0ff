import { setTimeout as delay } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { FRAME_BYTES_MAX } from '../../wire/resource-limits.ts'
import { SEND_QUEUE_BYTES_MAX } from '../resource-limits.ts'
import { encodeFrame, FrameDecoder, type FrameKind, KEEPALIVE } from './frame-codec.ts'
import { Keepalive } from './keepalive.ts'
import { type OnFrame, type PeerChannel, SendQueueFullError } from './peer-channel.ts'

/**
 * The long-lived libp2p stream between two peers, as ordered complete frames.
 *
 * The muxer pulls data when it can send, and gets everything queued since the last pull as one
 * write. The cost of a frame is the encrypted socket write, so frames of the same event loop turn
 * share one. A single frame leaves in the same turn and does not wait for others.
 */
export class PeerStream implements PeerChannel {
  readonly keepalive = new Keepalive(
    () => this.#write(KEEPALIVE),
    (error) => this.abort(error),
    'always',
  )
  readonly #stream: Stream
  #queue: Uint8Array[] = []
  #queuedBytes = 0
  #isOpen = true
  /** No further frames are queued, but queued ones are still sent. */
  #isClosing = false
  #wakeWriter: (() => void) | undefined
  #failure: Error | undefined
  #pauseMs = 0
  #ended: Promise<Error | undefined> = Promise.resolve(undefined)

  constructor(stream: Stream) {
    this.#stream = stream
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  send(frame: Uint8Array, kind?: FrameKind): boolean {
    return this.#write(encodeFrame(frame, kind))
  }

  #write(encoded: Uint8Array): boolean {
    if (!this.#isOpen || this.#isClosing) return false
    const queuedBytes = this.#queuedBytes + encoded.byteLength
    if (queuedBytes > SEND_QUEUE_BYTES_MAX) {
      this.abort(new SendQueueFullError(queuedBytes))
      return false
    }
    this.#queue.push(encoded)
    this.#queuedBytes = queuedBytes
    this.keepalive.onSent()
    this.#wakeWriter?.()
    return true
  }

  run(onFrame: OnFrame): Promise<Error | undefined> {
    this.#stream.sink(this.#batches()).catch((error) => this.#terminate(error))
    this.#ended = this.#read(onFrame)
    return this.#ended
  }

  async close(): Promise<void> {
    this.#isClosing = true
    this.#wakeWriter?.()
    await this.#ended
  }

  abort(error: Error | undefined): void {
    this.#terminate(error)
  }

  pause(ms: number): void {
    this.#pauseMs = ms
  }

  #terminate(failure: unknown): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#failure = failure instanceof Error ? failure : undefined
    this.#queue = []
    this.#wakeWriter?.()
    this.#stream.abort(this.#failure ?? new Error('the stream has ended'))
  }

  async #read(onFrame: OnFrame): Promise<Error | undefined> {
    const decoder = new FrameDecoder(FRAME_BYTES_MAX)
    try {
      for await (const chunk of this.#stream.source) {
        this.keepalive.onReceived()
        decoder.push(chunk.subarray())
        for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) {
          if (!this.#isOpen) return this.#failure
          onFrame(frame, decoder.kind)
          if (this.#pauseMs > 0) await this.#waitForPause()
        }
      }
      this.#terminate(undefined)
    } catch (error) {
      this.#terminate(error)
    }
    return this.#failure
  }

  async #waitForPause(): Promise<void> {
    const ms = this.#pauseMs
    this.#pauseMs = 0
    await delay(ms, undefined, { ref: false })
  }

  async *#batches(): AsyncGenerator<Uint8Array> {
    while (this.#isOpen) {
      const batch = this.#takeBatch()
      if (batch !== undefined) {
        yield batch
      } else if (this.#isClosing) {
        return
      } else {
        await new Promise<void>((resolve) => {
          this.#wakeWriter = resolve
        })
        this.#wakeWriter = undefined
      }
    }
  }

  #takeBatch(): Uint8Array | undefined {
    const frames = this.#queue
    this.#queue = []
    this.#queuedBytes = 0
    return frames.length > 1 ? Buffer.concat(frames) : frames[0]
  }
}
