import type { Message } from '../../../../cluster/message.ts'
import type { OutboundMessage } from '../../../../cluster/outbox.ts'
import { FRAME_REFUSED_KEYS_MAX } from '../../../../cluster/wire/resource-limits.ts'

/** Gossip does not report a reset of the key. A flood is refused again, which renews the report. */
const VALID_MS_MAX = 30_000

/**
 * The keys that this node has refused since its last gossip. A client with a list of nodes asks the owner
 * directly, so the next owner would not see these refusals otherwise.
 */
export class RefusalGossip {
  /** By `keyId`. */
  readonly #keys = new Map<number, { readonly limitsId: number; readonly recoveryMs: number }>()

  add(id: number, limitsId: number, recoveryMs: number): void {
    if (this.#keys.size < FRAME_REFUSED_KEYS_MAX) this.#keys.set(id, { limitsId, recoveryMs })
  }

  remove(id: number): void {
    this.#keys.delete(id)
  }

  /** Adds the keys to the gossip among these messages. */
  addTo(messages: readonly OutboundMessage[], nowMs: number): readonly OutboundMessage[] {
    if (this.#keys.size === 0 || !messages.some(({ message }) => message.type === 'gossip'))
      return messages
    const refusedKeys = [...this.#keys].flatMap(([id, { limitsId, recoveryMs }]) =>
      recoveryMs > nowMs
        ? { id, limitsId, forMs: Math.min(VALID_MS_MAX, Math.ceil(recoveryMs - nowMs)) }
        : [],
    )
    this.#keys.clear()
    // A message to several peers stays one object, so that it is encoded once.
    const extended = new Map<Message, Message>()
    return messages.map((outbound) => {
      if (outbound.message.type !== 'gossip') return outbound
      const message = extended.get(outbound.message) ?? { ...outbound.message, refusedKeys }
      extended.set(outbound.message, message)
      return { ...outbound, message }
    })
  }
}
