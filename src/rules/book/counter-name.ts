import { createHash } from 'node:crypto'
import { RULE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'

/**
 * A counter is a name with limits, which the core counts for each key. The core calls it a `Rule`,
 * and a `RuleState` while it is in use. A rule of the rules file has one or more counters:
 *
 *     login               the rule itself
 *     login@gold          one of its tiers, unless they count together
 *     login!3f2a9c0d1e4b  an override, unless the counter of the rule counts it
 *     login@              its limits per region
 *
 * No rule can have a name with `@` or `!`. The name of an override depends only on its rule and
 * key, not on its position or limits.
 */

/** Number of digits of the hash of an override key. */
export const OVERRIDE_HASH_LENGTH = 12

/** The tables for keys with other limits have the name of their counter together with a hash. */
export const SHARED_NAME_LENGTH_MAX = RULE_NAME_BYTES_MAX - 1 - OVERRIDE_HASH_LENGTH

/** Whether the name is short enough that some keys of the counter can have other limits. */
export function canHaveOtherLimits(counter: string): boolean {
  return counter.length <= SHARED_NAME_LENGTH_MAX
}

export function tierCounterName(rule: string, tier: string): string {
  return `${rule}@${tier}`
}

export function overrideCounterName(rule: string, key: string): string {
  const hash = createHash('sha256').update(key, 'utf16le').digest('hex')
  return `${rule}!${hash.slice(0, OVERRIDE_HASH_LENGTH)}`
}

export function isTierCounter(counter: string): boolean {
  return /@./.test(counter)
}

export function isOverrideCounter(counter: string): boolean {
  return counter.includes('!')
}

/** The counter of the limits per region, if a rule also has others. No tier has an empty name. */
export function regionCounterName(rule: string): string {
  return tierCounterName(rule, '')
}

/** The counter of the blocked keys of a rule, shared by its tiers and overrides. */
export function blockCounterName(rule: string): string {
  return overrideCounterName('~block', rule)
}

/**
 * The rule to which a counter belongs, also if the name contains individual limits. The counter of a
 * plain rule has the name of the rule.
 */
export function ruleNameOf(counter: string): string {
  const at = counter.search(COUNTER_SEPARATOR)
  return at < 0 ? counter : counter.slice(0, at)
}

/** Characters that rule names never contain. Names of internal rules begin with `~`. */
const COUNTER_SEPARATOR = /[@!]|(?<!^)~/
