import type { RefusedKey } from '../../../../cluster/message.ts'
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

  /** For the gossip of one tick. Undefined if there are none. */
  take(nowMs: number): readonly RefusedKey[] | undefined {
    if (this.#keys.size === 0) return undefined
    const keys: RefusedKey[] = []
    this.#keys.forEach(({ limitsId, recoveryMs }, id) => {
      const forMs = Math.min(VALID_MS_MAX, Math.ceil(recoveryMs - nowMs))
      if (forMs > 0) keys.push({ id, limitsId, forMs })
    })
    this.#keys.clear()
    return keys
  }
}
