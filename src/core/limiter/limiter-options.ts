import type { OnCredit } from './sync/merge-counts.ts'
import type { RuleStateOptions } from './tables/rule-state.ts'

export interface LimiterOptions extends RuleStateOptions {
  /** Counts that are further ahead of this node's clock are rejected. */
  readonly aheadMsMax: number
  /** Maximum number of numbers, actors and rules in one counts message. */
  readonly numbersMax: number
  readonly actorsMax: number
  readonly rulesMax: number
  /** Maximum number of numbers in one levels message. */
  readonly levelNumbersMax: number
  readonly onCredit?: OnCredit
}
