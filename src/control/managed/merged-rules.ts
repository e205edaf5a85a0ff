import { errorAt, quote, renderPath, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import type { RulesDefinition } from '../../rules/definition.ts'
import { byReach } from '../../rules/loading/compile.ts'
import type { RuleShape, RulesShape } from '../../rules/validation/schema.ts'
import { validateRules } from '../../rules/validation/validate.ts'
import { withoutLater } from './later-limits.ts'
import { type FileShape, isKeyEntry, type LimitEntry, type RuleLimitsEntry } from './limit-entry.ts'

/** An entry that changes the rules themselves, and not only the table of single keys. */
export interface RuleChange {
  readonly id: string
  readonly entry: LimitEntry
}

/** The errors of each change, by its id. Their paths begin in the entry. */
export type ChangeErrors = ReadonlyMap<string, readonly UnlocatedError[]>

interface MergedRules {
  readonly type: 'valid'
  readonly definition: RulesDefinition
  /** The rules and tiers as a file would have them. */
  readonly shape: FileShape
}

type MergedRulesResult = MergedRules | { readonly type: 'invalid'; readonly errors: ChangeErrors }

/**
 * The id under which errors in the file itself are listed. Any of the changes may have caused them.
 */
export const IN_FILE = ''

/** Merges changes into the text of a rules file, and validates the result as a file. */
export function mergeRules(file: FileShape, changes: readonly RuleChange[]): MergedRulesResult {
  const { shape, idOf, errors } = mergeShapes(file, changes)
  if (errors.size > 0) return { type: 'invalid', errors }
  const { definition, errors: found } = validateRules(shape, 'value')
  if (definition !== undefined) {
    const { overrides: _, ...rules } = shape
    return { type: 'valid', definition, shape: rules }
  }
  for (const error of found) {
    const [list = '', item = '', ...path] = error.path
    const name = list === 'rules' ? shape.rules[Number(item)]?.name : item
    const id = idOf.get(`${list} ${name}`)
    const located = id === undefined ? withPlace(error) : { ...error, path }
    addError(errors, id ?? IN_FILE, located)
  }
  return { type: 'invalid', errors }
}

/** Moves the path of an error into its message, for an entry that does not have this path. */
export function withPlace({ path, code, message }: UnlocatedError): UnlocatedError {
  return errorAt(code, [], 'value', `${renderPath(path)}: ${message}`)
}

function addError(errors: Map<string, UnlocatedError[]>, id: string, error: UnlocatedError): void {
  errors.set(id, [...(errors.get(id) ?? []), error])
}

interface MergedShapes {
  readonly shape: RulesShape
  /**
   * The id of the change that produced an item of `shape`, such as `rules per-user` or `overrides
   * 3`.
   */
  readonly idOf: ReadonlyMap<string, string>
  readonly errors: Map<string, UnlocatedError[]>
}

function mergeShapes(file: FileShape, changes: readonly RuleChange[]): MergedShapes {
  const rules = new Map(file.rules.map((rule) => [rule.name, rule]))
  const tiers = new Map(Object.entries(file.tiers ?? {}))
  const overrides: NonNullable<RulesShape['overrides']> = []
  const idOf = new Map<string, string>()
  const errors = new Map<string, UnlocatedError[]>()
  for (const { id, entry } of changes) {
    if (isKeyEntry(entry)) {
      idOf.set(`overrides ${overrides.length}`, id)
      overrides.push(withoutLater(entry))
    } else if ('key_hash' in entry) {
      addError(errors, id, errorAt('malformed_value', ['key_hash'], 'value', NEEDS_TEXT))
    } else if ('name' in entry) {
      idOf.set(`rules ${entry.name}`, id)
      rules.set(entry.name, entry)
    } else if ('tier' in entry) {
      const { tier, ...limits } = entry
      idOf.set(`tiers ${tier}`, id)
      tiers.set(tier, limits)
    } else {
      const rule = rules.get(entry.rule)
      idOf.set(`rules ${entry.rule}`, id)
      if (rule !== undefined) rules.set(entry.rule, withLimits(rule, entry))
      else addError(errors, id, unknownRule(entry, [...rules.keys()]))
    }
  }
  const definedTiers = tiers.size > 0 && { tiers: Object.fromEntries(tiers) }
  const shape = { ...file, ...definedTiers, rules: [...rules.values()], overrides }
  return { shape, idOf, errors }
}

/** Why the hash of a key is not enough. */
export const NEEDS_TEXT =
  'only hashes of keys are stored, and this needs the text: set patterns, networks and keys with many long limits in the rules file'

/**
 * Gives a rule new limits, which also replace its tiers. Its limits per region stay, unless the new
 * limits are a word such as `unlimited`. If the rule has only limits per region, the new ones
 * replace them and count per region, too.
 */
export function withLimits(
  { tier: _tier, tier_default: _default, tiers_count: _count, ...rule }: RuleShape,
  { limits }: RuleLimitsEntry,
): RuleShape {
  const { everywhere, perRegion } = byReach(rule.limits)
  if (perRegion.length === 0 || typeof limits === 'string') return { ...rule, limits }
  if (everywhere.length > 0) return { ...rule, limits: [...limits, ...perRegion] }
  return { ...rule, limits: limits.map((limit) => ({ ...limit, per: 'region' })) }
}

function unknownRule({ rule }: RuleLimitsEntry, known: readonly string[]): UnlocatedError {
  const message = `rule ${quote(rule)} is not defined ${suggestion(rule, known)}`
  return errorAt('rule_unknown', ['rule'], 'value', message)
}
