import type { UsedTokens } from './limiter-result.ts'

/** The first status of responses to failed requests. */
const FAILED_STATUS_MIN = 400

type Counted = boolean | UsedTokens

/** The option `count`, and the request and response of the framework. */
export interface CountedRequest<Request, Response> {
  readonly request: Request
  readonly response: Response
  readonly count:
    | 'all'
    | 'failed'
    | 'successful'
    | ((request: Request, response: Response) => Counted | Promise<Counted>)
}

/**
 * What a request has used when its handler has ended. Undefined if it keeps its tokens.
 *
 * Only a number lowers the cost of a request that was not answered. Otherwise a client could hide a
 * failed attempt by leaving: a handler that stops then has the status 200.
 */
export async function usedTokens<Request, Response>(
  { count, request, response }: CountedRequest<Request, Response>,
  status: number,
  isAnswered: boolean,
): Promise<UsedTokens | undefined> {
  const isFailed = status >= FAILED_STATUS_MIN
  const counted =
    typeof count === 'function'
      ? await count(request, response)
      : count === 'all' || isFailed === (count === 'failed')
  if (typeof counted === 'boolean') return counted || !isAnswered ? undefined : 0
  const isByRule = typeof counted === 'object' && counted !== null && !Array.isArray(counted)
  if (isByRule ? Object.values(counted).every(isCost) : isCost(counted)) return counted
  const text = isByRule ? textOf(counted) : counted
  throw new TypeError(
    `\`count\` returned ${text}: it must be true, false or a whole number, or such numbers by rule`,
  )
}

function textOf(costs: object): string {
  const quoted = (value: unknown) => (typeof value === 'string' ? `'${value}'` : String(value))
  const fields = Object.entries(costs).map(([rule, cost]) => `${rule}: ${quoted(cost)}`)
  return `{ ${fields.join(', ')} }`
}

function isCost(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}
