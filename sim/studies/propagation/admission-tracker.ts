import type { NodeId } from '../../../crdt/node-id.ts'
import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { inspectKey } from '../../../src/core/limiter/inspect-key.ts'
import type { KeyHash } from '../../../src/core/limiter/key-hash.ts'
import type { Limit } from '../../../src/core/limiter/limit.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import type { Admission, Booking } from '../../engine/admission-ledger.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { Simulation } from '../../engine/simulation.ts'

/** The way of one admission to the last node that holds its key. */
export interface Delivery {
  /** `expired`: the limits have stopped counting it on its way. `missing`: it is still on its way. */
  readonly outcome: 'sent' | 'repaired' | 'expired' | 'missing'
  readonly totalMs: number
  /** The part until the owner has the report of a check that was admitted at once. */
  readonly reportMs: number
  /** The part that the last gossip frame has spent in the network. */
  readonly networkMs: number
}

interface Tracked {
  readonly admission: Admission
  readonly hash: KeyHash
  /** Absent until the owner has the report. */
  count?: {
    readonly atMs: number
    readonly writer: NodeId
    readonly slice: number
    readonly tokens: number
  }
  uninformed: number
  informedMs?: number
  networkMs: number
  isRepaired: boolean
}

const POLL_MS = 100

/**
 * Follows the admissions of a healthy cluster with one rule, from now until `finish`. The times are exact,
 * because a node is read whenever it reports new counts.
 */
export class AdmissionTracker {
  readonly #world: Simulation
  readonly #rule: string
  /** The limit that keeps its counts longest, and its position in the rule. */
  readonly #limit: Limit
  readonly #limitIndex: number
  readonly #tracked: Tracked[] = []
  /** By key. */
  readonly #unreported = new Map<string, Set<Tracked>>()
  /** By the holder that lacks them, and by their writer. */
  readonly #awaited = new Map<NodeId, Map<NodeId, Set<Tracked>>>()
  readonly #oneIn: number
  #admissions = 0
  #isOpen = true

  /** It follows one in `oneIn` admissions. */
  constructor(world: Simulation, rule: string, oneIn = 1) {
    this.#oneIn = oneIn
    this.#world = world
    this.#rule = rule
    const { limits } = this.#stateAt(world.liveNodes[0] as NodeId).store
    this.#limit = limits.reduce((a, b) => (retentionMs(b) > retentionMs(a) ? b : a))
    this.#limitIndex = limits.indexOf(this.#limit)
    const networkTimesMs = new Map<NodeId, Map<NodeId, number>>()
    world.addObserver({
      onAdmission: (admission) => this.#onAdmission(admission),
      onLeaseIssued: (lease) => this.#onAdmission(lease),
      onBooking: (booking) => this.#onBooking(booking),
      onReceive(node, from, message) {
        if (message.type === 'gossip')
          getOrCreate(networkTimesMs, node, () => new Map()).set(
            from,
            world.host(from).nowMs - message.sentMs,
          )
      },
      onEvent: (node, event) => {
        const byWriter = this.#awaited.get(node)
        if (event.type === 'counts_repaired') {
          for (const awaited of byWriter?.values() ?? []) this.#read(node, awaited, 0, true)
        } else if (event.type === 'counts_merged' && event.result.raised > 0) {
          const awaited = byWriter?.get(event.from)
          const networkMs = networkTimesMs.get(node)?.get(event.from) ?? 0
          if (awaited !== undefined) this.#read(node, awaited, networkMs, false)
        }
      },
    })
  }

  /** How many nodes hold each key, its owner included. */
  get holders(): number {
    return this.#holdersOf(this.#world.liveNodes[0] as NodeId, 0).length
  }

  /** Runs the cluster until the admissions so far have arrived, but at most for this time. */
  finish(waitMsMax: number): Delivery[] {
    this.#isOpen = false
    const isMissing = (tracked: Tracked) => this.#deliveryOf(tracked).outcome === 'missing'
    for (let ms = 0; ms < waitMsMax && this.#tracked.findLast(isMissing); ms += POLL_MS) {
      this.#world.runFor(POLL_MS)
    }
    this.#awaited.clear()
    this.#unreported.clear()
    return this.#tracked.map((tracked) => this.#deliveryOf(tracked))
  }

  #onAdmission(admission: Admission): void {
    // The owner has counted leased tokens in advance.
    if (!this.#isOpen || admission.lease?.type === 'spent') return
    if (this.#admissions++ % this.#oneIn !== 0) return
    const { key, node } = admission
    const hash = { hi: Number.parseInt(key.slice(0, 8), 16), lo: Number.parseInt(key.slice(8), 16) }
    const tracked: Tracked = { admission, hash, uninformed: 0, networkMs: 0, isRepaired: false }
    this.#tracked.push(tracked)
    if (admission.isAtOnce) getOrCreate(this.#unreported, key, () => new Set()).add(tracked)
    else this.#onCounted(tracked, node)
  }

  #onBooking({ key, node, admittedMs }: Booking): void {
    const unreported = this.#unreported.get(key)
    // The clock of a node has whole milliseconds.
    const tracked = [...(unreported ?? [])].find(
      ({ admission }) => Math.abs(admission.atMs - admittedMs) < 2,
    )
    if (tracked === undefined) return
    unreported?.delete(tracked)
    this.#onCounted(tracked, node)
  }

  #onCounted(tracked: Tracked, writer: NodeId): void {
    const counts = this.#countsAt(writer, tracked.hash, writer)
    const ownSlice = sliceAt(this.#limit, tracked.admission.atMs)
    const { slice = 0, tokens = 0 } =
      counts.find((one) => one.slice >= ownSlice) ?? counts.at(-1) ?? {}
    tracked.count = { atMs: this.#world.nowMs, writer, slice, tokens }
    for (const holder of this.#holdersOf(writer, tracked.hash.hi)) {
      if (holder === writer) continue
      tracked.uninformed += 1
      const byWriter = getOrCreate(this.#awaited, holder, () => new Map())
      getOrCreate(byWriter, writer, () => new Set()).add(tracked)
    }
  }

  #read(holder: NodeId, awaited: Set<Tracked>, networkMs: number, isRepair: boolean): void {
    for (const tracked of awaited) {
      const { count, hash } = tracked
      const isKnown =
        count !== undefined &&
        this.#countsAt(holder, hash, count.writer).some(({ slice, tokens }) => {
          return slice === count.slice && tokens >= count.tokens
        })
      if (!isKnown) continue
      awaited.delete(tracked)
      tracked.uninformed -= 1
      if (tracked.uninformed > 0) continue
      tracked.informedMs = this.#world.nowMs
      tracked.networkMs = Math.min(networkMs, this.#world.nowMs - count.atMs)
      tracked.isRepaired = isRepair
    }
  }

  #deliveryOf({ admission, count, informedMs, networkMs, isRepaired }: Tracked): Delivery {
    const { atMs } = admission
    const expiresMs = atMs - (atMs % this.#limit.sliceMs) + retentionMs(this.#limit)
    const endMs = informedMs ?? Math.min(expiresMs, this.#world.nowMs)
    const reportMs = Math.min(endMs, count?.atMs ?? endMs) - atMs
    const arrival = isRepaired ? 'repaired' : 'sent'
    const absence = endMs === expiresMs ? 'expired' : 'missing'
    const outcome = informedMs === undefined ? absence : arrival
    return { outcome, totalMs: endMs - atMs, reportMs, networkMs }
  }

  #holdersOf(judge: NodeId, hashHi: number): readonly NodeId[] {
    const { membership, replicaSets } = this.#world.host(judge).node.replica
    return membership.mode.isPartial ? replicaSets.replicas(hashHi) : this.#world.liveNodes
  }

  #stateAt(id: NodeId): RuleState {
    return this.#world.host(id).node.limiter.rule(this.#rule) as RuleState
  }

  #countsAt(id: NodeId, hash: KeyHash, writer: NodeId) {
    const { node, nowMs } = this.#world.host(id)
    const limits = inspectKey(this.#stateAt(id), node.limiter.actors, hash, nowMs)
    const counts = limits[this.#limitIndex]?.counts ?? []
    return counts.filter(({ actor, isReturned }) => actor.node === writer && !isReturned)
  }
}

function retentionMs({ calendar, slices, sliceMs }: Limit): number {
  return calendar === undefined ? slices * sliceMs : Number.POSITIVE_INFINITY
}
