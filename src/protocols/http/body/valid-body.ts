import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import type { Static, TSchema } from 'typebox'
import { ProblemError } from '../../server/problem.ts'
import { validatorOf } from '../client-validators.ts'
import { invalidRequest } from '../errors/field-error.ts'
import { AnyCheckBody } from '../routes/check/check-schema.ts'
import { VALIDATOR_OPTIONS } from '../validator-options.ts'
import { rejectLongBatch } from './json-parser.ts'

let ajv: Ajv | undefined

/**
 * Validates a body that has not passed through JSON, as its route would. Like JSON, it leaves out fields
 * that are undefined.
 *
 * @throws ProblemError if the body is not valid.
 */
export function validBody<Schema extends TSchema>(schema: Schema, body: object): Static<Schema> {
  // Nearly every check is valid as it is, and needs no copy.
  const isCheck = (schema as TSchema) === AnyCheckBody
  const validate = isCheck ? validatorOf('body') : compiled(schema)
  if (isCheck && validate(body)) return body as Static<Schema>
  rejectLongBatch(body)
  const defined = withoutUndefined(body)
  if (validate(defined)) return defined as Static<Schema>
  throw new ProblemError(invalidRequest(validate.errors as ErrorObject[], 'body'))
}

/** Ajv keeps what it has compiled. */
function compiled(schema: TSchema): ValidateFunction {
  ajv ??= new Ajv(VALIDATOR_OPTIONS)
  return ajv.compile(schema)
}

/** A body has this many levels of its own: `checks`, a check, `all` and a step. Deeper ones may be circular. */
const DEPTH_MAX = 5

function withoutUndefined(value: unknown, depth = DEPTH_MAX): unknown {
  if (typeof value !== 'object' || value === null || depth === 0) return value
  // `RequestLimits` knows frozen limits by their identity.
  const copy = (item: unknown, name?: string) =>
    name === 'limits' ? item : withoutUndefined(item, depth - 1)
  if (Array.isArray(value)) return value.map((item) => copy(item))
  const fields = Object.entries(value).filter(([, item]) => item !== undefined)
  return Object.fromEntries(fields.map(([name, item]) => [name, copy(item, name)]))
}
