import type { NodeId } from '../../../crdt/node-id.ts'
import type { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

const QUOTA = 1_000
/** Refills no token during a day's play. */
export const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: QUOTA }],
}
const KEYS = Array.from({ length: 200 }, (_, index) => `account ${index}`)
const EVERY_MS = 20

interface Difference {
  readonly isLost: boolean
  readonly text: string
}

/** The sum oracle of a day: what remains of a quota is its size minus all that was admitted. */
export class Accounts {
  /** A fault may lose the admissions of the last second, or count a repeated check twice. */
  isPaused = false
  readonly #fleet: Fleet
  readonly #used = new Map<string, number>()
  #difference: Difference | undefined
  #turn = 0

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    fleet.world.addObserver({
      onAnswer: ({ request: { rule, key, cost }, answer }) => {
        if (rule !== PLAN.name || answer.type !== 'answer') return
        if (answer.allowed) this.#used.set(key, (this.#used.get(key) ?? 0) + cost)
        if (cost === 0 || answer.consistency !== 'partitioned') this.#compare(key, answer.remaining)
      },
    })
    this.#useNext()
  }

  /** Asks for each account. Returns the first wrong answer so far, also one during a change. */
  findDifference(): Difference | undefined {
    const { world } = this.#fleet
    this.isPaused = true
    world.runFor(1_200)
    for (const key of KEYS) this.#send(key, 0)
    world.runFor(500)
    this.isPaused = false
    return this.#difference
  }

  #compare(key: string, remaining: number): void {
    const right = QUOTA - (this.#used.get(key) ?? 0)
    if (remaining !== right)
      this.#difference ??= {
        isLost: remaining > right,
        text: `${key} has ${remaining} left, not ${right}`,
      }
  }

  #useNext(): void {
    const { world } = this.#fleet
    if (!this.isPaused) this.#send(KEYS[this.#turn % KEYS.length] as string, 1)
    world.scheduleAt(world.nowMs + EVERY_MS, () => this.#useNext())
  }

  #send(key: string, cost: number): void {
    const { world, ready } = this.#fleet
    this.#turn += 1
    const pod = ready[(this.#turn % 61) % ready.length] as NodeId
    world.sendRequest(pod, { rule: PLAN.name, key, cost })
  }
}
