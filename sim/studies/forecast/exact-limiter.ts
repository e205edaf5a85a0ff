import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { type Meter, meterOf, ROUNDING } from '../../checkers/model/meter.ts'
import { getOrCreate } from '../../engine/maps.ts'

/** One exact limiter with all limits of a rule. Each request has the same cost. */
export class ExactLimiter {
  /** The indexes of the limits that have had no room for a request of some key. */
  readonly reachedLimits = new Set<number>()
  readonly #limits: readonly LimitPolicy[]
  readonly #cost: number
  readonly #metersByKey = new Map<string, Meter[]>()

  constructor(limits: readonly LimitPolicy[], cost: number) {
    this.#limits = limits
    this.#cost = cost
  }

  /** Returns whether the request is admitted. Times must not decrease. */
  decide(key: string, timeMs: number): boolean {
    // The clocks of nodes have whole milliseconds, too.
    const atMs = Math.floor(timeMs)
    const meters = getOrCreate(this.#metersByKey, key, () => this.#limits.map(meterOf))
    let hasRoom = true
    for (const [index, { burst }] of this.#limits.entries()) {
      if ((meters[index] as Meter).levelAt(atMs) + this.#cost <= burst + ROUNDING) continue
      hasRoom = false
      this.reachedLimits.add(index)
    }
    if (hasRoom) for (const meter of meters) meter.admit(atMs, this.#cost)
    return hasRoom
  }
}
