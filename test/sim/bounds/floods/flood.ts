import type { NodeId } from '../../../../crdt/node-id.ts'
import { overshootOf, type TimedCost } from '../../../../sim/checkers/model/overshoot.ts'
import { injectFault } from '../../../../sim/engine/faults/inject-fault.ts'
import { Fleet } from '../../../../sim/studies/fleet/fleet.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { LOGINS, RECOMMENDED } from '../advised-rules/play.ts'
import { ZONES } from '../advised-rules/situations.ts'

export const RULES = [RECOMMENDED, LOGINS] as const

/** `a lost zone` is cut off, too, but only the owner gets requests there: a burst in its last moment. */
export type FloodedFault = 'a split' | 'a lost zone'

/**
 * One key of each rule floods all pods. More keys would open the circuit breakers of many peers, which
 * hides further deciders. Times count from the fault.
 */
export interface Flood {
  /** The side that has the first nodes of the key. */
  readonly ownerSide: 'cut off' | 'rest'
  /** How many nodes of the key come before the first one of the other side. */
  readonly depth: number
  /** At each of these times, each pod gets a whole burst. */
  readonly wavesMs: readonly number[]
  /** This share of the pods gets three requests at the fault, and so skips the owner in the waves. */
  readonly warnedShare: number
  /** Each pod gets its requests at a random time so long after the start of a wave. */
  readonly spreadMs: number
  /** Whether all pods have just been short of processor time. */
  readonly isLate: boolean
  readonly timeoutMs: number
}

export interface Outcome {
  readonly rule: Rule
  readonly flood: Flood
  /** The most requests that clients had above the limit at any time. */
  readonly excess: number
  /** The pods that have admitted requests of the key. */
  readonly deciders: number
}

/** The last wave begins before this time, when all pods have long noticed the fault. */
export const WAVES_MS = 3_000
const FAULT_MS = WAVES_MS + 1_000
/** After this time, the pods have forgotten the last fault. */
const CALM_MS = 8_000
const KEYS_DRAWN_MAX = 2_000

/** A fleet that suffers one fault and one flood after the other. */
export class FloodedFleet {
  readonly #fleet: Fleet
  readonly #admissions = new Map<string, TimedCost[]>()
  #turn = 0

  constructor(pods: number, seed: number) {
    const background = { cost: 1, allowedPerS: 1, checksPerS: 1 }
    const rules = { rule: RECOMMENDED, otherRules: [LOGINS], keysMax: 4_096 }
    this.#fleet = new Fleet({ seed, pods, zones: ZONES, isInstant: true, ...rules, ...background })
    this.#fleet.world.addObserver({
      onAnswer: ({ request, answer, answeredMs }) => {
        if (answer.type !== 'answer' || !answer.allowed) return
        this.#admissions.get(request.key)?.push({ atMs: Math.floor(answeredMs), cost: 1 })
      },
    })
  }

  /** Returns the outcome for each of `RULES`. */
  play(fault: FloodedFault, flood: Flood): Outcome[] {
    const { world, ready } = this.#fleet
    const third = Math.ceil(ready.length / 3)
    const cutOff = ready.filter((_, at) => (fault === 'a split' ? at < third : at % ZONES === 0))
    const rest = ready.filter((pod) => !cutOff.includes(pod))
    const ownerSide = flood.ownerSide === 'rest' && fault === 'a split' ? rest : cutOff
    const keys = RULES.map((rule) => this.#keyOn(ownerSide, flood.depth, rule))
    if (flood.isLate) for (const pod of ready) this.#makeLate(pod)
    const zeroMs = world.nowMs + 100
    for (const [at, rule] of RULES.entries())
      this.#schedule(rule, keys[at] as string, fault === 'a split' ? ready : rest, flood, zeroMs)
    world.runFor(zeroMs - world.nowMs)
    if (fault === 'a lost zone')
      for (const [at, rule] of RULES.entries()) this.#burstAtOwner(rule, keys[at] as string)
    injectFault(world, { type: 'split', sides: [cutOff, rest], atMs: 0 })
    world.runFor(FAULT_MS)
    const outcomes = RULES.map((rule, at) => this.#outcomeOf(rule, keys[at] as string, flood))
    injectFault(world, { type: 'heal', atMs: 0 })
    world.runFor(CALM_MS)
    return outcomes
  }

  #burstAtOwner({ name, limits }: Rule, key: string): void {
    const { world } = this.#fleet
    const owner = world.ownerOf(name, key)
    for (let sent = 0; sent < (limits[0] as LimitPolicy).burst; sent++)
      world.sendRequest(owner, { rule: name, key, cost: 1 })
  }

  #makeLate(pod: NodeId): void {
    const { node, nowMs } = this.#fleet.world.host(pod)
    node.replica.load.onStall(nowMs)
  }

  /** Few keys have a large depth. If no drawn one has it, the deepest below it is taken. */
  #keyOn(side: readonly NodeId[], wantedDepth: number, { name }: Rule): string {
    const { world } = this.#fleet
    const { placement } = world.host(side[0] as NodeId).node.replica.membership
    let best = { key: '', depth: 0 }
    for (let drawn = 0; drawn < KEYS_DRAWN_MAX && best.depth < wantedDepth; drawn++) {
      const key = `flood ${this.#turn++}`
      const first = placement.preferenceList(world.keyHash(name, key).hi, wantedDepth + 1)
      const depth = first.findIndex((pod) => !side.includes(pod))
      if (depth > best.depth) best = { key, depth }
    }
    return best.key
  }

  #schedule(rule: Rule, key: string, pods: readonly NodeId[], flood: Flood, zeroMs: number): void {
    const { world } = this.#fleet
    const random = world.randomStream(key)
    const { burst } = rule.limits[0] as LimitPolicy
    const request = { rule: rule.name, key, cost: 1, timeoutMs: flood.timeoutMs }
    const send = (pod: NodeId, atMs: number, count: number) =>
      world.scheduleAt(zeroMs + atMs, () => {
        for (let sent = 0; sent < count; sent++) world.sendRequest(pod, request)
      })
    this.#admissions.set(key, [])
    for (const pod of pods) {
      if (random.nextInt(100) < 100 * flood.warnedShare) send(pod, 1, 3)
      for (const atMs of flood.wavesMs) send(pod, atMs + random.nextInt(flood.spreadMs + 1), burst)
    }
  }

  #outcomeOf(rule: Rule, key: string, flood: Flood): Outcome {
    const { world } = this.#fleet
    const hash = world.keyHashHex(rule.name, key)
    const entries = world.ledger.entries.filter(
      (entry) => entry.key === hash && entry.cost > 0 && !entry.isAtOnce,
    )
    return {
      rule,
      flood,
      excess: overshootOf(this.#admissions.get(key) ?? [], rule.limits[0] as LimitPolicy),
      deciders: new Set(entries.map(({ node }) => node)).size,
    }
  }
}
