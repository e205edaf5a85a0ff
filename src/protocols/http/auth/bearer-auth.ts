import { setTimeout as delay } from 'node:timers/promises'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { BearerTokens, Token } from '../../../base/options/bearer-token.ts'
import type { RejectedRequests } from '../../../telemetry/metrics/rejected-requests.ts'
import { type Refusal, unauthorized } from '../../server/auth/data-auth.ts'
import { problem } from '../../server/problem.ts'
import { INVALID_TOKEN_DELAY_MS, INVALID_TOKENS_PENDING_MAX } from '../../server/resource-limits.ts'
import { sendProblem } from '../errors/send-problem.ts'

export interface BearerAuthOptions {
  /** Called for each request, because the tokens may change. */
  readonly tokens: () => BearerTokens
  readonly rejectedRequests: Pick<RejectedRequests, 'countUnauthorized'>
}

const REFUSALS = {
  missing: unauthorized(
    'missing',
    'This server requires a token: send the header "Authorization: Bearer <token>" (weir: --token-file).',
  ),
  wrong: unauthorized(
    'wrong',
    'The token is not valid on this node: send one from its --admin-token-file.',
  ),
} as const

/**
 * Protects the routes of `app`: only requests with a valid token reach them. The token is checked
 * before the body is read. The response to an invalid token is delayed. The number of delayed
 * responses is limited, and further requests with an invalid token are cut off. Requests with a
 * valid token are never delayed.
 */
export function requireBearerToken(
  app: FastifyInstance,
  { tokens, rejectedRequests }: BearerAuthOptions,
): void {
  let pendingCount = 0
  app.addHook('onRequest', async (request, reply) => {
    const verification = tokens().identify(request.headers.authorization)
    if (typeof verification === 'object') {
      TOKENS.set(request, verification)
      const isAllowed = !verification.isReadOnly || READING_METHODS.includes(request.method)
      return isAllowed ? undefined : sendProblem(reply, READ_ONLY_PROBLEM)
    }
    rejectedRequests.countUnauthorized(verification)
    if (verification === 'missing') return sendRefusal(reply, REFUSALS[verification])
    if (pendingCount >= INVALID_TOKENS_PENDING_MAX) {
      reply.hijack()
      request.raw.destroy()
      return reply
    }
    pendingCount += 1
    await delay(INVALID_TOKEN_DELAY_MS)
    pendingCount -= 1
    return sendRefusal(reply, REFUSALS[verification])
  })
}

/** The token of each request. */
const TOKENS = new WeakMap<FastifyRequest, Token>()

const READING_METHODS = ['GET', 'HEAD']

const READ_ONLY_PROBLEM = problem(
  'read_only_token',
  'This token only allows to read: use another one, or remove "read-only" from its line in the --admin-token-file.',
)

/** The name of the token that a request has sent. Empty if it has none. */
export function tokenName(request: FastifyRequest): string {
  return TOKENS.get(request)?.name ?? ''
}

/** Whether the token of a request allows no changes. */
export function isReadOnly(request: FastifyRequest): boolean {
  return TOKENS.get(request)?.isReadOnly ?? false
}

export function sendRefusal(reply: FastifyReply, refusal: Refusal): FastifyReply {
  if (refusal.challenge !== undefined) reply.header('www-authenticate', refusal.challenge)
  return sendProblem(reply, refusal.problem)
}
