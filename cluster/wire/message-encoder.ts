import type { NodeId } from '../../crdt/node-id.ts'
import type { Message } from '../message.ts'
import { encodeMessage } from './message-codec.ts'

/** A message for all peers is sent to one after the other, and no transport modifies a frame. So it is encoded once. */
export class MessageEncoder {
  readonly #sender: NodeId
  #last: { message: Message; version: number; frame: Uint8Array } | undefined

  constructor(sender: NodeId) {
    this.#sender = sender
  }

  /** @throws RangeError like `encodeMessage`. */
  encode(message: Message, version: number): Uint8Array {
    if (this.#last?.message !== message || this.#last.version !== version)
      this.#last = { message, version, frame: encodeMessage(message, this.#sender, version) }
    return this.#last.frame
  }
}
