import { SEND_QUEUE_BYTES_MAX } from '../resource-limits.ts'
import type { FrameKind } from './frame-codec.ts'
import type { Keepalive } from './keepalive.ts'

export type OnFrame = (frame: Uint8Array, kind: FrameKind) => void

/** Carries the frames between two peers: complete and in order, until it ends. */
export interface PeerChannel {
  /** Bytes of frames that the operating system has not accepted yet. */
  readonly queuedBytes: number
  readonly keepalive: Keepalive
  /** Queues a copy of the frame. Returns false if the channel is closed; then nothing is sent. */
  send(frame: Uint8Array, kind?: FrameKind, isAlone?: boolean): boolean
  /**
   * Transfers frames until the peer ends the channel or `abort` is called. Resolves to the error if
   * one was the reason. `onFrame` is never called after that, nor after `abort`.
   */
  run(onFrame: OnFrame): Promise<Error | undefined>
  /**
   * Sends the queued frames, signals the end, and waits for the peer to end the channel as well.
   * The peer has then read everything.
   */
  close(): Promise<void>
  /**
   * Ends the channel immediately. `error` is the reason if this is a failure. Queued frames are
   * lost.
   */
  abort(error: Error | undefined): void
  /**
   * Stops reading for this time. The peer's data fills the local buffers first and then waits at
   * the peer.
   */
  pause(ms: number): void
}

export class SendQueueFullError extends Error {
  override readonly name = 'BacklogExceededError'
  readonly bytes: number

  constructor(bytes: number) {
    super(`${bytes} bytes wait for a peer that does not read, the limit is ${SEND_QUEUE_BYTES_MAX}`)
    this.bytes = bytes
  }
}
