import type { NodeId } from '../../../crdt/node-id.ts'
import { formatPeerAddress, isLoopback, type PeerAddress } from '../discovery/peer-address.ts'
import type { OnFault } from '../fault.ts'
import { PeerBlocklist } from './peer-blocklist.ts'
import { assertPreSharedKey } from './pre-shared-key.ts'

/** Determines which peers may connect and be heard. Each peer that it turns away is a fault. */
export class ConnectionGater {
  readonly blocklist = new PeerBlocklist()
  readonly #allowed: ReadonlySet<NodeId> | undefined
  readonly #onFault: OnFault

  /** Without `allow`, all peers are allowed. */
  constructor(self: NodeId, allow: readonly NodeId[] | undefined, onFault: OnFault) {
    this.#allowed = allow && new Set([self, ...allow])
    this.#onFault = onFault
  }

  isAllowed(peer: NodeId): boolean {
    if (this.#allowed === undefined || this.#allowed.has(peer)) return true
    this.#onFault({ type: 'not-allowed', peer })
    return false
  }

  /** Whether a peer is allowed, and not blocked because of invalid frames. */
  mayConnect(peer: NodeId): boolean {
    if (!this.isAllowed(peer)) return false
    if (!this.blocklist.isBlocked(peer, performance.now())) return true
    this.#onFault({ type: 'distrusted', peer })
    return false
  }
}

/** Throws if any host could join: outside of loopback, a pre-shared key is required. */
export function assertSecretConfigured(
  listen: readonly PeerAddress[],
  preSharedKey: Uint8Array | undefined,
): void {
  if (preSharedKey !== undefined) {
    assertPreSharedKey(preSharedKey, 'preSharedKey')
    return
  }
  const publicAddress = listen.find((address) => !isLoopback(address))
  if (publicAddress !== undefined) {
    throw new Error(
      `listening on ${formatPeerAddress(publicAddress)} without a pre-shared key would let anybody join; give all nodes one, or listen on loopback`,
    )
  }
}

/**
 * Explains why the node cannot listen. libp2p reports the reason only in stack traces, with advice
 * about its own options.
 */
export function listenError(thrown: unknown, listen: readonly PeerAddress[]): unknown {
  const reasons = String(thrown).match(/listen E[A-Z]+.*/g)
  if (reasons === null) return thrown
  const addresses = listen.map(formatPeerAddress).join(', ')
  const message = `peers cannot be listened for at ${addresses}: ${reasons.join('; ')}: choose another address`
  return Object.assign(new Error(message), { code: /E[A-Z]+/.exec(reasons[0])?.[0] })
}
