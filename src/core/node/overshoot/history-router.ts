import type { OvershootSyncMessage } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { OvershootOwner } from './overshoot-owner.ts'
import type { OvershootPeers } from './overshoot-peer.ts'

/** Brings the history of each bucket to the next owner of its key. */
export class HistoryRouter {
  /** Whether this node may have histories of keys that it does not own. */
  mayHaveLostKeys = false
  readonly #replica: Replica
  readonly #owner: OvershootOwner
  readonly #peers: OvershootPeers

  constructor(replica: Replica, owner: OvershootOwner, peers: OvershootPeers) {
    this.#replica = replica
    this.#owner = owner
    this.#peers = peers
  }

  /** `sentMs` is by this node's clock. */
  receive(from: NodeId, message: OvershootSyncMessage, sentMs: number, nowMs: number): void {
    for (const history of message.histories ?? []) {
      this.#owner.importHistory(history, sentMs - (message.sentMs - history.atMs), nowMs)
      // The sender may not know yet that this node has left, or that another one has joined.
      const owner = this.#nextOwner(history.hashHi)
      this.mayHaveLostKeys ||= owner !== undefined && owner !== from
    }
  }

  route(nowMs: number): void {
    if (!this.mayHaveLostKeys) return
    this.mayHaveLostKeys = false
    const nextOwner = (hashHi: number) => this.#nextOwner(hashHi)
    for (const { to, history } of this.#owner.takeHistories(nextOwner, nowMs)) {
      this.#peers.linkedPeer(to)?.addHistory(history)
      this.#peers.hurry(to)
    }
  }

  /** Undefined for this node. A peer says that it has left shortly before the ring shows it. */
  #nextOwner(hashHi: number): NodeId | undefined {
    const { placement, self } = this.#replica.membership
    let owner = placement.owner(hashHi)
    for (let rank = 1; owner !== undefined && this.#peers.peer(owner)?.hasLeft; rank++)
      owner = placement.preferenceList(hashHi, rank + 1)[rank]
    return owner === self.id ? undefined : owner
  }
}
