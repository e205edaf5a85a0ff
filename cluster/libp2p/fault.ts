import type { NodeId } from '../../crdt/node-id.ts'

/**
 * A fault of the libp2p adapter. None of them is fatal: each is counted under its `type` and logged
 * at debug level. `reason` is the code or name of an error, such as `ECONNREFUSED`.
 */
export type Libp2pFault =
  /** An attempt to connect failed. `peer` is absent for a seed with an unknown id. */
  | {
      readonly type: 'dial-failed'
      readonly address: string
      readonly peer?: NodeId
      readonly reason: string
      readonly error: Error
    }
  /** The name servers have not answered for `LOOKUP_LATE_MS`. It is repeated while they do not. */
  | { readonly type: 'lookup-late'; readonly address: string }
  /** Multicast discovery cannot send queries or answer them. */
  | { readonly type: 'multicast-failed'; readonly reason: string; readonly error: Error }
  /** A configured seed is this node itself. It is not dialled again. */
  | { readonly type: 'self-dialled'; readonly address: string }
  /** This node cannot connect to an address that it advertises. See `RefusalCheck`. */
  | { readonly type: 'own-address-refused'; readonly address: string }
  /** The node at this address is another one, but has the identity of this node. */
  | { readonly type: 'duplicate-identity'; readonly address: string }
  /** An address of a peer is invalid and was ignored. */
  | {
      readonly type: 'bad-address'
      readonly address: string
      readonly peer: NodeId
      readonly error: Error
    }
  /**
   * A peer that is not on the allow list connected, was about to be dialled, or sent a relayed
   * frame.
   */
  | { readonly type: 'not-allowed'; readonly peer: NodeId }
  /** A peer that is blocked because of invalid frames connected or was about to be dialled. */
  | { readonly type: 'distrusted'; readonly peer: NodeId }
  /** The link to a peer that answers could not be opened, or has failed. */
  | {
      readonly type: 'link-failed'
      readonly peer: NodeId
      readonly reason: string
      readonly error: Error
    }
  /** The link to this peer is a stream of libp2p, which is slower than a direct link. */
  | { readonly type: 'no-direct-link'; readonly peer: NodeId }
  /**
   * A peer announced a frame above the limit. None of it was read, and the peer was disconnected.
   */
  | { readonly type: 'oversize-frame'; readonly peer: NodeId; readonly bytes: number }
  /**
   * A peer opened a stream that only this node may open, or a second one while the first is alive.
   */
  | { readonly type: 'unexpected-stream'; readonly peer: NodeId }
  /** A peer read so slowly that its send queue reached the limit. The link was closed. */
  | { readonly type: 'backlog-exceeded'; readonly peer: NodeId; readonly bytes: number }
  /** A broadcast of this node could not be signed or sent. */
  | { readonly type: 'publish-failed'; readonly reason: string; readonly error: Error }
  /** The redial loop failed: a bug of the adapter. */
  | { readonly type: 'internal'; readonly reason: string; readonly error: Error }

export type OnFault = (fault: Libp2pFault) => void

export function asError(value: unknown): Error {
  return value instanceof Error ? value : new Error(String(value))
}

/**
 * A short label for counting an error: the system's error code if there is one, otherwise the
 * error's name.
 */
export function errorCodeOf(error: Error): string {
  return 'code' in error && typeof error.code === 'string' ? error.code : error.name
}
