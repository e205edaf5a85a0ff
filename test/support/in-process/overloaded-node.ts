import { SheddingLevels } from '../../../src/protocols/server/overload/shedding.ts'
import { TenantUsage } from '../../../src/protocols/server/overload/tenant-usage.ts'
import type { Priority } from '../../../src/rules/priority.ts'

const TICK_MS = 10
/** Time to reject a request, as a part of the time to answer it. Between single checks and batches. */
const REJECTION_COST = 0.25

/** Requests that arrive all the time. */
export interface Load {
  readonly priority: Priority
  /** Default: none is known. */
  readonly tenant?: string
  /** The part of the node's time that the answers need. The sum is above 1 in an overload. */
  readonly demand: number
}

/**
 * A node with a virtual clock. In each turn of its event loop it handles what has arrived during the
 * turn before, so its turns get longer while it has more work than time.
 */
export class OverloadedNode {
  readonly #levels = new SheddingLevels()
  readonly #usage = new TenantUsage(Buffer.alloc(8))
  #nowMs = 0
  #turnMs = TICK_MS

  constructor({ knowsTenants = false } = {}) {
    if (knowsTenants) this.#levels.expectTenants()
  }

  /** Returns which part of each load is answered, and the longest turn. */
  run(loads: readonly Load[], forMs: number) {
    const endMs = this.#nowMs + forMs
    const arrived = loads.map(() => 0)
    const answered = loads.map(() => 0)
    let longestTurnMs = 0
    while (this.#nowMs < endMs) {
      let workMs = 0
      const arrivedMs = this.#turnMs
      // Requests of one millisecond each, those of all loads in turn.
      const queues = loads.map(({ demand }, index) => {
        const before = arrived[index] ?? 0
        arrived[index] = before + demand * arrivedMs
        return Math.floor(before + demand * arrivedMs) - Math.floor(before)
      })
      for (let round = 0; round < Math.max(...queues); round++) {
        for (const [index, load] of loads.entries()) {
          if (round >= (queues[index] ?? 0)) continue
          const isAnswered = this.#isAnswered(load)
          workMs += isAnswered ? 1 : REJECTION_COST
          if (isAnswered) answered[index] = (answered[index] ?? 0) + 1
        }
      }
      this.#endTurn(workMs)
      longestTurnMs = Math.max(longestTurnMs, this.#turnMs)
    }
    return {
      shares: answered.map((count, index) => count / (arrived[index] ?? 0)),
      longestTurnMs,
    }
  }

  #isAnswered({ priority, tenant }: Load): boolean {
    const hash = tenant === undefined ? undefined : this.#usage.hashOf(tenant)
    const isAboveShare = hash !== undefined && this.#usage.isAboveShare(hash)
    if (this.#levels.active && this.#levels.rejects(priority, isAboveShare)) return false
    if (hash !== undefined) this.#usage.add(hash, 1)
    return true
  }

  #endTurn(workMs: number): void {
    this.#turnMs = Math.max(TICK_MS, workMs)
    this.#nowMs += this.#turnMs
    this.#levels.observeLag(this.#turnMs - TICK_MS, this.#nowMs)
    this.#usage.tick(this.#nowMs)
    if (this.#levels.active) this.#usage.updateShares()
  }
}
