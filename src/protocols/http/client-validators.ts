import { Ajv, type ValidateFunction } from 'ajv'
import {
  AnyCheckBody,
  CheckHeaders,
  ForwardAuthQuery,
  GateQuery,
} from './routes/check/check-schema.ts'
import { ReadyQuery } from './routes/health-schema.ts'
import { VALIDATOR_OPTIONS } from './validator-options.ts'

// The bundle contains the compiled validators in place of this file (`scripts/bundle-validators.mjs`).
// To compile them takes half of the time for the first answer of a node.

export const OPTIONS = VALIDATOR_OPTIONS

/** What a new node is asked first. The parts of a check request have their names in Fastify. */
export const SCHEMAS = {
  body: AnyCheckBody,
  headers: CheckHeaders,
  gate: GateQuery,
  forwardAuth: ForwardAuthQuery,
  ready: ReadyQuery,
}

const ajv = new Ajv(OPTIONS)
const validators: { [name in keyof typeof SCHEMAS]?: ValidateFunction } = {}

export function validatorOf(name: keyof typeof SCHEMAS): ValidateFunction {
  validators[name] ??= ajv.compile(SCHEMAS[name])
  return validators[name]
}
