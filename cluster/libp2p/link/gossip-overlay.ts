import { compareNodeIds, type NodeId } from '../../../crdt/node-id.ts'
import { isFullMesh } from '../../membership/cluster-mode.ts'
import {
  OVERLAY_DIAL_INTERVAL_MS,
  OVERLAY_QUIET_MS,
  OVERLAY_REST_MS,
  SMALL_OVERLAY_QUIET_MS,
} from '../resource-limits.ts'

export interface GossipOverlayDependencies {
  readonly self: NodeId
  readonly fanout: number
  /** See `TransportListener.needsBroadcasts`. */
  isNeeded(): boolean
  isLate(): boolean
  linkedPeers(): NodeId[]
  /** The peers with a connection of libp2p. */
  connectedPeers(): ReadonlySet<NodeId>
  /** Makes one attempt to open such a connection. Never rejects. */
  connect(peer: NodeId): Promise<unknown>
}

/**
 * Keeps the connections of libp2p over which gossipsub broadcasts. Direct links have none. A node
 * opens one at a time, because each takes as much processor time as ten links. It opens none
 * while it needs no broadcasts. In a full mesh it waits while members come and go: there, a peer
 * without a connection gets broadcasts on its link.
 */
export class GossipOverlay {
  readonly #dependencies: GossipOverlayDependencies
  #timer: NodeJS.Timeout | undefined
  #isStopped = false
  #linkChangedMs = Number.NEGATIVE_INFINITY
  /** Differs between the nodes: the first connection of a process takes long, so not all open it at once. */
  readonly #quietMs = OVERLAY_QUIET_MS * (1 + 4 * Math.random())

  constructor(dependencies: GossipOverlayDependencies) {
    this.#dependencies = dependencies
  }

  /** A link has opened or closed. */
  onLinkChange(): void {
    this.#linkChangedMs = performance.now()
    this.onChange()
  }

  /** A connection may be missing. */
  onChange(): void {
    if (this.#isStopped) return
    // With jitter, two nodes rarely dial each other at the same time.
    const averageMs = this.#dependencies.isNeeded() ? OVERLAY_DIAL_INTERVAL_MS : OVERLAY_REST_MS
    const delayMs = averageMs * (0.5 + Math.random())
    this.#timer ??= setTimeout(() => void this.#connectNext(), delayMs).unref()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  #mayConnect(): boolean {
    const { isNeeded, isLate, linkedPeers } = this.#dependencies
    const quietMs = performance.now() - this.#linkChangedMs
    const isCalm = quietMs >= SMALL_OVERLAY_QUIET_MS && !isLate()
    return isNeeded() && (isCalm || quietMs >= this.#quietMs || !isFullMesh(linkedPeers().length))
  }

  async #connectNext(): Promise<void> {
    const { self, fanout, linkedPeers, connectedPeers, connect } = this.#dependencies
    const missing = missingConnections(self, linkedPeers(), connectedPeers(), fanout)
    const peer = missing[Math.floor(Math.random() * missing.length)]
    if (peer !== undefined && this.#mayConnect()) await connect(peer)
    this.#timer = undefined
    if (peer !== undefined) this.onChange()
  }
}

/**
 * The peers of which this node should connect one next. In a full mesh, each pair has a
 * connection. Otherwise each node has at least `fanout`, and one to the peer with the next id.
 * These form a circle, so the sides of a split find together again.
 */
export function missingConnections(
  self: NodeId,
  linked: readonly NodeId[],
  connected: ReadonlySet<NodeId>,
  fanout: number,
): NodeId[] {
  const sorted = linked.toSorted(compareNodeIds)
  const unconnected = sorted.filter((peer) => !connected.has(peer))
  if (isFullMesh(linked.length)) return unconnected
  const next = sorted.find((peer) => compareNodeIds(peer, self) > 0) ?? sorted[0]
  if (next !== undefined && !connected.has(next)) return [next]
  return linked.length - unconnected.length < fanout ? unconnected : []
}
