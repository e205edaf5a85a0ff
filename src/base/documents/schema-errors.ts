import type { ErrorObject } from 'ajv'
import { describeValue, type Path, quote, type UnlocatedError } from './diagnostic.ts'
import type { DiagnosticCode } from './diagnostic-code.ts'
import { minutesOrMonths, suggestion } from './suggestion.ts'

/**
 * Options of Ajv for the schemas in this program. They are valid, and validating them would take a
 * tenth of the time that a node needs to start.
 */
export const TRUSTED_SCHEMAS = { meta: false, validateSchema: false } as const

/**
 * Converts an error of a schema to an error message with a fix. `root` names the complete value.
 * The `title` of each schema is a noun phrase that completes "must be …".
 */
export function toSchemaErrors(error: ErrorObject, root: string): UnlocatedError[] {
  const path = parsePointer(error.instancePath)
  const schema = (error.parentSchema ?? {}) as AnnotatedSchema
  switch (error.keyword) {
    case 'additionalProperties': {
      const name = String(error.params.additionalProperty)
      const message = `unknown property ${quote(name)} ${propertyHint(name, schema)}`
      return [{ path: [...path, name], at: 'key', code: 'unknown_property', message }]
    }
    case 'required': {
      const name = String(error.params.missingProperty)
      const example: unknown = schema.properties?.[name]?.examples?.[0]
      const fix =
        example === undefined ? ': add it' : `, such as ${JSON.stringify({ [name]: example })}`
      const message = `missing property ${quote(name)}${fix}`
      return [{ path, at: 'value', code: 'missing_property', message }]
    }
    case 'discriminator': {
      const tag = String(error.params.tag)
      const known = (schema.oneOf ?? []).flatMap(({ properties }) => properties?.[tag]?.const ?? [])
      const value: unknown = error.params.tagValue
      const isMissing = value === undefined
      const text = isMissing
        ? `missing property ${quote(tag)}`
        : `unknown ${tag} ${describeValue(value)}`
      const message = `${text} ${suggestion(String(value), known.map(String))}`
      return isMissing
        ? [{ path, at: 'value', code: 'missing_property', message }]
        : [{ path: [...path, tag], at: 'value', code: 'unknown_word', message }]
    }
    case 'pattern':
      // The parser of rates gives a more precise error.
      if (path.at(-1) === 'rate') return []
  }
  const subject = path.length === 0 ? root : (path.at(-1) ?? '')
  const label = /^\d+$/.test(subject) ? `item ${subject} of ${path.at(-2)}` : subject
  const messageFor = (writtenText = describeValue(error.data)) =>
    `${label} must be ${schema.title}, not ${writtenText}${fixHint(error, schema, writtenText)}`
  const code = CODES_BY_KEYWORD[error.keyword] ?? 'wrong_type'
  const isNumber = typeof error.data === 'number' || typeof error.data === 'boolean'
  return [{ path, at: 'value', code, message: messageFor(), ...(isNumber && { messageFor }) }]
}

/** Error codes by the violated keyword of the schema. */
const CODES_BY_KEYWORD: Readonly<Record<string, DiagnosticCode>> = {
  const: 'version_unknown',
  enum: 'unknown_word',
  pattern: 'malformed_value',
  minimum: 'out_of_range',
  maximum: 'out_of_range',
  exclusiveMinimum: 'out_of_range',
  minLength: 'empty_value',
  minItems: 'empty_value',
  minProperties: 'empty_value',
  maxLength: 'too_long',
  maxItems: 'too_long',
}

/** The fix for an unknown property. Its name can be correct, but one level too high. */
function propertyHint(name: string, { properties = {} }: AnnotatedSchema): string {
  const owner = Object.keys(properties).find((candidate) => {
    const inner = properties[candidate]
    return Object.hasOwn({ ...inner?.properties, ...inner?.items?.properties }, name)
  })
  if (owner !== undefined) return `(it belongs in "${owner}")`
  if (/^\w+:\S/.test(name)) return '(write a space after the colon)'
  return suggestion(name, Object.keys(properties))
}

interface AnnotatedSchema {
  readonly title?: string | undefined
  readonly type?: unknown
  readonly pattern?: string
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly properties?: Readonly<Record<string, AnnotatedSchema>>
  readonly items?: AnnotatedSchema
  readonly examples?: readonly unknown[]
  /** Variants that a `discriminator` distinguishes. */
  readonly oneOf?: readonly AnnotatedSchema[]
}

function fixHint(error: ErrorObject, schema: AnnotatedSchema, writtenText: string): string {
  return scalarHint(error, schema, writtenText) || structureHint(error, schema)
}

/** The fix for a value that should be a list or a mapping, or that is one by mistake. */
function structureHint({ data, keyword }: ErrorObject, schema: AnnotatedSchema): string {
  if (keyword === 'maxItems') return ''
  const [example] = schema.examples ?? []
  if (typeof example === 'object') return ` (write it like ${JSON.stringify(example)})`
  // YAML reads `{ip}` as a mapping.
  const isMapping = typeof data === 'object' && data !== null && !Array.isArray(data)
  return isMapping && isTextSchema(schema) ? ' (put text with braces in quotes)' : ''
}

function scalarHint(
  { data, keyword }: ErrorObject,
  schema: AnnotatedSchema,
  writtenText: string,
): string {
  const isValid = (text: string) => new RegExp(schema.pattern ?? '').test(text)
  if (typeof data === 'number' || typeof data === 'boolean') {
    // YAML reads `123` and `true` as a number and a boolean, although the author means text.
    const isText = isTextSchema(schema) && !schema.title?.startsWith('a time')
    return isText && isValid(writtenText) ? ` (quote it: "${writtenText}")` : ''
  }
  if (typeof data !== 'string') return ''
  if (keyword === 'type' || keyword === 'const') return unquotedHint(data, schema)
  if (keyword === 'pattern') {
    const meanings = /^a (?:duration|time)/.test(schema.title ?? '')
      ? minutesOrMonths(data)
      : undefined
    if (meanings !== undefined) return ` (${meanings})`
    const correction = corrections(data).find((text) => text !== '' && isValid(text))
    return correction === undefined
      ? unquotedHint(data, schema)
      : ` (did you mean ${quote(correction)}?)`
  }
  if (keyword !== 'enum') return ''
  const words = (schema.enum ?? []).filter((word) => typeof word === 'string')
  const hint = suggestion(data, words)
  return hint.startsWith('(known') ? '' : ` ${hint}`
}

/** An amount for each node, such as `0.5/node` or `1 per pod`. */
const PER_NODE =
  /^(\d{0,9}\.?\d{1,9}) ?(?:\/|per) ?(?:node|pod|sidecar|instance|replica|server)s?$/i

/** Other notations of a text, of which one may be valid. The last ones are for paths. */
function corrections(text: string): readonly string[] {
  const withoutOrigin = text.replace(/^(?:[a-z]+:\/\/[^/]*|\^)/i, '')
  const withSlash = /^[\w*.]/.test(text) ? `/${text.replace(/^\*$/, '**')}` : ''
  return [
    text.toLowerCase(),
    text.toUpperCase(),
    text.replace(/\s/g, ''),
    text.replace(PER_NODE, (_, amount) => `${Math.ceil(Number(amount))}/node`),
    withoutOrigin === text ? withSlash : withoutOrigin,
  ]
}

function isTextSchema({ type, enum: words }: AnnotatedSchema): boolean {
  return words === undefined && (type === 'string' || (Array.isArray(type) && type[0] === 'string'))
}

/** The words that YAML 1.1 reads as booleans. */
const BOOLEAN_WORDS: Readonly<Record<string, boolean>> = {
  true: true,
  yes: true,
  on: true,
  false: false,
  no: false,
  off: false,
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }

/** The fix for a number or boolean that is written as text. */
function unquotedHint(text: string, { type, title, const: only }: AnnotatedSchema): string {
  if (type === 'boolean') {
    const value = BOOLEAN_WORDS[text.toLowerCase()]
    return value === undefined ? '' : ` (write ${value})`
  }
  const [first] = [type].flat()
  const isNumber = first === 'integer' || first === 'number' || typeof only === 'number'
  if (!isNumber) return ''
  if (/^-?\d+(\.\d+)?$/.test(text)) return ` (remove the quotes: ${text})`
  if (!title?.includes('milliseconds')) return ''
  const [, count, unit = ''] = /^(\d+(?:\.\d+)?) ?(ms|s|m|h)$/.exec(text) ?? []
  return count === undefined ? '' : ` (write ${Number(count) * (UNITS_MS[unit] ?? 1)})`
}

function parsePointer(pointer: string): Path {
  return pointer
    .split('/')
    .slice(1)
    .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
}

/** Removes errors that repeat another one. A wrong type, for example, also violates `enum`. */
export function removeDuplicates(errors: readonly UnlocatedError[]): UnlocatedError[] {
  const unique = new Map<string, UnlocatedError>()
  for (const error of errors) {
    const id = `${error.path}: ${error.message}`
    if (!unique.has(id)) unique.set(id, error)
  }
  return [...unique.values()]
}
