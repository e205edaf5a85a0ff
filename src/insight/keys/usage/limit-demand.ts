import { tierCounterName } from '../../../rules/book/counter-name.ts'
import { hasOwnLimits, type Matched } from '../../../rules/book/find-limits.ts'
import type { Minute } from '../top/recent-counts.ts'
import { RuleCounts, TOP_ORDERS } from '../top/top-keys.ts'

/**
 * What the stored usage counts. Files have the position in this list. The tokens that a key has asked
 * for are `refused + used + extra`. Most rules have only the first two.
 *
 * - `extra`: the cost of refused checks beyond their first token. Under the name `rule@tier`: all
 *   tokens that were asked of this tier.
 * - `own`: the part of the sum that was asked of the key's own limits, and not of those of the rule.
 */
export const USAGE_ORDERS = [...TOP_ORDERS, 'extra', 'own'] as const
export type UsageOrder = (typeof USAGE_ORDERS)[number]

/** Counts what the top keys do not show: the cost of refusals, and which limits a key has had. */
export class LimitDemand {
  readonly #extra: RuleCounts
  readonly #own: RuleCounts

  /** `onMinute`: called for each rule and tier when a minute has ended. */
  constructor(
    random: () => number,
    onMinute: (order: UsageOrder, counter: string, minute: Minute) => void,
  ) {
    this.#extra = new RuleCounts(random, (counter, minute) => onMinute('extra', counter, minute))
    this.#own = new RuleCounts(random, (counter, minute) => onMinute('own', counter, minute))
  }

  addRefusal(rule: string, key: string, cost: number): void {
    if (cost > 1) this.#extra.add(rule, key, cost - 1)
  }

  /** Counts tokens, whether they were admitted or refused. `checks`: 1 prevents sampling. */
  add(found: Matched, tokens: number, checks?: 1): void {
    const matched = found.everywhere ?? found
    const { rule, key, tier, counter } = matched
    if (tokens === 0 || rule.mode === 'off') return
    if (hasOwnLimits(matched)) this.#own.add(rule.name, key, tokens, checks)
    else if (tier !== undefined && counter !== undefined) {
      // The counter of the rule can also count keys of a tier. Building the name takes longer.
      const name = counter === rule.name ? tierCounterName(rule.name, tier) : counter
      this.#extra.add(name, key, tokens, checks)
    }
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    this.#extra.tick(nowMs)
    this.#own.tick(nowMs)
  }

  /** Ends the current minute early, because the node stops. */
  close(): void {
    this.#extra.close()
    this.#own.close()
  }
}
