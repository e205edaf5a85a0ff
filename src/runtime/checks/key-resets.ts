import { RESET_RULE } from '../../core/limiter/adjustments/settlement.ts'
import type { Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { BackendResult } from '../../rules/evaluation/backend.ts'
import type { ResetCounter } from '../../rules/evaluation/deny-actions.ts'
import type { Driver } from '../driver.ts'

type CountedKey = Pick<CheckRequest, 'rule' | 'key'>

/** Counts resets at the owner of each key, by `RESET_RULE`. */
export class KeyResets implements ResetCounter {
  readonly #driver: Driver

  constructor(driver: Driver) {
    this.#driver = driver
  }

  add({ rule, key }: CountedKey): void {
    const hash = this.#driver.core.limiter.rule(rule)?.hash(key)
    if (hash !== undefined) void this.#check(hash, 1)
  }

  count({ rule, key }: CountedKey): number | Promise<number> {
    const hash = this.#driver.core.limiter.rule(rule)?.hash(key)
    return hash === undefined ? 0 : this.countOf(hash)
  }

  countOf(key: KeyHash): number | Promise<number> {
    const state = this.#check(key, 0)
    return state instanceof Promise ? state.then(resetsIn) : resetsIn(state)
  }

  #check(key: KeyHash, cost: number): BackendResult {
    return this.#driver.execute('check', { rule: RESET_RULE.name, key, cost })
  }
}

function resetsIn(state: Answer | Rejection): number {
  return state.type === 'answer' ? state.limit - state.remaining : 0
}
