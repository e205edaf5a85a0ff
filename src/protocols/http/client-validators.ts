import { Ajv, type ValidateFunction } from 'ajv'
import {
  AnyCheckBody,
  CheckHeaders,
  ForwardAuthQuery,
  GateQuery,
} from './routes/check/check-schema.ts'
import { ReadyQuery } from './routes/health-schema.ts'
import { VALIDATOR_OPTIONS } from './validator-options.ts'

// The bundle contains the compiled validators in place of this file
// (`scripts/bundle-validators.mjs`). Compiling them at run time would take half of the time of a
// node's first answer.

export const OPTIONS = VALIDATOR_OPTIONS

/**
 * The schemas of the requests that a new node gets first. `body` and `headers` are those of `POST
 * /v1/check`, under the names that Fastify uses in `httpPart`.
 */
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
