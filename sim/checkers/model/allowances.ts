import type { Simulation } from '../../engine/simulation.ts'
import type { BoundOf } from '../oracle.ts'
import type { ReferenceKey } from './reference-model.ts'

/**
 * The overshoot that oracles allow now. Tokens that a fault has added stay in an ideal meter while
 * the key is saturated, because no node has to make up for lost counts. So when the allowance of a fault
 * ends, an oracle starts an empty meter, and that meter gets only the allowances of later faults.
 */
export class Allowances {
  readonly #world: Simulation
  readonly #boundOf: BoundOf

  constructor(world: Simulation, boundOf: BoundOf) {
    this.#world = world
    this.#boundOf = boundOf
  }

  /** The allowance of a meter that was empty at `fromMs`, in tokens. */
  since(fromMs: number, { rule, hashHex }: ReferenceKey, limit = 0): number {
    return this.#boundOf(rule, hashHex, limit, fromMs, this.#world.nowMs)
  }

  /** Whether a meter that starts now has a smaller allowance than one that started at `fromMs`. */
  hasEndedSince(fromMs: number, key: ReferenceKey): boolean {
    return this.since(this.#world.nowMs, key) < this.since(fromMs, key)
  }

  /** The meters of a key that contain nothing from before the end of the last allowance. */
  recentOf(key: ReferenceKey): ReferenceKey['recent'] {
    if (this.hasEndedSince(key.recent.fromMs, key)) key.restartRecent(this.#world.nowMs)
    return key.recent
  }
}
