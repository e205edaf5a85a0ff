import type { NodeId } from '../../crdt/node-id.ts'
import type { Placement } from '../ring/placement.ts'

/**
 * A replica in another zone is among this many first nodes of a key's preference list. More: the only
 * node of a zone holds more keys.
 */
const ZONE_SEARCH_NODES = 16

/** The zones that nodes have named. The nodes of one zone may be lost together. */
export class Zones {
  readonly #zones = new Map<NodeId, string>()
  #hasSeveral = false
  /** How often a zone has changed. */
  changes = 0

  set(id: NodeId, zone: string | undefined): void {
    if (this.#zones.get(id) === zone) return
    this.changes += 1
    if (zone === undefined) this.#zones.delete(id)
    else this.#zones.set(id, zone)
    this.#hasSeveral = new Set(this.#zones.values()).size > 1
  }

  /** Whether these nodes are all in the same one of several zones. */
  areInOne(ids: Iterable<NodeId>): boolean {
    return this.#hasSeveral && this.#onlyZoneOf(ids) !== undefined
  }

  /** Whether the first node stays if the second is lost with its zone. */
  outlasts(id: NodeId, lost: NodeId): boolean {
    const zone = this.#hasSeveral ? this.#zones.get(lost) : undefined
    return zone === undefined ? id !== lost : this.#zones.get(id) !== zone
  }

  forget(id: NodeId): void {
    this.set(id, undefined)
  }

  /**
   * If all replicas of a key are in one zone, adds the next node of the ring that is not. That node
   * owns the key when the zone is lost. As in `Placement.preferenceList`, `joining` nodes are listed
   * but do not count.
   */
  spread(
    replicas: readonly NodeId[],
    placement: Placement,
    hashHi: number,
    joining: readonly NodeId[],
  ): readonly NodeId[] {
    if (!this.#hasSeveral) return replicas
    if (replicas.length === placement.members.length) return replicas
    const zone = this.#onlyZoneOf(replicas, joining)
    if (zone === undefined) return replicas
    const isElsewhere = (id: NodeId) => this.#zones.get(id) !== zone
    const counts = (id: NodeId) => isElsewhere(id) && !joining.includes(id)
    // The next few nodes are usually enough.
    for (let count = replicas.length + 2; ; count *= 2) {
      const list = placement.preferenceList(hashHi, Math.min(count, ZONE_SEARCH_NODES), joining)
      const elsewhere = list.slice(replicas.length).filter(isElsewhere)
      const first = elsewhere.findIndex(counts)
      if (first >= 0) return replicas.concat(elsewhere.slice(0, first + 1))
      if (count >= ZONE_SEARCH_NODES) return replicas.concat(elsewhere)
    }
  }

  /** Undefined if the nodes are in several zones, or one of them has none. */
  #onlyZoneOf(ids: Iterable<NodeId>, ignored?: readonly NodeId[]): string | undefined {
    let only: string | undefined
    for (const id of ids) {
      if (ignored?.includes(id)) continue
      const zone = this.#zones.get(id)
      only ??= zone
      if (zone === undefined || zone !== only) return undefined
    }
    return only
  }
}
