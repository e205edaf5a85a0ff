import type { ErrorObject } from 'ajv'
import { nearestWord } from '../../../base/documents/suggestion.ts'
import { printable } from '../../../base/terminal/printable.ts'
import { type Problem, type ProblemCode, problem } from '../../server/problem.ts'
import { FIELD_ERRORS_MAX, FIELD_NAME_LENGTH_MAX } from '../../server/resource-limits.ts'

/** One error in a request, and where it is. */
export interface FieldError {
  readonly in: 'body' | 'query' | 'path' | 'header'
  /** JSON pointer into that part. Empty: the whole part. */
  readonly pointer: string
  /** The code of an error in limits, as in docs/reference/errors.md. */
  readonly code?: string
  /** What is wrong and how to fix it. */
  readonly detail: string
}

/** Parts of a request by the names that Fastify's validation uses. */
const REQUEST_PARTS: Readonly<Record<string, FieldError['in']>> = {
  body: 'body',
  querystring: 'query',
  params: 'path',
  headers: 'header',
}

/**
 * The problem for a request that does not match its schema, with all errors. `errors` come from Ajv
 * with `allErrors` and `verbose`.
 */
export function invalidRequest(errors: readonly ErrorObject[], part: string | undefined): Problem {
  const requestPart = REQUEST_PARTS[part ?? 'body'] ?? 'body'
  // An `if` error only repeats that the chosen branch failed. The list also has the errors of the
  // branch.
  const fieldErrors = errors.filter((error) => error.keyword !== 'if')
  const listed = fieldErrors
    .slice(0, FIELD_ERRORS_MAX)
    .map((error) => toFieldError(error, requestPart))
  return fieldErrorsProblem('invalid_request', listed, fieldErrors.length)
}

/** The problem for a request with `count` errors, of which `listed` are shown. */
export function fieldErrorsProblem(
  code: ProblemCode,
  listed: readonly FieldError[],
  count: number,
): Problem {
  const [first] = listed
  const where = first === undefined ? 'request' : `${first.in} ${first.pointer}`.trim()
  const more = count > 1 ? ` (and ${count - 1} more)` : ''
  return problem(code, `${where}: ${first?.detail ?? 'is not valid'}${more}`, {
    errors: listed.map((error) => ({ ...error, detail: printable(error.detail) })),
    errorCount: count,
  })
}

function toFieldError(error: ErrorObject, requestPart: FieldError['in']): FieldError {
  const { instancePath, keyword, params } = error
  switch (keyword) {
    case 'required':
      return at(instancePath, `"${params.missingProperty}" is missing: add it`)
    case 'additionalProperties': {
      const name = String(params.additionalProperty).slice(0, FIELD_NAME_LENGTH_MAX)
      const { properties = {}, patternProperties = {} } = error.parentSchema ?? {}
      const patterns = Object.values<{ title?: string }>(patternProperties)
      const known = [...Object.keys(properties), ...patterns.flatMap(({ title }) => title ?? [])]
      const similar = nearestWord(name, known)
      const fix =
        similar === undefined
          ? `remove it (known: ${known.join(', ')})`
          : `did you mean ${similar}?`
      return at(`${instancePath}/${escapePointerToken(name)}`, `unknown property: ${fix}`)
    }
    case 'type':
      return at(
        instancePath,
        `must be of type ${params.type}, is ${jsonType(error.data)}: types are not converted${expectedValueText(error)}`,
      )
    case 'minimum':
    case 'maximum':
      return at(
        instancePath,
        `must be ${params.comparison} ${params.limit}${expectedValueText(error)}`,
      )
    case 'enum':
      return at(instancePath, `must be one of ${params.allowedValues.join(', ')}`)
    case 'minItems':
      return at(instancePath, `must have at least ${params.limit} item`)
    case 'maxItems':
      return at(instancePath, `must have at most ${params.limit} items: send several requests`)
    case 'not':
      return at(instancePath, error.parentSchema?.description ?? 'is not allowed here')
    case 'pattern':
      return at(instancePath, `has the wrong format${expectedValueText(error)}`)
    default:
      return at(instancePath, error.message ?? 'is not valid')
  }

  function at(pointer: string, detail: string): FieldError {
    return { in: requestPart, pointer, detail }
  }
}

/** The description of the value in the schema. */
function expectedValueText(error: ErrorObject): string {
  const description = error.parentSchema?.description
  return typeof description === 'string' ? `. Expected: ${description}` : ''
}

function jsonType(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'array'
  return typeof value
}

/** Escapes a property name for a JSON pointer (RFC 6901). */
export function escapePointerToken(name: string): string {
  return name.replaceAll('~', '~0').replaceAll('/', '~1')
}
