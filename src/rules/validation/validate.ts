import type { UnlocatedError } from '../../base/documents/diagnostic.ts'
import { removeDuplicates, toSchemaErrors } from '../../base/documents/schema-errors.ts'
import type { RulesDefinition } from '../definition.ts'
import { compileRules } from '../loading/compile.ts'
import { findPairErrors, withPairReason } from './pair-errors.ts'
import {
  validateBillingDays,
  validateCosts,
  validateLimitList,
  validateSemantics,
} from './rule-errors.ts'
import type { RulesShape } from './schema.ts'
import {
  validateNameLengths,
  validateSharedTables,
  validateTierLengths,
} from './shared-table-errors.ts'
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
      : (validate.errors ?? []).flatMap((error) =>
          toSchemaErrors(error, 'the rules').map(withPairReason),
        )),
    ...validateSemantics(value),
  ]
  // Such a limit has a valid form otherwise, so the other errors can still be found.
  const misplaced = errors.filter(({ code }) => code === 'per_region_misplaced')
  if (errors.length > misplaced.length || (!valid && errors.length === 0))
    return { definition: undefined, errors: mergeNumericKeys(removeDuplicates(errors)) }
  const definition = compileRules(value as RulesShape)
  const limitErrors = [
    ...removeDuplicates(misplaced),
    ...validateCosts(definition),
    ...validateBillingDays(definition),
    ...findPairErrors(definition, value as RulesShape),
    ...validateNameLengths(definition),
    ...validateTierLengths(definition),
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
      : (validateLimitsShape.errors ?? []).flatMap((error) =>
          toSchemaErrors(error, 'the limits').map(withPairReason),
        )),
    ...validateLimitList([], limits, fallback),
  ])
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
