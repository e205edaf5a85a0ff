import type { NodeId } from '../../../crdt/node-id.ts'
import { memoryAddress } from '../../../sim/engine/network/network.ts'
import type { Simulation } from '../../../sim/engine/simulation.ts'

/** As `DISCOVERY_INTERVAL_MS` and `RECHECK_MS` of the transport. */
const [LOOKUP_MS, RECHECK_MS] = [10_000, 1_000]

/** What the name of the seeds answers. A stale answer has the pods of 25 s before. */
export const DNS_MODES = ['right', 'failing', 'stale', 'truncated'] as const

/** The network and the DNS name of simulated pods. */
export class Platform {
  dns: (typeof DNS_MODES)[number] = 'right'
  /** Pods that have ended, and whose addresses are still in the name. */
  readonly lingering = new Set<NodeId>()
  /** The pods behind the split. */
  readonly cutOff = new Set<NodeId>()
  startsCutOff = false
  readonly #world: Simulation
  readonly #vanished = new Set<NodeId>()
  /** The last answers, one for each second. */
  readonly #answers: (readonly NodeId[])[] = []

  constructor(world: Simulation) {
    this.#world = world
    this.#record()
    for (const id of world.nodeIds) this.#lookUp(id)
    world.addObserver({ onNodeStart: (id) => this.#onStart(id) })
  }

  /** The pod ends, and its address answers no more. A lost machine does not even close its links. */
  vanish(id: NodeId, closesLinks: boolean): void {
    const world = this.#world
    this.#vanished.add(id)
    this.lingering.add(id)
    for (const other of world.nodeIds) world.network.cutOneWay(other, id)
    if (!closesLinks) world.network.isolate(id)
    world.kill(id)
  }

  split(pods: readonly NodeId[]): void {
    for (const id of pods) this.cutOff.add(id)
    for (const id of pods) this.#cut(id)
  }

  heal(): void {
    const { network, nodeIds } = this.#world
    const others = nodeIds.filter((id) => !this.#vanished.has(id))
    for (const id of this.cutOff) for (const other of others) network.heal(id, other)
    this.cutOff.clear()
    this.startsCutOff = false
  }

  #onStart(id: NodeId): void {
    if (this.startsCutOff) this.cutOff.add(id)
    this.#cut(id)
    this.#world.scheduleAt(this.#world.nowMs + RECHECK_MS, () => this.#lookUp(id))
  }

  #cut(id: NodeId): void {
    for (const other of this.#world.nodeIds) {
      if (this.#vanished.has(other) || this.cutOff.has(other) !== this.cutOff.has(id))
        this.#world.network.cut(id, other)
    }
  }

  #record(): void {
    if (this.#answers.push([...this.#world.liveNodes, ...this.lingering]) > 25)
      this.#answers.shift()
    this.#world.scheduleAt(this.#world.nowMs + 1_000, () => this.#record())
  }

  #answer(id: NodeId): readonly NodeId[] {
    if (this.dns === 'failing') return []
    const all = this.#answers.at(this.dns === 'stale' ? 0 : -1) ?? []
    if (this.dns !== 'truncated') return all
    const random = this.#world.randomStream(`answer for ${id} at ${this.#world.nowMs}`)
    return all.filter(() => random.nextInt(3) > 0)
  }

  #lookUp(id: NodeId): void {
    const world = this.#world
    const { isAlive, node, nowMs } = world.host(id)
    if (!isAlive) return
    const { membership, evidenceSources } = node.replica
    const answer = this.#answer(id)
    const nodes = answer.filter((other) => membership.record(other) !== undefined)
    const unknown = answer.filter((other) => !nodes.includes(other))
    for (const other of unknown) world.network.host(id)?.addPeer(other, [memoryAddress(other)])
    const listing = { name: 'pods', nodes, silentAddresses: unknown.length }
    const isUrgent = answer.length > 0 && evidenceSources.onListing(listing, nowMs)
    world.scheduleAt(world.nowMs + (isUrgent ? RECHECK_MS : LOOKUP_MS), () => this.#lookUp(id))
  }
}
