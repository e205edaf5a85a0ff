import type { NodeId } from '../../../crdt/node-id.ts'
import { MEMBERS_MAX } from '../../wire/resource-limits.ts'
import { assertPreSharedKey } from './pre-shared-key.ts'

/** Above this, the oldest entry is dropped. That peer then counts as one without a key. */
const PEERS_MAX = 4 * MEMBERS_MAX

/**
 * The pre-shared keys with which peers may connect, and the last key that each peer has shown. This
 * node dials with the first key. Without any key, all nodes are on one host.
 */
export class AcceptedKeys {
  #keys: readonly Uint8Array[] = []
  readonly #keyOfPeer = new Map<NodeId, Uint8Array>()

  /** Each key is the content of a key file. */
  constructor(keys: readonly Uint8Array[] = []) {
    this.replace(keys)
  }

  get all(): readonly Uint8Array[] {
    return this.#keys
  }

  /** @throws Error if a key has another format. Then nothing changes. */
  replace(keys: readonly Uint8Array[]): void {
    for (const key of keys) assertPreSharedKey(key, 'preSharedKey')
    this.#keys = keys
  }

  /**
   * Records that a peer has shown a key. Returns false if the key is not accepted: it may have been
   * removed during the handshake.
   */
  admit(peer: NodeId, key: Uint8Array | undefined): boolean {
    if (this.#keys.length === 0) return true
    if (key === undefined || !this.#includes(key)) return false
    this.#keyOfPeer.delete(peer)
    const [oldest] = this.#keyOfPeer.keys()
    if (oldest !== undefined && this.#keyOfPeer.size >= PEERS_MAX) this.#keyOfPeer.delete(oldest)
    this.#keyOfPeer.set(peer, key)
    return true
  }

  /** Whether the key that the peer has shown is still accepted. */
  isAdmitted(peer: NodeId): boolean {
    const key = this.#keyOfPeer.get(peer)
    return this.#keys.length === 0 || (key !== undefined && this.#includes(key))
  }

  forget(peer: NodeId): void {
    this.#keyOfPeer.delete(peer)
  }

  #includes(key: Uint8Array): boolean {
    return this.#keys.some((accepted) => Buffer.compare(accepted, key) === 0)
  }
}
