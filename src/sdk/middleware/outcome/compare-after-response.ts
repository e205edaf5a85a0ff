import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import type { OtherDecision } from '../../../rules/evaluation/rule-answer.ts'
import { callBeforeBody, hasUnreadBody } from '../early-body.ts'
import type { RateLimitGuard } from '../rate-limit-guard.ts'
import type { Warnings } from '../warnings.ts'

interface AppRequest {
  readonly headers: IncomingHttpHeaders
  body?: unknown
}

type Guard<Request extends object> = Pick<
  RateLimitGuard<Request>,
  'callsApp' | 'prepare' | 'compare'
>

interface ComparedRequest<Request extends object> {
  readonly request: Request
  readonly guard: Guard<Request>
  /** The status of requests that the other limiter denies. */
  readonly deniedStatus: number
}

/**
 * Compares Weir with another limiter, whose decision shows only in the status of the response. So the
 * check is prepared now, and sent together with that decision after the response.
 */
export function compareAfterResponse<Request extends AppRequest>(
  sent: Pick<ServerResponse, 'once' | 'statusCode'>,
  { request, guard, deniedStatus }: ComparedRequest<Request>,
  warnings: Warnings,
): void {
  const early = prepareEarly(guard, request)
  // Not `finish`: the other limiter also counts requests whose client disconnects.
  sent.once('close', async () => {
    const other: OtherDecision = sent.statusCode === deniedStatus ? 'denied' : 'allowed'
    try {
      const { needsBody, result } = await early
      // A function of the app that has missed the body runs again, now that the body is parsed.
      const prepared = await (needsBody ? guard.prepare(request) : result().prepared)
      await guard.compare(prepared, other)
    } catch (error) {
      warnings.everyMinute(`A request was not compared. ${error}`, 'compare')
    }
  })
}

/**
 * Calls the functions of the app before it can change the request, and before the address of the
 * client is lost with its connection.
 */
function prepareEarly<Request extends AppRequest>(guard: Guard<Request>, request: Request) {
  const prepare = () => {
    const prepared = (async () => guard.prepare(request))()
    // An error is reported after the response. Until then, it must not count as unhandled.
    prepared.catch(() => undefined)
    // `callBeforeBody` would wait for a bare promise, and hide the body from the app meanwhile.
    return { prepared }
  }
  if (guard.callsApp && hasUnreadBody(request.headers, request.body)) {
    return callBeforeBody(request, prepare)
  }
  const result = prepare()
  return { needsBody: false, result: () => result }
}
