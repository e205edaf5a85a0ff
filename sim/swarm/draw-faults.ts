import type { Random } from '../../cluster/random.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, nodesOf, preferenceListOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { type Flow, keyNames } from '../engine/workload/workload.ts'
import { chanceOneIn, pick, randomInt, shuffled } from './random-choice.ts'

/** Maximum incidents of one run. */
const INCIDENTS_MAX = 8
/** Minimum time before the first incident and after the last one. */
const MARGIN_MS = 500
/** A clock step takes effect when the process restarts. Two of them stay within a second. */
const CLOCK_STEP_MS_MAX = 150
const TARGETED_CRASH_CHECKS_MAX = 300
/**
 * Duration of one frame, check or tick on a slow node. With longer ones the node would remain busy
 * long after the fault.
 */
const INPUT_MS: readonly number[] = [1, 2, 5]

type DrawContext = Pick<Experiment, 'seed' | 'nodes' | 'rules' | 'safetyMs'>

/** Possible incidents. Repeated entries are more likely. */
const INCIDENTS = [
  ...Array<'crash'>(5).fill('crash'),
  ...Array<'power-off'>(3).fill('power-off'),
  ...Array<'leave'>(3).fill('leave'),
  ...Array<'pause'>(4).fill('pause'),
  ...Array<'split'>(3).fill('split'),
  ...Array<'cut'>(2).fill('cut'),
  ...Array<'cut-one-way'>(2).fill('cut-one-way'),
  ...Array<'clog'>(2).fill('clog'),
  ...Array<'slow'>(2).fill('slow'),
  ...Array<'clock-step'>(2).fill('clock-step'),
  'targeted-crash',
  'byzantine',
] as const

type Incident = (typeof INCIDENTS)[number]

/**
 * Draws up to eight incidents, each with one or a few faults. Every stopped node starts again, and
 * every cut heals. A node has only one incident at a time, and at least two nodes usually stay
 * alive.
 */
export function drawFaults(
  context: DrawContext,
  workload: readonly Flow[],
  random: Random,
): Fault[] {
  const planner = new FaultPlanner(context, workload, random)
  for (let left = randomInt(0, INCIDENTS_MAX, random); left > 0; left--) planner.addIncident()
  return planner.faults
}

/** These incidents consist of two faults: the node is also killed. */
const DOUBLE_INCIDENTS: readonly Incident[] = ['clock-step', 'byzantine']

/** Draws one fault, and the start or heal that ends it. */
export function drawSingleFault(
  context: DrawContext,
  workload: readonly Flow[],
  random: Random,
): Fault[] {
  const planner = new FaultPlanner(context, workload, random)
  planner.addIncident(INCIDENTS.filter((type) => !DOUBLE_INCIDENTS.includes(type)))
  return planner.faults
}

/** Draws faults and remembers which nodes already have an incident. */
class FaultPlanner {
  readonly #context: DrawContext
  readonly #random: Random
  readonly #nodes: readonly NodeId[]
  /** The owners of the hot keys. Faults of other nodes cost less. */
  readonly #owners: readonly NodeId[]
  readonly #hotKeys: readonly { readonly rule: Rule; readonly key: string }[]
  readonly #faults: Fault[] = []
  readonly #incidents: { node: NodeId; fromMs: number; untilMs: number; isDown: boolean }[] = []

  constructor(context: DrawContext, workload: readonly Flow[], random: Random) {
    this.#context = context
    this.#random = random
    this.#nodes = nodesOf(context)
    this.#hotKeys = workload.flatMap(({ rule: name, keys }) => {
      const rule = context.rules.find((one) => one.name === name)
      return rule === undefined ? [] : keyNames(keys, 1).map((key) => ({ rule, key }))
    })
    this.#owners = this.#hotKeys.map(
      ({ rule, key }) => preferenceListOf(context, rule, key)[0] as NodeId,
    )
  }

  /** Ordered by time. Faults at the same time keep the order in which they were drawn. */
  get faults(): Fault[] {
    return [...this.#faults].sort((a, b) => a.atMs - b.atMs)
  }

  addIncident(types: readonly Incident[] = INCIDENTS): void {
    const random = this.#random
    const atMs = randomInt(MARGIN_MS, this.#context.safetyMs - MARGIN_MS, random)
    const type = pick(types, random)
    switch (type) {
      case 'split':
        this.#faults.push({ atMs, type, sides: this.#drawSides() })
        this.#faults.push({ atMs: this.#drawEndMs(atMs, 500, 15_000), type: 'heal' })
        break
      case 'cut':
      case 'cut-one-way':
      case 'clog':
        this.#addLinkFault(type, atMs)
        break
      case 'targeted-crash':
        this.#addTargetedCrash(atMs)
        break
      default:
        this.#addNodeFault(type, atMs)
    }
  }

  #addLinkFault(type: 'cut' | 'cut-one-way' | 'clog', atMs: number): void {
    const random = this.#random
    const owner = pick(this.#owners, random)
    const [first, second] = shuffled(this.#nodes, random) as [NodeId, NodeId]
    const other = first === owner ? second : first
    const [from, to] = chanceOneIn(2, random) ? [owner, other] : [other, owner]
    if (type === 'clog') {
      this.#faults.push({ atMs, type, from, to, forMs: randomInt(50, 5_000, random) })
      return
    }
    this.#faults.push(type === 'cut' ? { atMs, type, a: from, b: to } : { atMs, type, from, to })
    this.#faults.push({ atMs: this.#drawEndMs(atMs, 500, 15_000), type: 'heal' })
  }

  #addTargetedCrash(atMs: number): void {
    const index = this.#random.nextInt(this.#hotKeys.length)
    const node = this.#owners[index] as NodeId
    const { rule, key } = this.#hotKeys[index] as { rule: Rule; key: string }
    const burst = Math.min(...rule.limits.map((limit) => limit.burst))
    const endMs = this.#drawEndMs(atMs, 1_500, 6_000)
    if (!this.#reserveNode(node, atMs, endMs, true)) return
    const checks = Math.min(2 * burst, TARGETED_CRASH_CHECKS_MAX)
    this.#faults.push({ atMs, type: 'targeted-crash', node, rule: rule.name, key, checks })
    this.#faults.push({ atMs: endMs, type: 'start', node })
  }

  #addNodeFault(
    type: 'crash' | 'power-off' | 'leave' | 'pause' | 'slow' | 'clock-step' | 'byzantine',
    atMs: number,
  ): void {
    const random = this.#random
    const node = chanceOneIn(3, random) ? pick(this.#nodes, random) : pick(this.#owners, random)
    const endMs = this.#drawEndMs(atMs, 100, 10_000)
    const isDown = type !== 'pause' && type !== 'slow' && type !== 'byzantine'
    if (!this.#reserveNode(node, atMs, endMs, isDown)) return
    switch (type) {
      case 'crash':
        this.#faults.push({ atMs, type: 'kill', node })
        break
      case 'power-off':
        this.#faults.push({ atMs, type, node })
        break
      case 'leave':
        this.#faults.push({ atMs, type, node, drainMs: randomInt(100, 2_000, random) })
        break
      case 'pause': {
        const forMs = Math.min(endMs - atMs, randomInt(50, 6_000, random))
        this.#faults.push({ atMs, type, node, forMs })
        break
      }
      case 'slow': {
        const forMs = Math.min(endMs - atMs, randomInt(500, 5_000, random))
        this.#faults.push({ atMs, type, node, inputMs: pick(INPUT_MS, random), forMs })
        break
      }
      case 'clock-step': {
        const byMs = randomInt(-CLOCK_STEP_MS_MAX, CLOCK_STEP_MS_MAX, random)
        this.#faults.push({ atMs, type, node, byMs })
        this.#faults.push({ atMs, type: 'kill', node })
        break
      }
      case 'byzantine': {
        const lie = pick(['inflate', 'garble', 'foreign-version'] as const, random)
        this.#faults.push({ atMs, type, node, lie })
        this.#faults.push({ atMs: endMs, type: 'kill', node })
      }
    }
    if (isDown || type === 'byzantine') this.#faults.push({ atMs: endMs, type: 'start', node })
  }

  /** Draws two or three sides, or isolates every node. */
  #drawSides(): NodeId[][] {
    const order = shuffled(this.#nodes, this.#random)
    const count = Math.min(pick([2, 2, 2, 3, order.length], this.#random), order.length)
    const sides = order.slice(0, count).map((node) => [node])
    for (const node of order.slice(count)) pick(sides, this.#random).push(node)
    return sides
  }

  /** Reserves a node for an incident. Returns false if it has another one in this period. */
  #reserveNode(node: NodeId, fromMs: number, untilMs: number, isDown: boolean): boolean {
    const overlapping = this.#incidents.filter(
      (incident) =>
        incident.fromMs <= untilMs + MARGIN_MS && incident.untilMs + MARGIN_MS >= fromMs,
    )
    if (overlapping.some((incident) => incident.node === node)) return false
    const stoppedCount = new Set(
      overlapping.filter((incident) => incident.isDown).map((incident) => incident.node),
    ).size
    const aliveMin = chanceOneIn(10, this.#random) ? 0 : 2
    if (isDown && this.#nodes.length - stoppedCount - 1 < aliveMin) return false
    this.#incidents.push({ node, fromMs, untilMs, isDown })
    return true
  }

  #drawEndMs(atMs: number, min: number, max: number): number {
    return Math.min(atMs + randomInt(min, max, this.#random), this.#context.safetyMs)
  }
}
