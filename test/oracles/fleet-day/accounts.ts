import type { NodeId } from '../../../crdt/node-id.ts'
import type { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

const QUOTA = 1_000
/** Refills no token during a day's play. */
export const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: QUOTA }],
}
const KEYS = Array.from({ length: 60 }, (_, index) => `account ${index}`)
const EVERY_MS = 50

/** The sum oracle of a day: what remains of a quota is its size minus all that was admitted. */
export class Accounts {
  /** A fault may lose the admissions of the last second, or count a repeated check twice. */
  isPaused = false
  readonly #fleet: Fleet
  readonly #used = new Map<string, number>()
  readonly #remaining = new Map<string, number>()
  #turn = 0

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    fleet.world.addObserver({
      onAnswer: ({ request: { rule, key, cost }, answer }) => {
        if (rule !== PLAN.name || answer.type !== 'answer') return
        if (answer.allowed) this.#used.set(key, (this.#used.get(key) ?? 0) + cost)
        if (cost === 0) this.#remaining.set(key, answer.remaining)
      },
    })
    this.#useNext()
  }

  /** Asks for each account, and describes the first that is wrong. */
  findDifference(): { readonly isLost: boolean; readonly text: string } | undefined {
    const { world } = this.#fleet
    this.isPaused = true
    world.runFor(1_200)
    this.#remaining.clear()
    for (const key of KEYS) this.#send(key, 0)
    world.runFor(500)
    this.isPaused = false
    for (const key of KEYS) {
      const [remaining, right] = [this.#remaining.get(key), QUOTA - (this.#used.get(key) ?? 0)]
      if (remaining !== right)
        return {
          isLost: (remaining ?? 0) > right,
          text: `${key} has ${remaining} left, not ${right}`,
        }
    }
    return undefined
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
