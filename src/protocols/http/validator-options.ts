import { TRUSTED_SCHEMAS } from '../../base/documents/schema-errors.ts'

/** Options of Ajv for requests. */
export const VALIDATOR_OPTIONS = {
  ...TRUSTED_SCHEMAS,
  coerceTypes: false,
  removeAdditional: false,
  allErrors: true,
  allowUnionTypes: true,
  // Errors carry the value and its schema, so that the message can say how to fix it.
  verbose: true,
} as const
