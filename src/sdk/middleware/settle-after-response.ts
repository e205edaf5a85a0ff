import type { ServerResponse } from 'node:http'
import { inspect } from 'node:util'
import type { Count, UsedTokens } from './limit-options.ts'
import type { Warnings } from './warnings.ts'

/** The first status of responses to failed requests. */
const FAILED_STATUS_MIN = 400

interface CountedRequest<Request, Response> {
  readonly request: Request
  /** The response of the framework. */
  readonly response: Response
  readonly count: Count<Request, Response>
  readonly settle: (used: UsedTokens) => Promise<unknown>
}

/** Returns the tokens of a request that does not count, when its response has been sent. */
export function settleAfterResponse<Request, Response extends { readonly statusCode: number }>(
  sent: Pick<ServerResponse, 'once'>,
  { request, response, count, settle }: CountedRequest<Request, Response>,
  warnings: Warnings,
): void {
  // Not `close`: a client could hide failed attempts by disconnecting before the response.
  sent.once('finish', async () => {
    try {
      const used = await usedTokens(count, request, response)
      if (used !== undefined) await settle(used)
    } catch (error) {
      warnings.everyMinute(`A request keeps its tokens. ${error}`, 'settle')
    }
  })
}

/** Undefined if the request keeps its tokens. */
async function usedTokens<Request, Response extends { readonly statusCode: number }>(
  count: Count<Request, Response>,
  request: Request,
  response: Response,
): Promise<UsedTokens | undefined> {
  if (typeof count !== 'function') {
    const isFailed = response.statusCode >= FAILED_STATUS_MIN
    return isFailed === (count === 'failed') ? undefined : 0
  }
  // Without a type checker, the function may be asynchronous.
  const counted = await count(request, response)
  if (typeof counted === 'boolean') return counted ? undefined : 0
  const isByRule = typeof counted === 'object' && counted !== null && !Array.isArray(counted)
  if (isByRule ? Object.values(counted).every(isCost) : isCost(counted)) return counted
  const text = isByRule ? inspect(counted) : counted
  throw new TypeError(
    `\`count\` returned ${text}: it must be true, false or a whole number, or such numbers by rule`,
  )
}

function isCost(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}
