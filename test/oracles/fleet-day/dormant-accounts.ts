import type { Simulation } from '../../../sim/engine/simulation.ts'
import { PLAN, QUOTA } from './accounts.ts'

/** The accounts send their first checks in batches: `BATCH` accounts every `BATCH_MS`. */
const [BATCH, BATCH_MS] = [100, 100]

/**
 * Accounts that use some tokens in the morning, and none later. They fill the tables, and only hand-overs
 * and repairs move their counts. Their checks go directly to the owner, and take no processor time.
 */
export class DormantAccounts {
  readonly #world: Simulation
  readonly #count: number

  constructor(world: Simulation, count: number) {
    this.#world = world
    this.#count = count
    for (let index = 0; index < count; index++) {
      this.#check(index, usedBy(index))
      if (index % BATCH === 0) world.runFor(BATCH_MS)
    }
  }

  /** Describes the first account whose owner does not know exactly what it has used. */
  findDifference(): { readonly isLost: boolean; readonly text: string } | undefined {
    for (let index = 0; index < this.#count; index++) {
      const [remaining, right] = [this.#check(index, 0), QUOTA - usedBy(index)]
      const text = `dormant ${index} has ${remaining} left, not ${right}`
      if (remaining !== right) return { isLost: remaining > right, text }
    }
    return undefined
  }

  /** Returns the remaining tokens. */
  #check(index: number, cost: number): number {
    const key = `dormant ${index}`
    const { node, nowMs } = this.#world.host(this.#world.ownerOf(PLAN.name, key))
    const answer = node.check({ rule: PLAN.name, key, cost }, nowMs)
    if (answer.type !== 'answer') throw new Error(`the owner of ${key} does not decide it`)
    return answer.remaining
  }
}

function usedBy(index: number): number {
  return 1 + (index % 9)
}
