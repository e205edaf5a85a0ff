import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import { policiesOf } from '../../limiter/limit.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import { commonStates, isNearByCounts } from '../../limiter/overshoot/nearness.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'

/** Beyond these numbers, the oldest entries are forgotten. */
const KEYS_MAX = 65_536
const LIMITS_PER_KEY_MAX = 4

/**
 * The limits of their own that keys have had at this owner before their present ones. Peers may still admit
 * such a key at once by them, for example if two routes give different limits to one rule.
 */
export class FormerLimits {
  readonly #limiter: Limiter
  /** By `keyId`: names of limits. */
  readonly #names = new Map<number, readonly string[]>()

  constructor(limiter: Limiter) {
    this.#limiter = limiter
  }

  /** Call it before the key gets the limits of `next`. */
  record(next: RuleState, key: KeyHash): void {
    const store = next.isDeciding(key) ? undefined : next.tables?.storeOf(key)
    const tables = store && this.#limiter.tablesOf(next.rule.name)
    const name = store && tables?.state(policiesOf(store.limits))?.rule.name
    if (!tables || !name || commonStates(tables).some(({ rule }) => rule.name === name)) return
    const others = this.#names.get(keyId(key))?.filter((other) => other !== name) ?? []
    this.#names.set(keyId(key), [name, ...others].slice(0, LIMITS_PER_KEY_MAX))
    if (this.#names.size > KEYS_MAX) this.#names.delete(this.#names.keys().next().value as number)
  }

  isNear(key: KeyHash, nowMs: number): boolean {
    const isNearBy = (name: string) => {
      const state = this.#limiter.rule(name)
      return state !== undefined && isNearByCounts(state, key, nowMs)
    }
    return this.#names.get(keyId(key))?.some(isNearBy) === true
  }

  /** Peers forget the limits of single keys when an epoch ends. */
  clear(): void {
    this.#names.clear()
  }
}
