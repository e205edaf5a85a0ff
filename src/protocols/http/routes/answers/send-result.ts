import type { FastifyReply } from 'fastify'
import type { Rejection } from '../../../../core/limiter/check.ts'
import { PRIORITY_HEADER } from '../../../../rules/priority.ts'
import { OVERLOADED_RETRY_AFTER_S } from '../../../../runtime/checks/check-shedding.ts'
import type { Unsettled } from '../../../../runtime/checks/reservations.ts'
import { problem } from '../../../server/problem.ts'
import { sendProblem } from '../../errors/send-problem.ts'

/** Sends why a check was not decided, as a problem. */
export function sendRejection(
  reply: FastifyReply,
  { type, code, detail }: Rejection | Unsettled,
): FastifyReply {
  if (code === 'overloaded') reply.header('retry-after', OVERLOADED_RETRY_AFTER_S)
  // The request was accepted, but its check was rejected, usually because its rule has a lower
  // priority. The header tells the client that its other checks may still be answered.
  if (type === 'rejected' && code === 'overloaded') reply.header(PRIORITY_HEADER, 'low')
  return sendProblem(reply, problem(code, detail))
}
