import type { Path, UnlocatedError } from '../../base/documents/diagnostic.ts'
import { removeDuplicates, toSchemaErrors } from '../../base/documents/schema-errors.ts'
import { compileRules } from '../compile.ts'
import { isTiered, type LimitSet, type RulesDefinition } from '../definition.ts'
import { validateCosts, validateLimitList, validateSemantics } from './rule-errors.ts'
import type { RulesShape } from './schema.ts'
import { validateNameLengths, validateSharedTables } from './shared-table-errors.ts'
import { type SCHEMAS, validatorOf } from './validators.ts'

/** The rules, or all errors in them. */
export type ValidationResult =
  | { readonly definition: RulesDefinition; readonly errors: readonly [] }
  | { readonly definition: undefined; readonly errors: readonly UnlocatedError[] }

export function validateRules(
  value: unknown,
  source: Exclude<keyof typeof SCHEMAS, 'limits'>,
): ValidationResult {
  const validate = validatorOf(source)
  const valid = validate(value)
  const errors = [
    ...(valid
      ? []
      : (validate.errors ?? []).flatMap((error) => toSchemaErrors(error, 'the rules'))),
    ...validateSemantics(value),
  ]
  if (!valid || errors.length > 0)
    return { definition: undefined, errors: mergeNumericKeys(removeDuplicates(errors)) }
  const definition = compileRules(value as RulesShape)
  const limitErrors = [
    ...validateCosts(definition),
    ...validateLocalRules(definition),
    ...validateNameLengths(definition),
    ...validateSharedTables(definition),
  ]
  return limitErrors.length > 0
    ? { definition: undefined, errors: limitErrors }
    : { definition, errors: [] }
}

/** Finds errors in limits outside of a rules file. `fallback`: the algorithm of those without one. */
export function validateLimits(limits: unknown, fallback: string): readonly UnlocatedError[] {
  const validateLimitsShape = validatorOf('limits')
  const valid = validateLimitsShape({ limits })
  return removeDuplicates([
    ...(valid
      ? []
      : (validateLimitsShape.errors ?? []).flatMap((error) => toSchemaErrors(error, 'the limits'))),
    ...validateLimitList([], limits, fallback),
  ])
}

/** Finds settings that need an owner, in rules that every node decides itself. */
function validateLocalRules({ rules, tiers, overrides }: RulesDefinition): UnlocatedError[] {
  return rules.flatMap((rule, index): UnlocatedError[] => {
    if (!rule.local) return []
    const path = ['rules', String(index)]
    const { leases, drainOnDeny, blockMs, limitsFromRequest } = rule
    const fields = {
      leases,
      regions: rule.regions === 'lease',
      limits: rule.regions === 'each' || rule.regionLimits !== undefined,
      adapt: rule.adapt !== undefined,
      drain_on_deny: drainOnDeny,
      block: blockMs !== undefined,
      limits_from_request: limitsFromRequest !== undefined,
    }
    const tables: (readonly [Path, LimitSet])[] = isTiered(rule.limits)
      ? tiers.map(({ name, limits }) => [['tiers', name], limits])
      : [[path, rule.limits]]
    for (const [overrideIndex, override] of overrides.entries()) {
      if (override.rule !== rule.name) continue
      tables.push([['overrides', String(overrideIndex)], override.limits])
    }
    return [
      ...Object.entries(fields).flatMap(([field, isSet]): UnlocatedError[] => {
        const problem = `${field === 'limits' ? 'per: region' : field} needs an owner`
        return isSet ? [ownerRequiredError([...path, field], 'key', problem)] : []
      }),
      ...tables.flatMap(([owner, limits]) => validateLocalLimits(owner, limits, rule.name)),
    ]
  })
}

function validateLocalLimits(owner: Path, limits: LimitSet, rule: string): UnlocatedError[] {
  if (typeof limits === 'string') return []
  return limits.flatMap(({ algorithm }, index): UnlocatedError[] => {
    const type = algorithm?.type ?? 'token-bucket'
    if (type === 'token-bucket') return []
    const message = `algorithm ${type} (rule "${rule}") needs an owner`
    return [ownerRequiredError([...owner, 'limits', String(index)], 'value', message)]
  })
}

function ownerRequiredError(path: Path, at: UnlocatedError['at'], problem: string): UnlocatedError {
  const message = `${problem}, but decided_by: local has no owner: remove one of the two`
  return { path, at, code: 'needs_an_owner', message }
}

/**
 * Merges the errors about numbers as keys of overrides into one error. Keys are often customer
 * numbers, and thousands of equal errors would hide all others.
 */
function mergeNumericKeys(errors: readonly UnlocatedError[]): readonly UnlocatedError[] {
  const numeric = errors.filter(isNumericKey)
  const [first] = numeric
  if (first === undefined || numeric.length === 1) return errors
  const more = `; ${numeric.length - 1} more overrides have numbers as keys: quote all of them`
  const merged: UnlocatedError = {
    ...first,
    message: `${first.message}${more}`,
    messageFor: (text) => `${first.messageFor?.(text) ?? first.message}${more}`,
  }
  return errors.flatMap((error) => {
    if (error === first) return [merged]
    return isNumericKey(error) ? [] : [error]
  })
}

function isNumericKey({ path: [list, , field], code, messageFor }: UnlocatedError): boolean {
  return (
    list === 'overrides' && field === 'key' && code === 'wrong_type' && messageFor !== undefined
  )
}
