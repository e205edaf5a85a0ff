import { RULES_MAX } from '../../../cluster/resource-limits.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import {
  blockCounterName,
  isTierCounter,
  ruleNameOf,
  tierCounterName,
} from '../../rules/counter-name.ts'
import { isTiered } from '../../rules/definition.ts'
import type { RuleBook } from '../../rules/rule-book.ts'

/**
 * The counters that `book` does not use, although they have counts and their rule still exists: it is
 * off, unlimited or blocked, for example. The node keeps them, so that their keys have used as much as
 * before when they count again. The first change of the rules after their counts have expired
 * removes them. The counter for keys without a tier also stays if only `previous` has used it, or while
 * the node joins: its first counts may still be on their way.
 */
export function idleCounters(
  limiter: Limiter,
  previous: RuleBook,
  book: RuleBook,
  isJoining: boolean,
): readonly Rule[] {
  const used = new Set(book.coreRules.map(({ name }) => name))
  const owners = new Set(
    book.definitions.flatMap(({ name, blockMs }) => {
      return blockMs === undefined ? [name] : [name, blockCounterName(name)]
    }),
  )
  const idle = limiter.rules.filter((counter) => {
    const { name, isInternal } = counter.rule
    if (isInternal || used.has(name)) return false
    const hasTiers = owners.has(name) && book.countersOfTiers(name).some(isTierCounter)
    if (hasTiers && (isJoining || previous.coreRules.some((rule) => rule.name === name)))
      return true
    return hasKeys(counter) && (owners.has(name) || owners.has(ruleNameOf(name)))
  })
  const localRules = new Set(
    book.coreRules.filter(({ local }) => local).map(({ name }) => ruleNameOf(name)),
  )
  return idle
    .slice(0, Math.max(0, RULES_MAX - used.size))
    .map(({ rule }) => asIdle(rule, localRules.has(ruleNameOf(rule.name))))
}

/**
 * The idle counters with which a node joins a cluster: for each rule with tiers, the one for keys without
 * a tier. Its peers use it if keys have limits of their own, which the node may learn only later.
 */
export function idleCountersOfJoiner({ coreRules, definitions }: RuleBook): readonly Rule[] {
  const used = new Map(coreRules.map((rule) => [rule.name, rule]))
  const idle = definitions.flatMap(({ name, limits }) => {
    if (used.has(name) || !isTiered(limits)) return []
    const tier =
      used.get(tierCounterName(name, limits.fallback ?? '')) ??
      coreRules.find((one) => isTierCounter(one.name) && ruleNameOf(one.name) === name)
    return tier === undefined ? [] : [asIdle({ ...tier, name }, tier.local === true)]
  })
  return idle.slice(0, Math.max(0, RULES_MAX - used.size))
}

/** For a rule without counters. Counts with other slices get a table of their own. */
const ANY_LIMITS = [{ rate: { count: 1, periodMs: 1_000 }, burst: 1 }]

/**
 * The counter in which a joining node keeps the counts of a peer's idle counter. Its former limits
 * are unknown, so it has those of its rule.
 */
export function idleCounterOfPeer(
  limiter: Limiter,
  book: RuleBook,
  name: string,
): Rule | undefined {
  const rule = ruleNameOf(name)
  const isFull = limiter.rules.filter((one) => !one.rule.isInternal).length >= RULES_MAX
  if (isFull || !book.definitions.some((one) => one.name === rule)) return undefined
  const { limits = ANY_LIMITS, local = false } =
    book.coreRules.find((one) => ruleNameOf(one.name) === rule) ?? {}
  return asIdle({ name, limits, hasUnknownLimits: true }, local)
}

/**
 * An idle counter grants nothing in advance. Counting per region stays: it determines the hashes. The
 * others are in local mode if their rule is, because they answer for keys whose use waits for a tier.
 */
function asIdle({ local: _, regions, ...rule }: Rule, isLocal: boolean): Rule {
  const idle = { ...rule, leases: false, isIdle: true } as const
  return regions === 'each' ? { ...idle, regions } : { ...idle, ...(isLocal && { local: true }) }
}

export function hasKeys({ store }: RuleState): boolean {
  return store.ruleTables.some(({ table }) => table.keyCount > 0)
}
