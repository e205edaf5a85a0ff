import { RESET_RULE } from '../../core/limiter/adjustments/settlement.ts'
import type { Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { answerDeadline } from '../../core/node/counted-check.ts'
import type { BackendResult } from '../../rules/evaluation/backend.ts'
import type { ResetCounter } from '../../rules/evaluation/deny-actions.ts'
import type { Driver } from '../driver.ts'

type CountedKey = Pick<CheckRequest, 'rule' | 'key' | 'timeoutMs'>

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

  /** If the owner does not answer within `timeoutMs`, this node reads its own copy, as for a check. */
  count({ rule, key, timeoutMs }: CountedKey): number | Promise<number> {
    const hash = this.#driver.core.limiter.rule(rule)?.hash(key)
    if (hash === undefined) return 0
    const count = this.countOf(hash)
    if (typeof count === 'number' || timeoutMs === undefined) return count
    return new Promise((resolve, reject) => {
      const waitMs = answerDeadline(timeoutMs, 0).atMs
      const timer = setTimeout(() => resolve(this.#countInOwnCopy(hash)), waitMs)
      void count.then(resolve, reject).finally(() => clearTimeout(timer))
    })
  }

  countOf(key: KeyHash): number | Promise<number> {
    const state = this.#check(key, 0)
    return state instanceof Promise ? state.then(resetsIn) : resetsIn(state)
  }

  #countInOwnCopy(key: KeyHash): number {
    const state = this.#driver.core.limiter.rule(RESET_RULE.name)
    return Math.ceil(state?.exactUseOf(key, this.#driver.timeMs())[0] ?? 0)
  }

  #check(key: KeyHash, cost: number): BackendResult {
    return this.#driver.execute('check', { rule: RESET_RULE.name, key, cost })
  }
}

function resetsIn(state: Answer | Rejection): number {
  return state.type === 'answer' ? state.limit - state.remaining : 0
}
