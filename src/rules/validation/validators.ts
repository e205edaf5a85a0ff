import { Ajv, type ValidateFunction } from 'ajv'
import { Type } from 'typebox'
import { TRUSTED_SCHEMAS } from '../../base/documents/schema-errors.ts'
import { limitsSchema, RateValueSchema } from './limit-schema.ts'
import { RulesFileSchema, RulesValueSchema } from './schema.ts'

// The bundle contains the compiled validators in place of this file (`scripts/bundle-validators.mjs`).
// To compile them takes a sixth of the processor time of a start.

export const OPTIONS = {
  ...TRUSTED_SCHEMAS,
  allErrors: true,
  verbose: true,
  allowUnionTypes: true,
} as const

/** What can be validated: a rules file, rules in a program, or limits outside of them. */
export const SCHEMAS = {
  file: RulesFileSchema,
  value: RulesValueSchema,
  limits: Type.Object({ limits: limitsSchema(RateValueSchema, {}) }),
}

const ajv = new Ajv(OPTIONS)
const validators: { [name in keyof typeof SCHEMAS]?: ValidateFunction } = {}

export function validatorOf(name: keyof typeof SCHEMAS): ValidateFunction {
  validators[name] ??= ajv.compile(SCHEMAS[name])
  return validators[name]
}
