import type { NodeId } from '../../../crdt/node-id.ts'
import type { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { CutReports } from './cut-reports.ts'
import { OpenUndos } from './open-undos.ts'

export const QUOTA = 1_000
/** Refills no token during a day's play. */
export const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: QUOTA }],
}
/** Each account uses a token in this time. */
const ROUND_MS = 4_000
/** After this time, usage is exact also with `overshoot`. */
const REPORTED_MS = 60_000

interface Difference {
  readonly isLost: boolean
  readonly text: string
}

/**
 * The sum oracle of a day: what remains of a quota is its size minus all that was admitted. With
 * `overshoot`, an answer may lack what docs/reference/guarantees.md permits.
 */
export class Accounts {
  /** A fault may lose the admissions of the last second, or count a repeated check twice. */
  isPaused = false
  admittedAtOnce = 0
  readonly #fleet: Fleet
  readonly #overshoot: number
  readonly #keys: readonly string[]
  readonly #used = new Map<string, number>()
  /** The tokens of each key that killed pods or a split may have lost. */
  readonly #lostMax = new Map<string, number>()
  /** Pods that decide without the counts of a key. */
  readonly #cutOffPods = new Set<NodeId>()
  readonly #cutReports: CutReports
  /** Only if owners can be late. */
  readonly #openUndos: OpenUndos | undefined
  #difference: Difference | undefined
  /** A difference that reports on their way can explain. */
  #unreported: Difference | undefined
  #turn = 0

  constructor(fleet: Fleet, overshoot: number, count: number, hasLateOwners: boolean) {
    this.#fleet = fleet
    this.#keys = Array.from({ length: count }, (_, index) => `account ${index}`)
    this.#overshoot = overshoot
    this.#cutReports = new CutReports(fleet.world)
    if (hasLateOwners) this.#openUndos = new OpenUndos(fleet.world)
    let fallbackMs = 0
    fleet.world.addObserver({
      onEvent: (_, { type }) => {
        if (type === 'fallback') fallbackMs = fleet.world.nowMs
      },
      onAnswer: ({ node, request: { rule, key, cost }, answer, requestedMs }) => {
        if (rule !== PLAN.name || answer.type !== 'answer') return
        if (answer.allowed) this.#used.set(key, (this.#used.get(key) ?? 0) + cost)
        if (this.#cutOffPods.has(node)) return
        // A fallback answers by its copy of the counts, and by its share. The next answer must be exact again.
        if (hasLateOwners && cost > 0 && fallbackMs >= requestedMs) return
        if (answer.decidedBy === 'at_once') this.admittedAtOnce += 1
        else if (cost === 0 || answer.consistency !== 'partitioned')
          this.#compare(key, answer.remaining, cost === 0)
      },
    })
    this.#useNext()
  }

  /** A killed pod loses its own part of the `overshoot`, or twice the `overshoot` of a key that it owns. */
  beforeKill(pod: NodeId): void {
    const { limiter, replica } = this.#fleet.world.host(pod).node
    const { placement } = replica.membership
    const part = Math.ceil(this.#overshoot / (placement.members.length - 1))
    for (const key of this.#keys) {
      const { hi } = (limiter.rule(PLAN.name) as RuleState).hash(key)
      const lost = placement.owner(hi) === pod ? 2 * this.#overshoot : part
      this.#lostMax.set(key, (this.#lostMax.get(key) ?? 0) + lost)
    }
  }

  /** A split loses the reports that it has cut off, if their sender or their owner has ended since. */
  beforeHeal(cutOff: ReadonlySet<NodeId>, splitMs: number): void {
    const { world, ready } = this.#fleet
    const state = world.host(ready[0] as NodeId).node.limiter.rule(PLAN.name) as RuleState
    const reports = this.#cutReports.takeLost(cutOff, splitMs)
    for (const key of this.#keys) {
      const { hi, lo } = state.hash(key)
      const tokens = reports
        .filter(({ rule, hashHi, hashLo }) => rule === PLAN.name && hashHi === hi && hashLo === lo)
        .reduce((sum, { cost }) => sum + cost, 0)
      this.#lostMax.set(key, (this.#lostMax.get(key) ?? 0) + Math.min(tokens, this.#overshoot))
    }
  }

  /** Some accounts use a token at a pod that reaches no owner. */
  useAtCutOff(pod: NodeId): void {
    this.#cutOffPods.add(pod)
    for (const key of this.#keys.slice(0, 5))
      this.#fleet.world.sendRequest(pod, { rule: PLAN.name, key, cost: 1 })
  }

  /** Asks for each account. Returns the first wrong answer so far, also one during a change. */
  findDifference(): Difference | undefined {
    const { world } = this.#fleet
    const untilMs = world.nowMs + REPORTED_MS
    this.isPaused = true
    do {
      world.runFor(1_200)
      this.#unreported = undefined
      for (const key of this.#keys) this.#send(key, 0)
      world.runFor(500)
    } while (this.#unreported !== undefined && world.nowMs < untilMs)
    this.isPaused = false
    return this.#difference ?? this.#unreported
  }

  #compare(key: string, remaining: number, isAfterStep: boolean): void {
    const twice = this.#openUndos?.tokensOf(PLAN.name, key) ?? 0
    const right = QUOTA - (this.#used.get(key) ?? 0) - twice
    const [missing, lostMax] = [remaining - right, this.#lostMax.get(key) ?? 0]
    const difference = { isLost: missing > 0, text: `${key} has ${remaining} left, not ${right}` }
    if (missing < 0 || missing > lostMax + this.#overshoot) this.#difference ??= difference
    else if (missing > lostMax) this.#unreported ??= difference
    // The loss is known now, so the bound of a kill does not hide a loss in a later step.
    else if (isAfterStep) this.#lostMax.set(key, missing)
  }

  #useNext(): void {
    const { world } = this.#fleet
    if (!this.isPaused) this.#send(this.#keys[this.#turn % this.#keys.length] as string, 1)
    world.scheduleAt(world.nowMs + ROUND_MS / this.#keys.length, () => this.#useNext())
  }

  #send(key: string, cost: number): void {
    const { world, ready } = this.#fleet
    this.#turn += 1
    const pod = ready[(this.#turn % 61) % ready.length] as NodeId
    world.sendRequest(pod, { rule: PLAN.name, key, cost })
  }
}
