import type { FastifyReply } from 'fastify'
import { PROBLEM_MEDIA_TYPE, type Problem } from '../../server/problem.ts'

/** Sends a problem as the response. Headers that are already set on the reply are kept. */
export function sendProblem(reply: FastifyReply, body: Problem): FastifyReply {
  return reply.code(body.status).type(PROBLEM_MEDIA_TYPE).serializer(JSON.stringify).send(body)
}
