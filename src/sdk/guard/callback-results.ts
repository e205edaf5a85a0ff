import type { DescriptorValue, DescriptorValues, Id } from '../../base/descriptor-values.ts'
import type { Step } from '../client/client.ts'
import { descriptorTexts } from '../client/keys.ts'
import { WeirRequestError } from '../client/request-error.ts'

// What the functions of an app may return, in Express, Fastify and `weir/fetch`.

/** No value. `false` is what `isUser && id` gives. */
type None = undefined | null | false

/** The functions of an app can be asynchronous, also with the promises of a library. */
export type OfRequest<Request, Value> = (
  request: Request,
) => Value | None | PromiseLike<Value | None>

/** Headers and query parameters have the type of a list, because they can be repeated. */
type OrList<Value> = Value | readonly Value[]

export type KeyResult = OrList<Id>
export type CostResult = OrList<number | bigint | string>
export type DescriptorsResult = Readonly<Record<string, OrList<DescriptorValue> | None>>

/**
 * Undefined for no value. A list with one element is that element. A longer one stays, and is an error
 * later: if it were joined, a visitor could get a new key with each addition to the name of a user.
 */
export function givenValue(result: unknown): unknown {
  const value = Array.isArray(result) && result.length <= 1 ? result[0] : result
  return value === null || value === false ? undefined : value
}

/** The number that a `BigInt` or digits stand for. Any other value stays. */
export function asNumber(value: unknown): unknown {
  const isNumeric = typeof value === 'bigint' || (typeof value === 'string' && /^\d+$/.test(value))
  return isNumeric ? Number(value) : value
}

export function isTokenCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

/** @throws WeirRequestError for a cost or descriptors that are not valid. */
export function toStep(
  rule: string,
  key: string,
  cost: unknown,
  descriptors: unknown,
  limits: Step['limits'] | None,
): Step {
  return {
    rule,
    key,
    cost: costOf(cost),
    descriptors: descriptorsOf(descriptors),
    limits: limits === false ? undefined : (limits ?? undefined),
  }
}

function costOf(result: unknown): number | undefined {
  const cost = asNumber(givenValue(result))
  if (cost === undefined || isTokenCount(cost)) return cost
  // Visitors can choose a text, so the log does not get it.
  const found = typeof cost === 'number' ? cost : 'no number'
  const detail = `\`cost\` returned ${found}: it must be a whole number from 0, or undefined for the cost of the rule`
  throw new WeirRequestError('invalid_cost', detail, 400)
}

function descriptorsOf(result: unknown): Step['descriptors'] {
  if (givenValue(result) === undefined) return undefined
  // A `Map` or `Headers` has no properties, so every request would get the default plan.
  if (typeof result !== 'object' || Symbol.iterator in (result as object)) {
    const detail = '`descriptors` must return an object such as { plan: "pro" }, or undefined'
    throw new WeirRequestError('invalid_request', detail, 400)
  }
  const values: Record<string, unknown> = { ...result }
  for (const name in values) values[name] = givenValue(values[name])
  return descriptorTexts(values as DescriptorValues)
}
