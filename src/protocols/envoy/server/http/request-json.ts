import {
  type Descriptor,
  RATE_LIMIT_UNITS,
  type RateLimitRequest,
  type RateLimitUnit,
  type RequestedLimit,
} from '../../protocol.ts'
import { DESCRIPTOR_ENTRIES_MAX, DESCRIPTORS_MAX } from '../resource-limits.ts'

/** Reads a value of protobuf's JSON form. Throws a `JsonFormError`. */
type FormReader<Value> = (value: unknown, place: string) => Value

/** The JSON is not a `RateLimitRequest`. The message says where and why. */
export class JsonFormError extends Error {
  override readonly name = 'JsonFormError'
}

const UINT32_MAX = 2 ** 32 - 1
const UINT64_MAX = 2 ** 64 - 1

/**
 * Parses the JSON form of a `RateLimitRequest`. Names are in camel or snake case, numbers can be
 * texts, and null is the default.
 *
 * @throws JsonFormError
 */
export function parseRequest(text: string): RateLimitRequest {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (cause) {
    throw new JsonFormError('the body is not JSON', { cause })
  }
  return readRequest(json, 'the body')
}

const readText: FormReader<string> = (value, place) => {
  if (typeof value === 'string') return value
  throw new JsonFormError(`${place} must be a text`)
}

const readBoolean: FormReader<boolean> = (value, place) => {
  if (typeof value === 'boolean') return value
  throw new JsonFormError(`${place} must be true or false`)
}

function wholeNumber(max: number): FormReader<number> {
  return (value, place) => {
    const isNumber = typeof value === 'number' || (typeof value === 'string' && /^\d+$/.test(value))
    const number = isNumber ? Number(value) : Number.NaN
    if (number >= 0 && number <= max && Number.isInteger(number)) return number
    throw new JsonFormError(`${place} must be a whole number from 0 to ${max}`)
  }
}

const readUnit: FormReader<RateLimitUnit> = (value, place) => {
  const names = Object.keys(RATE_LIMIT_UNITS) as RateLimitUnit[]
  const unit = names.find((name) => name === value || RATE_LIMIT_UNITS[name] === value)
  if (unit !== undefined) return unit
  throw new JsonFormError(`${place} must be one of ${names.join(', ')}`)
}

function listOf<Item>(readItem: FormReader<Item>, max: number): FormReader<Item[]> {
  return (value, place) => {
    if (!Array.isArray(value) || value.length > max) {
      throw new JsonFormError(`${place} must be a list with at most ${max} items`)
    }
    return value.map((item, index) => readItem(item, `${place}[${index}]`))
  }
}

/** Reads an object. A field that is absent or null has the value of `defaults`. */
function message<Message extends object>(
  readers: { readonly [Field in keyof Message]-?: FormReader<NonNullable<Message[Field]>> },
  defaults: Message,
): FormReader<Message> {
  const fields = new Map<string, keyof Message & string>()
  for (const field of Object.keys(readers) as (keyof Message & string)[]) {
    fields.set(field, field)
    fields.set(toSnakeCase(field), field)
  }
  return (value, place) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw new JsonFormError(`${place} must be an object`)
    }
    const result = { ...defaults }
    for (const [name, fieldValue] of Object.entries(value)) {
      const field = fields.get(name)
      if (field === undefined) throw new JsonFormError(`${place} has the unknown field "${name}"`)
      if (fieldValue !== null) result[field] = readers[field](fieldValue, `${place}.${name}`)
    }
    return result
  }
}

function toSnakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}

const readUint32 = wholeNumber(UINT32_MAX)

const readDescriptor = message<Descriptor>(
  {
    entries: listOf(
      message({ key: readText, value: readText }, { key: '', value: '' }),
      DESCRIPTOR_ENTRIES_MAX,
    ),
    limit: message<RequestedLimit>(
      { requestsPerUnit: readUint32, unit: readUnit, unitMultiplier: readUint32 },
      { requestsPerUnit: 0, unit: 'UNKNOWN' },
    ),
    hitsAddend: wholeNumber(UINT64_MAX),
    isNegativeHits: readBoolean,
  },
  { entries: [] },
)

const readRequest = message<RateLimitRequest>(
  {
    domain: readText,
    descriptors: listOf(readDescriptor, DESCRIPTORS_MAX),
    hitsAddend: readUint32,
  },
  { domain: '', descriptors: [], hitsAddend: 0 },
)
