import type { Step } from '../client/client.ts'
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
  const counted = await given
  if (typeof counted === 'boolean') return counted || !isAnswered ? undefined : 0
  const isByRule = typeof counted === 'object' && counted !== null && !Array.isArray(counted)
  if (isByRule ? Object.values(counted).every(isCost) : isCost(counted)) {
    return isCut && counted === given ? aboveEstimate(counted, steps) : counted
  }
  const text = isByRule ? textOf(counted) : counted
  throw new TypeError(
    `\`count\` returned ${text}: it must be true, false or a whole number, or such numbers by rule`,
  )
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

function isCost(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}
