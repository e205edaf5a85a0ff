import { HAND_OVER_MS_MAX } from '../../../../cluster/timing.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { OvershootPeer } from './overshoot-peer.ts'

/** What a node needs from an owner to admit its keys at once. */
export type Permission = Pick<
  OvershootPeer,
  'listings' | 'listEpoch' | 'heardMs' | 'hasSeat' | 'isSenior'
>

interface FormerList extends Permission {
  /** The first epoch without the owner. */
  readonly leftEpoch: number
  readonly leftMs: number
}

/** With more acknowledged keys, all lists end. */
const ACKNOWLEDGED_KEYS_MAX = 65_536

/**
 * The last lists of owners that have left in order. The next owner of a key can list it only after all
 * hand-overs. Without these lists, a scale-in would turn most checks into forwards, just when nodes are busiest.
 *
 * An acknowledgement of the next owner does not show that a key is far from its limits. After the first
 * one, a node stops using the former list for that key. So it admits at most one cap in this way.
 */
export class FormerLists {
  readonly #lists = new Map<NodeId, FormerList>()
  /** By `keyId`: the epoch of the last acknowledgement. */
  readonly #acknowledged = new Map<number, number>()

  add(owner: NodeId, permission: Permission, leftEpoch: number, leftMs: number): void {
    const { listEpoch, heardMs, hasSeat, isSenior } = permission
    // The owner still sends changes, by which it drops the keys that it has lost.
    const listings = new Map(permission.listings)
    this.#lists.set(owner, { listings, listEpoch, heardMs, hasSeat, isSenior, leftEpoch, leftMs })
  }

  /** Undefined unless the key may still be admitted by the list of this owner. */
  permission(owner: NodeId, id: number): Permission | undefined {
    const list = this.#lists.get(owner)
    if (list === undefined || list.listings.has(id)) return undefined
    return (this.#acknowledged.get(id) ?? 0) < list.leftEpoch ? list : undefined
  }

  onAcknowledged(id: number, epoch: number): void {
    if (this.#lists.size === 0) return
    if (this.#acknowledged.set(id, epoch).size > ACKNOWLEDGED_KEYS_MAX) this.#lists.clear()
  }

  tick(nowMs: number): void {
    for (const [owner, { leftMs }] of this.#lists)
      if (nowMs - leftMs >= HAND_OVER_MS_MAX) this.#lists.delete(owner)
    if (this.#lists.size === 0 && this.#acknowledged.size > 0) this.#acknowledged.clear()
  }
}
