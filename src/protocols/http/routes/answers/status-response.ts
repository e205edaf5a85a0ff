import type { FastifyReply } from 'fastify'
import type { RuleAnswer, RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import { type Problem, problem } from '../../../server/problem.ts'
import { atEndOfTurn } from '../../end-of-turn.ts'
import { deniedCheckProblem } from '../../errors/denial-problem.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import type { RateLimitHeaders } from '../../rate-limit-headers.ts'
import { sendRejection } from './send-result.ts'

export interface StatusResponseOptions {
  readonly headers: RateLimitHeaders
  readonly allowedStatus: 200 | 204
  /** The status of every denied request. Absent: the status of the problem. */
  readonly deniedStatus?: number | undefined
}

/**
 * Sends the decision as a status, for callers that only read the status. Waits for the end of this
 * turn of the event loop, or for the result if it is still pending.
 */
export async function sendStatusResponse(
  reply: FastifyReply,
  result: RuleCheckResult | Promise<RuleCheckResult>,
  options: StatusResponseOptions,
): Promise<void> {
  sendResult(reply, await atEndOfTurn(result), options)
}

function sendResult(
  reply: FastifyReply,
  result: RuleCheckResult,
  { headers, allowedStatus, deniedStatus }: StatusResponseOptions,
): void {
  if (result.type === 'rejected') {
    sendRejection(reply, result)
    return
  }
  const fields = headers.headersFor(result)
  reply.headers(fields)
  if (result.allowed) {
    reply.code(allowedStatus).send()
    return
  }
  // Required by RFC 9110. Browsers ignore this scheme, and would ask for a password with `Basic`.
  if (deniedStatus === 401) reply.header('www-authenticate', 'RateLimit realm="weir"')
  const denial = toDenialProblem(result, headers, fields)
  sendProblem(reply, deniedStatus === undefined ? denial : { ...denial, status: deniedStatus })
}

function toDenialProblem(
  answer: RuleAnswer,
  headers: RateLimitHeaders,
  fields: Record<string, string>,
): Problem {
  if (answer.missing !== undefined) {
    const detail = `The request has no ${answer.missing}, which rule "${answer.rule}" needs for its key: send it.`
    return problem('key_missing', detail)
  }
  const { reason, retryAfterMs } = answer
  const policy = headers.policyNameFor(answer)
  return deniedCheckProblem({
    reason,
    retryAfterMs,
    policy,
    calendarUnit: headers.calendarUnitFor(answer),
    headers: fields,
    nowMs: headers.nowMs,
  })
}
