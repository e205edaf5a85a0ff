import { canHaveOtherLimits, tierCounterName } from '../../rules/book/counter-name.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { counterOfTier, NO_TIER } from '../../rules/book/rule-counters.ts'
import { isTiered, type LimitSet, type RuleDefinition } from '../../rules/definition.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { defaultAlgorithm } from './limit-index.ts'

/** Limits that one command changes: those of a rule, or of one tier. */
export interface LimitTarget {
  /** Absent: the limits of the rule itself. */
  readonly tier?: string
  /** As a rules file has them. */
  readonly limits: LimitsInput
  /** The rules that have these limits. The one that was asked for is the first. */
  readonly rules: readonly string[]
  /** The highest default cost among the rules. Smaller limits are invalid. */
  readonly cost: number
  /** False if the limits can only change for all keys at once. */
  readonly canRollOut: boolean
}

/** The limits of a rule, or those of each tier that is neither unlimited nor blocked. */
export function limitTargets(book: RuleBook, name: string): readonly LimitTarget[] {
  const rule = book.definitions.find((one) => one.name === name)
  if (rule === undefined) return []
  if (!isTiered(rule.limits)) return [targetOf(book, [rule], rule.limits)]
  // All rules with tiers share them.
  const others = book.definitions.filter((one) => one !== rule && isTiered(one.limits))
  return book.definition.tiers
    .filter(({ limits }) => typeof limits !== 'string')
    .map((tier) => targetOf(book, [rule, ...others], tier.limits, tier.name))
}

function targetOf(
  book: RuleBook,
  rules: readonly RuleDefinition[],
  limits: LimitSet,
  tier?: string,
): LimitTarget {
  return {
    ...(tier !== undefined && { tier }),
    limits: writtenLimits(limits, defaultAlgorithm(book)) as LimitsInput,
    rules: rules.map(({ name }) => name),
    cost: Math.max(...rules.map(({ cost }) => cost)),
    canRollOut: rules.every((rule) => canHaveOtherLimits(counterOfTier(rule, tier ?? NO_TIER))),
  }
}

/** The name under which the usage of a rule or tier is stored. */
export function counterOf(rule: string, tier: string | undefined): string {
  return tier === undefined ? rule : tierCounterName(rule, tier)
}

/** Each rule of a tier counts a key by itself. So the keys of the other rules get its name. */
export function keyLabel({ rules }: LimitTarget, rule: string, key: string): string {
  return rule === rules[0] ? key : `${key} (rule ${rule})`
}
