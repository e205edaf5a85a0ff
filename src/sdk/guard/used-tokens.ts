import type { Step } from '../client/client.ts'
import { asNumber, isTokenCount } from './callback-results.ts'
import type { UsedTokens } from './limiter-result.ts'

/** The first status of responses to failed requests. */
const FAILED_STATUS_MIN = 400

/** The option `count`, and the request and response of the framework. */
export interface CountedRequest<Request, Response> {
  readonly request: Request
  readonly response: Response
  readonly count:
    | 'all'
    | 'failed'
    | 'successful'
    | ((request: Request, response: Response) => unknown)
}

/** How a request has ended. */
export interface Ending {
  /** Whether the client was still there when the response began. */
  readonly isAnswered: boolean
  /** Whether the client has left before the end of the response. */
  readonly isCut: boolean
}

/**
 * What a request has used when its handler has ended. Undefined if it keeps its tokens.
 *
 * A client must gain nothing by leaving. A handler that stops then has the status 200, and has not
 * learnt its usage. So only a promise of a number lowers the cost of such a request.
 */
export async function usedTokens<Request, Response>(
  { count, request, response }: CountedRequest<Request, Response>,
  status: number,
  { isAnswered, isCut }: Ending,
  steps: readonly Step[],
): Promise<UsedTokens | undefined> {
  const isFailed = status >= FAILED_STATUS_MIN
  const given =
    typeof count === 'function'
      ? count(request, response)
      : count === 'all' || isFailed === (count === 'failed')
  const result = await given
  const tokens = tokensIn(result, steps)
  if (tokens !== undefined) return isCut && result === given ? aboveEstimate(tokens, steps) : tokens
  const isUnknown = isCut && typeof result !== 'boolean'
  return result || !isAnswered || isUnknown ? undefined : 0
}

/**
 * Undefined if the result of `count` only says whether the request counts.
 *
 * @throws TypeError for a number that cannot be a cost.
 */
function tokensIn(result: unknown, steps: readonly Step[]): UsedTokens | undefined {
  const number = asNumber(result)
  if (isTokenCount(number)) return number
  if (typeof number === 'number') throw noTokens(`${number}`)
  if (!isByRule(result, steps)) return undefined
  const costs = Object.entries(result).map(([rule, cost]) => [rule, asNumber(cost)] as const)
  if (costs.every(([, cost]) => isTokenCount(cost))) return Object.fromEntries(costs) as UsedTokens
  throw noTokens(textOf(result))
}

/** An object with nothing but numbers has misspelt its rules. Others, such as a user, are only truthy. */
function isByRule(result: unknown, steps: readonly Step[]): result is object {
  if (typeof result !== 'object' || result === null || Array.isArray(result)) return false
  if (steps.some(({ rule }) => Object.hasOwn(result, rule))) return true
  const values = Object.values(result)
  return values.length > 0 && values.every((value) => typeof value === 'number')
}

function noTokens(text: string): TypeError {
  return new TypeError(`\`count\` returned ${text}: tokens must be whole numbers from 0`)
}

function aboveEstimate(used: UsedTokens, steps: readonly Step[]): UsedTokens | undefined {
  const isAbove = (tokens: number, name?: string) =>
    steps.every(({ rule, cost = 1 }) => tokens > cost || rule !== (name ?? rule))
  if (typeof used === 'number') return isAbove(used) ? used : undefined
  const above = Object.entries(used).filter(([rule, tokens]) => isAbove(tokens, rule))
  return above.length === 0 ? undefined : Object.fromEntries(above)
}

function textOf(costs: object): string {
  const quoted = (value: unknown) => (typeof value === 'string' ? `'${value}'` : String(value))
  const fields = Object.entries(costs).map(([rule, cost]) => `${rule}: ${quoted(cost)}`)
  return `{ ${fields.join(', ')} }`
}
