import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import { isNearByCounts } from '../../limiter/overshoot/nearness.ts'
import type { KeyStore } from '../../limiter/store/key-store.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'

const KEYS_MAX = 65_536
/** A key with more former limits counts as near them. */
const LIMITS_PER_KEY_MAX = 4

/**
 * The limits that keys have had at this owner before their present ones. Peers may still admit such a key
 * at once by them, for example if two routes name different tiers for one customer.
 */
export class FormerLimits {
  readonly #limiter: Limiter
  /** By `keyId`: names of limits. */
  readonly #names = new Map<number, readonly string[]>()

  constructor(limiter: Limiter) {
    this.#limiter = limiter
  }

  /** Call it before the key gets the limits of `next`. Returns its table, unless `next` decides it already. */
  record(next: RuleState, key: KeyHash): KeyStore | undefined {
    if (next.tables === undefined || next.isDeciding(key)) return undefined
    const store = next.tables.storeOf(key)
    if (store !== undefined) this.#add(next, key)
    return store
  }

  #add(next: RuleState, key: KeyHash): void {
    const name = this.#limiter.tablesOf(next.rule.name)?.stateOf(key)?.rule.name
    if (name === undefined) return
    const others = this.#names.get(keyId(key))?.filter((other) => other !== name) ?? []
    this.#names.set(keyId(key), [name, ...others].slice(0, LIMITS_PER_KEY_MAX + 1))
  }

  /** Whether the owner has to begin a new list. */
  get isFull(): boolean {
    return this.#names.size > KEYS_MAX
  }

  isNear(key: KeyHash, others: number, nowMs: number): boolean {
    const names = this.#names.size > 0 ? this.#names.get(keyId(key)) : undefined
    if (names === undefined) return false
    if (names.length > LIMITS_PER_KEY_MAX) return true
    for (const name of names) {
      const state = this.#limiter.rule(name)
      if (state !== undefined && isNearByCounts(state, key, others, nowMs)) return true
    }
    return false
  }

  /** Peers forget the limits of single keys when they get a new list. */
  clear(): void {
    this.#names.clear()
  }
}
