import type { NodeId } from '../../../crdt/node-id.ts'
import { type Slicing, sliceAt } from '../../../crdt/sliced-counter.ts'
import { type Experiment, isFair, READY_MS, steppedAheadMs } from '../../engine/experiment.ts'
import type { Fault } from '../../engine/faults/fault.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { OBSERVER_INTERVAL_MS, type Observer } from '../../engine/observer.ts'
import { type Simulation, START_MS } from '../../engine/simulation.ts'

/**
 * A cluster is steady this long after the last disturbance. By then views, links and counts agree.
 */
export const STEADY_AFTER_MS = 6_000
/** The next node decides an unanswered check within this time, or not at all. */
const FALLBACK_MS = 1_000

/**
 * Records what disturbs a cluster: injected faults, and reactions that nodes report. All oracles of
 * a simulation share one timeline. Times are those of the simulation.
 */
export class FaultTimeline {
  /** When all faults end and recovery begins. */
  readonly recoveryStartMs: number
  /** Clocks of nodes differ, or may differ after a restart. */
  readonly clocksDiffer: boolean
  /** Some nodes have other rules than the rest for a while. */
  readonly rulesDiffer: boolean
  readonly #world: Simulation
  readonly #experiment: Experiment
  /** The last time at which a check got no answer from another node. */
  #unansweredMs = Number.NEGATIVE_INFINITY
  /** The last time at which a fault began or ended or a node reported a reaction. */
  #lastDisturbanceMs = Number.NEGATIVE_INFINITY
  /** The last time at which a fault began or ended. */
  #lastFaultMs = Number.NEGATIVE_INFINITY
  #lastReachabilityChangeMs = Number.NEGATIVE_INFINITY
  #isRecovering = false
  /** By node: until when it is paused or slow. */
  readonly #stalledUntilMs = new Map<NodeId, number>()
  readonly #byzantineNodes = new Set<NodeId>()
  #hasInflatedCounts = false
  readonly #departedNodes = new Set<NodeId>()
  /** Paths on which nothing arrives before a given time, as `from>to`. */
  readonly #clogs = new Map<string, number>()
  readonly #slowNodes = new Set<NodeId>()
  /** By node: when it lost links, by its own clock. */
  readonly #lostLinksMs = new Map<NodeId, number[]>()
  /** Paths on which nothing arrives, as `from>to`. */
  readonly #cuts = new Set<string>()
  readonly #ruleChangedMs = new Map<string, number>()
  /** By rule: the last time at which a node changed its percent. */
  readonly #percentChangedMs = new Map<string, number>()

  constructor(world: Simulation, experiment: Experiment) {
    this.#world = world
    this.#experiment = experiment
    this.recoveryStartMs = START_MS + READY_MS + experiment.safetyMs
    const { clockOffsetsMs = [], faults } = experiment
    const hasDrift = 'clockDriftsPpm' in experiment
    this.clocksDiffer =
      hasDrift ||
      clockOffsetsMs.some((offset) => offset !== 0) ||
      faults.some(({ type }) => type.startsWith('clock'))
    this.rulesDiffer = faults.some((fault) => fault.type === 'start' && fault.rules !== undefined)
    if (!areAllMembersReachable(world)) this.#lastDisturbanceMs = world.nowMs
    world.addObserver(this.#observer)
  }

  /** The last disturbance. Negative infinity if there was none. */
  get lastDisturbanceMs(): number {
    return this.#lastDisturbanceMs
  }

  /** The last time at which a fault began or ended, whether or not a node noticed it. */
  get lastFaultMs(): number {
    return this.#lastFaultMs
  }

  /**
   * The last time at which a cut, a heal, a start or a stop changed which nodes can communicate.
   */
  get lastReachabilityChangeMs(): number {
    return this.#lastReachabilityChangeMs
  }

  /** Whether the last disturbance ended long ago, or none occurred. */
  get isSteady(): boolean {
    return this.#world.nowMs - this.#lastDisturbanceMs >= STEADY_AFTER_MS && this.isFaultFree
  }

  get hasClosedPaths(): boolean {
    return this.#cuts.size + this.#clogs.size > 0
  }

  /**
   * No fault is active: all nodes are alive or left in order, all paths are open, and no node is
   * byzantine, paused or slow.
   */
  get isFaultFree(): boolean {
    if (this.hasClosedPaths) return false
    const { nowMs } = this.#world
    if (!this.#isRecovering && this.#byzantineNodes.size > 0) return false
    for (const untilMs of this.#stalledUntilMs.values()) if (untilMs > nowMs) return false
    for (const id of this.#world.nodeIds) {
      if (!this.#world.host(id).isAlive && !this.#departedNodes.has(id)) return false
    }
    return true
  }

  /**
   * The last time at which nodes had different versions of a rule: now, if they still have. Negative
   * infinity if it has never changed.
   */
  differedUntilMs(rule: string): number {
    const changedMs = this.#ruleChangedMs.get(rule)
    if (changedMs === undefined) return Number.NEGATIVE_INFINITY
    const { nodeIds, individualLimits, nowMs } = this.#world
    const versions = new Set(nodeIds.map((id) => individualLimits.ofRule(id, rule)))
    return versions.size > 1 ? nowMs : changedMs
  }

  /** The last time at which a node changed its percent of a rule. Negative infinity if none did. */
  percentChangedMs(rule: string): number {
    return this.#percentChangedMs.get(rule) ?? Number.NEGATIVE_INFINITY
  }

  /** The percents of a rule that the live nodes apply. */
  percentsOf(rule: string): number[] {
    return this.#world.liveNodes.map((id) => this.#world.host(id).percentOf(rule))
  }

  /** The last time at which a node lowered the limits of a rule: now, if one still does. */
  loweredUntilMs(rule: string): number {
    const changedMs = this.#percentChangedMs.get(rule)
    if (changedMs === undefined) return Number.NEGATIVE_INFINITY
    return this.percentsOf(rule).some((percent) => percent < 100) ? this.#world.nowMs : changedMs
  }

  /** Whether the node has been byzantine at any time. */
  wasByzantine(node: NodeId): boolean {
    return this.#byzantineNodes.has(node)
  }

  /**
   * Whether the node has been slow at any time. A slow node reports its decisions later than it
   * makes them.
   */
  wasSlow(node: NodeId): boolean {
    return this.#slowNodes.has(node)
  }

  /**
   * Whether these counts may contain a check that has waited for a silent node. Under `on_partition: fair` it
   * counts from its arrival, but the ledger has the time of its decision. An `author` whose clock is ahead
   * writes slices that last longer.
   */
  mayCountEarlier(rule: string, { slices, sliceMs }: Slicing, author?: NodeId): boolean {
    const aheadMs =
      author === undefined ? 0 : steppedAheadMs(this.#experiment, author, this.#experiment.safetyMs)
    const keptMs = slices * sliceMs + FALLBACK_MS + Math.max(0, aheadMs)
    return isFair(this.#experiment, rule) && this.#world.nowMs - this.#unansweredMs < keptMs
  }

  /** Whether a node has claimed counts that are not true. */
  get hasInflatedCounts(): boolean {
    return this.#hasInflatedCounts
  }

  hasLeft(node: NodeId): boolean {
    return this.#departedNodes.has(node)
  }

  /** Until when the node was, is or will be paused or slow. Negative infinity if it never was. */
  stalledUntilMs(node: NodeId): number {
    return this.#stalledUntilMs.get(node) ?? Number.NEGATIVE_INFINITY
  }

  /**
   * Whether the node lost a link in a slice, by its own clock. The node counts admissions whose
   * replies were lost with the link, but the ledger does not.
   */
  hasLostLinkIn(node: NodeId, slicing: Slicing, slice: number): boolean {
    return this.#lostLinksMs.get(node)?.some((ms) => sliceAt(slicing, ms) === slice) === true
  }

  /** Whether the node has ever lost a link. */
  hasLostLinks(node: NodeId): boolean {
    return this.#lostLinksMs.has(node)
  }

  /** Whether nothing passes from one node to the other now. */
  isCut(from: NodeId, to: NodeId): boolean {
    if (this.#cuts.size + this.#clogs.size === 0) return false
    const path = `${from}>${to}`
    return this.#cuts.has(path) || this.#clogs.has(path)
  }

  /**
   * The live nodes, grouped by who can reach whom in any direction and over any relays. Nodes of
   * different sides cannot hear each other at all.
   */
  sides(): NodeId[][] {
    const sides: NodeId[][] = []
    const unvisited = new Set(this.#world.liveNodes)
    for (const first of unvisited) {
      unvisited.delete(first)
      const side = [first]
      for (const member of side) {
        for (const other of unvisited) {
          if (this.isCut(member, other) && this.isCut(other, member)) continue
          unvisited.delete(other)
          side.push(other)
        }
      }
      sides.push(side)
    }
    return sides
  }

  get #observer(): Observer {
    return {
      onFault: (fault) => this.#onFault(fault),
      onRuleChange: (_, { name }) => this.#ruleChangedMs.set(name, this.#world.nowMs),
      onPercentChange: (_, rule) => this.#percentChangedMs.set(rule, this.#world.nowMs),
      onNodeStart: (node) => {
        this.#departedNodes.delete(node)
        for (const other of this.#world.nodeIds) {
          this.#cuts.delete(`${node}>${other}`)
          this.#cuts.delete(`${other}>${node}`)
        }
        this.#recordReachabilityChange()
      },
      onEvent: (node, event) => {
        const { type } = event
        if (type === 'link' && !event.up) this.#recordLostLink(node)
        const isUnanswered =
          type === 'fallback' || (type === 'forward_result' && event.result !== 'answered')
        if (isUnanswered) this.#unansweredMs = this.#world.nowMs
        const isDisturbance =
          isUnanswered ||
          (type === 'link' && !event.up) ||
          (type === 'member' && event.state !== 'active') ||
          type === 'ring_changed' ||
          type === 'breaker' ||
          type === 'rumour_refuted'
        if (isDisturbance) this.#lastDisturbanceMs = this.#world.nowMs
      },
      onInterval: () => this.#onInterval(),
    }
  }

  #onInterval(): void {
    const { nowMs } = this.#world
    for (const untilMs of this.#stalledUntilMs.values()) {
      if (untilMs > nowMs - OBSERVER_INTERVAL_MS) this.#recordDisturbance()
    }
    for (const id of this.#world.nodeIds) {
      const host = this.#world.host(id)
      // A process that was slow has a backlog, so it is busy for longer than the fault lasts.
      if (host.isAlive && host.isPaused) this.#recordStall(id, nowMs + OBSERVER_INTERVAL_MS)
    }
    for (const [path, untilMs] of this.#clogs) {
      if (untilMs > nowMs) continue
      this.#clogs.delete(path)
      this.#recordReachabilityChange()
    }
    if (this.#isRecovering || nowMs < this.recoveryStartMs) return
    this.#isRecovering = true
    this.#cuts.clear()
    this.#recordReachabilityChange()
  }

  #recordLostLink(node: NodeId): void {
    getOrCreate(this.#lostLinksMs, node, () => []).push(this.#world.host(node).nowMs)
  }

  #recordDisturbance(): void {
    this.#lastDisturbanceMs = this.#world.nowMs
    this.#lastFaultMs = this.#world.nowMs
  }

  #recordReachabilityChange(): void {
    this.#lastReachabilityChangeMs = this.#world.nowMs
    this.#recordDisturbance()
  }

  #recordStall(node: NodeId, untilMs: number): void {
    this.#stalledUntilMs.set(node, Math.max(untilMs, this.stalledUntilMs(node)))
    this.#recordDisturbance()
  }

  #onFault(fault: Fault): void {
    // No decision waits for a disk, and lost data matters only at the next start. Reloading
    // unchanged rules has no effect either.
    if (['disk-hang', 'disk-loss', 'reload'].includes(fault.type)) return
    this.#recordDisturbance()
    switch (fault.type) {
      case 'leave':
        if (this.#world.host(fault.node).isAlive) this.#departedNodes.add(fault.node)
        this.#recordReachabilityChange()
        break
      case 'pause':
        this.#recordStall(fault.node, this.#world.nowMs + fault.forMs)
        break
      case 'slow':
        this.#slowNodes.add(fault.node)
        this.#recordStall(fault.node, this.#world.nowMs + fault.forMs)
        break
      case 'clog':
        this.#clogs.set(`${fault.from}>${fault.to}`, this.#world.nowMs + fault.forMs)
        this.#recordReachabilityChange()
        break
      case 'split':
        for (const [index, side] of fault.sides.entries()) {
          for (const other of fault.sides.slice(index + 1)) this.#cutBetween(side, other)
        }
        break
      case 'cut':
        this.#cutBetween([fault.a], [fault.b])
        break
      case 'cut-one-way':
        this.#cuts.add(`${fault.from}>${fault.to}`)
        this.#recordReachabilityChange()
        break
      case 'heal':
        this.#cuts.clear()
        this.#recordReachabilityChange()
        break
      case 'byzantine':
        this.#byzantineNodes.add(fault.node)
        if (fault.lie === 'inflate') this.#hasInflatedCounts = true
        break
      default:
        this.#recordReachabilityChange()
    }
  }

  #cutBetween(side: readonly NodeId[], other: readonly NodeId[]): void {
    for (const a of side) {
      for (const b of other) {
        this.#cuts.add(`${a}>${b}`)
        this.#cuts.add(`${b}>${a}`)
      }
    }
    this.#recordReachabilityChange()
  }
}

/**
 * Lost gossip may have made a node suspect another one just before the timeline started. Its first
 * checks then weigh more.
 */
function areAllMembersReachable(world: Simulation): boolean {
  return world.liveNodes.every((id) => {
    const { node, nowMs } = world.host(id)
    return node.replica.membership.unreachable(nowMs).size === 0
  })
}
