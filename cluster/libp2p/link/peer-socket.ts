import type { Duplex } from 'node:stream'
import { FRAME_BYTES_MAX } from '../../wire/resource-limits.ts'
import { SEND_QUEUE_BYTES_MAX } from '../resource-limits.ts'
import { encodeFrame, FrameDecoder, type FrameKind, KEEPALIVE } from './frame-codec.ts'
import { Keepalive } from './keepalive.ts'
import { type OnFrame, type PeerChannel, SendQueueFullError } from './peer-channel.ts'
import { Witness } from './witness.ts'

const RESOLVED = Promise.resolve()

/** A direct socket between two peers that carries only their frames; see `DirectLinks`. */
export class PeerSocket implements PeerChannel {
  readonly keepalive = new Keepalive(
    () => this.#write(KEEPALIVE),
    (error) => this.abort(error),
    'on-demand',
  )
  /** What the `Witness` says, when `run` has ended. */
  isClosedByPeer: boolean | undefined
  readonly #socket: Duplex
  readonly #witness: Witness
  readonly #closed: Promise<void>
  readonly #decoder = new FrameDecoder(FRAME_BYTES_MAX)
  #onFrame: OnFrame = () => undefined
  #failure: Error | undefined
  #isOpen = true
  #isCorked = false
  #pauseTimer: NodeJS.Timeout | undefined

  constructor(socket: Duplex, witness = new Witness()) {
    this.#witness = witness
    this.#socket = socket
    this.#closed = new Promise((resolve) => {
      socket.once('close', () => {
        clearTimeout(this.#pauseTimer)
        this.#isOpen = false
        resolve()
      })
    })
    socket.on('error', (error) => this.#destroy(error))
  }

  get queuedBytes(): number {
    return this.#socket.writableLength
  }

  send(frame: Uint8Array, kind?: FrameKind, isAlone?: boolean): boolean {
    return this.#write(encodeFrame(frame, kind), isAlone)
  }

  #write(encoded: Uint8Array, isAlone = false): boolean {
    if (!this.#isOpen || this.#socket.writableEnded) return false
    const queuedBytes = this.#socket.writableLength + encoded.byteLength
    if (queuedBytes > SEND_QUEUE_BYTES_MAX) {
      this.abort(new SendQueueFullError(queuedBytes))
      return false
    }
    if (!isAlone) this.#corkWrites()
    this.#socket.write(encoded)
    this.keepalive.onSent()
    return true
  }

  async run(onFrame: OnFrame): Promise<Error | undefined> {
    this.#onFrame = onFrame
    this.#socket.on('data', (chunk) => {
      this.keepalive.onReceived()
      this.#decoder.push(chunk)
      this.#deliverFrames()
      // The stream would otherwise queue a tick for this call after each chunk.
      this.#socket.read(0)
    })
    await this.#closed
    this.isClosedByPeer = await this.#witness.isClosedByPeer()
    this.#witness.close(true)
    return this.#failure
  }

  async close(): Promise<void> {
    this.#witness.close(false)
    this.#socket.end()
    await this.#closed
  }

  abort(error: Error | undefined): void {
    this.#witness.close(error !== undefined)
    this.#destroy(error)
  }

  #destroy(error: Error | undefined): void {
    this.#isOpen = false
    this.#failure ??= error
    this.#socket.destroy()
  }

  pause(ms: number): void {
    this.#socket.pause()
    clearTimeout(this.#pauseTimer)
    this.#pauseTimer = setTimeout(() => {
      this.#pauseTimer = undefined
      this.#deliverFrames()
      if (this.#pauseTimer === undefined) this.#socket.resume()
    }, ms).unref()
  }

  /** Delivers frames until reading is paused or none is left. */
  #deliverFrames(): void {
    try {
      while (this.#isOpen && this.#pauseTimer === undefined) {
        const frame = this.#decoder.next()
        if (frame === undefined) return
        this.keepalive.onFrame()
        this.#onFrame(frame, this.#decoder.kind)
      }
    } catch (error) {
      this.abort(error as Error)
    }
  }

  /**
   * Combines all frames of one event loop turn into one write, because the cost is per write. That includes
   * frames that follow after promises: gossipsub signs a round in this way, which then leaves with its heartbeat.
   */
  #corkWrites(): void {
    if (this.#isCorked) return
    this.#isCorked = true
    this.#socket.cork()
    void RESOLVED.then(this.#uncorkAfterPromises)
  }

  /** Node runs such a callback only when no promise has work left. */
  readonly #uncorkAfterPromises = () => process.nextTick(this.#uncork)

  readonly #uncork = () => {
    this.#isCorked = false
    this.#socket.uncork()
  }
}
