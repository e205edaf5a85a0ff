import type { Check } from '../../client/client.ts'
import { Warnings } from '../warnings.ts'

/** What all limits of an app share that use the same client or node. */
export class LimiterState {
  /** For failures of the limiter, which all its limits notice at once. */
  readonly warnings = new Warnings()
  readonly settlements = new PendingSettlements()

  static of(limiter: object): LimiterState {
    const state = states.get(limiter) ?? new LimiterState()
    states.set(limiter, state)
    return state
  }
}

const states = new WeakMap<object, LimiterState>()

/** The longest time that a request waits for a settlement. A working limiter needs 1 ms. */
const WAIT_MS_MAX = 500
/** Number of keys with pending settlements. Requests do not wait for those of further keys. */
const KEYS_MAX = 10_000

type CountedKey = Pick<Check, 'rule' | 'key'>

/**
 * Settlements and refunds that the limiter has not answered yet. The next request of the same key
 * waits for them. Otherwise it would be denied although the request before it does not count.
 */
export class PendingSettlements {
  /** For each key, a promise that resolves when all its settlements have ended. */
  readonly #byKey = new Map<string, Promise<void>>()

  add(counted: CountedKey, settlement: Promise<unknown>): void {
    const id = idOf(counted)
    const earlier = this.#byKey.get(id)
    if (earlier === undefined && this.#byKey.size >= KEYS_MAX) return
    const timeout = new Promise((resolve) => setTimeout(resolve, WAIT_MS_MAX).unref())
    const all = Promise.allSettled([earlier, Promise.race([settlement, timeout])]).then(() => {
      if (this.#byKey.get(id) === all) this.#byKey.delete(id)
    })
    this.#byKey.set(id, all)
  }

  /** Undefined if there is nothing to wait for. The promise never rejects. */
  ofKey(counted: CountedKey): Promise<void> | undefined {
    return this.#byKey.size === 0 ? undefined : this.#byKey.get(idOf(counted))
  }

  /** Like `ofKey`, for all steps of a check. */
  ofKeys(steps: readonly CountedKey[]): Promise<unknown> | undefined {
    const pending = steps.flatMap((step) => this.ofKey(step) ?? [])
    return pending.length === 0 ? undefined : Promise.all(pending)
  }
}

function idOf({ rule, key }: CountedKey): string {
  return `${rule} ${key}`
}
