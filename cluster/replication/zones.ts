import type { NodeId } from '../../crdt/node-id.ts'
import { ZONE_SEARCH_NODES } from '../resource-limits.ts'
import type { Placement } from '../ring/placement.ts'

/** The zones that nodes have named. The nodes of one zone may be lost together. */
export class Zones {
  readonly #zones = new Map<NodeId, string>()
  #hasSeveral = false

  set(id: NodeId, zone: string | undefined): void {
    if (this.#zones.get(id) === zone) return
    if (zone === undefined) this.#zones.delete(id)
    else this.#zones.set(id, zone)
    this.#hasSeveral = new Set(this.#zones.values()).size > 1
  }

  /** Whether these nodes are all in the same one of several zones. */
  areInOne(ids: Iterable<NodeId>): boolean {
    if (!this.#hasSeveral) return false
    const zones = new Set(Array.from(ids, (id) => this.#zones.get(id)))
    return zones.size === 1 && !zones.has(undefined)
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
    const owner = replicas.find((id) => !joining.includes(id))
    const zone = owner && this.#zones.get(owner)
    const isElsewhere = (id: NodeId) => this.#zones.get(id) !== zone
    const counts = (id: NodeId) => isElsewhere(id) && !joining.includes(id)
    if (zone === undefined || replicas.some(counts)) return replicas
    const next = placement.preferenceList(hashHi, ZONE_SEARCH_NODES, joining).slice(replicas.length)
    const elsewhere = next.filter(isElsewhere)
    const first = elsewhere.findIndex(counts)
    return [...replicas, ...(first < 0 ? elsewhere : elsewhere.slice(0, first + 1))]
  }
}
