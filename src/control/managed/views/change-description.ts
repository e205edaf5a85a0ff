import { calendarUnitOf } from '../../../rules/book/raised-limits.ts'
import {
  BLOCKED,
  isTiered,
  type OverrideDefinition,
  type RulesDefinition,
} from '../../../rules/definition.ts'
import { renderLimits } from '../../../rules/render-limit.ts'
import { differences } from '../../../rules/rules-diff.ts'
import { isBlock } from '../blocks.ts'
import { applyChanges, withoutOverrides } from '../effective-rules.ts'
import { isOfOneKey, type LimitEntry, type Target } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { findOverride } from './file-limits.ts'
import { laterText } from './limits-text.ts'

const TIERS_LISTED_MAX = 10
const STAYS_BLOCKED = 'the key stays blocked: "weir limits rm" ends the block'
const NOTHING: RulesDefinition = { rules: [], tiers: [], overrides: [] }

/**
 * Describes what changes for clients, in the lines of `weir rules diff`. `entry`: the new one, or
 * undefined if the limits of the rules file apply again.
 */
export function describeChange(
  limits: ManagedLimits,
  id: string,
  target: Target,
  entry: LimitEntry | undefined,
): readonly string[] {
  if (target.kind === 'key') {
    const after =
      entry !== undefined && isOfOneKey(entry)
        ? limits.toOverride(entry)
        : findOverride(limits, id, target)
    // Expired limits can be removed, but new ones do not take their place.
    const before = [currentOverride(limits, id), findOverride(limits, id, target)].find(
      (one) =>
        one !== undefined &&
        (entry === undefined || limits.nowMs() < (one.expiresMs ?? Number.POSITIVE_INFINITY)),
    )
    // Both sides get the same name, because the stored entry may have only the hash of the key.
    const key = target.key ?? target.keyHash
    const [change, ...others] = differences(withOverride(before, key), withOverride(after, key))
    const isNew = before === undefined && after !== undefined
    const replaced = isNew ? limitsOfRule(limits, target.name) : ''
    const ofKey = entry !== undefined && isOfOneKey(entry) ? entry : undefined
    const later = ((ofKey?.expires || isBlock(ofKey?.limits)) && ofKey?.afterwards) || []
    const afterwards = later.length === 0 ? [] : [`afterwards: ${laterText(later)}`]
    if (change === undefined)
      return isBlock(ofKey?.limits) && later.length > 0 ? [STAYS_BLOCKED, ...afterwards] : []
    const hasOwnLimits = entry !== undefined && after?.limits !== BLOCKED
    const suspended = hasOwnLimits ? suspendedTiers(limits, target.name) : []
    return [`${change}${replaced}`, ...others, ...afterwards, ...suspended]
  }
  // Starts from the stored changes, because the rules in force may not include all of them yet.
  const before = new Map([...limits.changes].filter(([, one]) => !limits.isExpired(one)))
  const after = new Map(before)
  if (entry === undefined) after.delete(id)
  else after.set(id, entry)
  return differences(rulesWith(limits, before), rulesWith(limits, after))
}

/** The rules of the file with these changes, without overrides. */
function rulesWith(
  limits: ManagedLimits,
  changes: ReadonlyMap<string, LimitEntry>,
): RulesDefinition {
  const entries = [...changes].map(([id, entry]) => ({ id, entry }))
  const { definition } = applyChanges(withoutOverrides(limits.file), entries, limits).book
  return { ...definition, overrides: [] }
}

/**
 * Names the limits of the rule, because operators easily forget that a key's limits replace all of
 * them.
 */
function limitsOfRule({ book }: ManagedLimits, name: string): string {
  const { limits, zeroQuota } = book.definitions.find((rule) => rule.name === name) ?? {}
  if (limits === undefined || isTiered(limits)) return ''
  return `, instead of ${renderLimits(zeroQuota ?? limits)}`
}

/** The same for a rule with tiers. Only checks name the tier of a key, so it lists them all. */
function suspendedTiers({ book }: ManagedLimits, name: string): readonly string[] {
  if (!book.definitions.some((rule) => rule.name === name && isTiered(rule.limits))) return []
  const { tiers } = book.definition
  const listed = tiers.slice(0, TIERS_LISTED_MAX)
  const texts = listed.map((tier) => `${tier.name}: ${renderLimits(tier.zeroQuota ?? tier.limits)}`)
  if (tiers.length > listed.length) texts.push(`and ${tiers.length - listed.length} more`)
  const hasQuotas = tiers.some(
    ({ limits, zeroQuota }) =>
      zeroQuota || (typeof limits === 'object' && limits.some(calendarUnitOf)),
  )
  return [
    `the key keeps these limits in place of those of its tier, also after a change of tier (${texts.join('; ')})`,
    ...(hasQuotas ? ['to add to a quota and keep the tier, use "weir limits grant"'] : []),
  ]
}

function currentOverride(limits: ManagedLimits, id: string): OverrideDefinition | undefined {
  const entry = limits.presentEntry(limits.store.get(id)?.value)
  return entry !== undefined && isOfOneKey(entry) ? limits.toOverride(entry) : undefined
}

function withOverride(override: OverrideDefinition | undefined, key = ''): RulesDefinition {
  return override === undefined ? NOTHING : { ...NOTHING, overrides: [{ ...override, key }] }
}
