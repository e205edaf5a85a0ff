import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyInstance, FastifyReply } from 'fastify'
import type { RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { CHECK_ID_HEADER, USE_IDS_HEADER } from '../../check-id.ts'
import { validatorOf } from '../../client-validators.ts'
import { atEndOfTurn } from '../../end-of-turn.ts'
import type { RateLimitHeaders } from '../../rate-limit-headers.ts'
import { serializerOf } from '../../serializers.ts'
import { STREAM_HEADER, STREAM_PROTOCOL } from '../../stream/protocol.ts'
import { sendRejection } from '../answers/send-result.ts'
import { answerBatch } from './check-batches.ts'
import {
  answerQuestion,
  type ExplanationSources,
  isQuestion,
  type RunCheck,
  withDetails,
} from './check-explanation.ts'
import { checkContext, toCheckInput } from './check-input.ts'
import { AnyCheckBody, CheckHeaders, JointAnswerBody, type SingleCheck } from './check-schema.ts'
import { asksToWait, type HeldRequests } from './held-requests.ts'
import { isFromProxy, type RecentChecks } from './recent-checks.ts'

export interface CheckRouteOptions extends ExplanationSources {
  readonly headers: RateLimitHeaders
  readonly heldRequests: HeldRequests
  readonly recentChecks: RecentChecks
  readonly streams: { readonly isOffered: boolean }
}

/**
 * `POST /v1/check`: one check, which can have several steps `{"all":[...]}`; a batch
 * `{"checks":[...]}`; or many keys of one rule `{"rule":...,"keys":[...]}`.
 *
 * A denied check is a 200, like an allowed one. Clients retry or throw on 429, and a denial must
 * not look like a failure of the limiter.
 */
export function addCheckRoute(app: FastifyInstance, options: CheckRouteOptions): void {
  const { checks, streams, heldRequests, recentChecks } = options
  addJsonParser(app)

  addRoute(app, 'POST', '/v1/check', {
    summary:
      'Check one key, several rules with one verdict, the facts of a request, a batch of checks, or many keys of one rule',
    headers: CheckHeaders,
    body: AnyCheckBody,
    response: { 200: JointAnswerBody },
    validatorCompiler: ({ httpPart }) => validatorOf(httpPart as 'body' | 'headers'),
    // Compiled at the start. On a full machine, the first checks would wait for a second otherwise.
    serializerCompiler: serializerOf,
    handler: ({ headers, body }, reply) => {
      if ('keys' in body || 'checks' in body) return answerBatch(options, body, headers, reply)
      addOffers(headers, reply)
      const exchange = { headers, body, reply }
      return isQuestion(body) ? handleQuestion(exchange) : handleCheck(exchange)
    },
  })

  /** The ordinary check. */
  async function handleCheck(exchange: Exchange): Promise<void> {
    const { headers, body, reply } = exchange
    const run: RunCheck = (signal) =>
      checks.check(toCheckInput(body, checkContext(headers, signal)))
    const result = await schedule(exchange, run)
    send(reply, withDetails(options, body, result))
  }

  async function handleQuestion(exchange: Exchange): Promise<void> {
    send(exchange.reply, await answerQuestion(options, exchange, (run) => schedule(exchange, run)))
  }

  /** Holds a check that asks to wait. Any other check runs now, and only once for each check id. */
  function schedule({ headers, body, reply }: Exchange, run: RunCheck) {
    if (asksToWait(headers) && body.maxWaitMs) return heldRequests.hold(reply.raw, run)
    return atEndOfTurn(recentChecks.once(headers[CHECK_ID_HEADER], run))
  }

  /** Says how the client can send its next checks: on a stream, or with ids. */
  function addOffers(headers: IncomingHttpHeaders, reply: FastifyReply): void {
    if (headers[STREAM_HEADER] === STREAM_PROTOCOL && streams.isOffered) {
      reply.header(STREAM_HEADER, STREAM_PROTOCOL)
    }
    if (isFromProxy(headers)) reply.header(USE_IDS_HEADER, 'true')
  }

  function send(reply: FastifyReply, result: RuleCheckResult): void {
    if (result.type === 'answer') reply.headers(options.headers.headersFor(result)).send(result)
    else sendRejection(reply, result)
  }
}

/** A request with one check, and its response. */
interface Exchange {
  readonly headers: IncomingHttpHeaders
  readonly body: SingleCheck
  readonly reply: FastifyReply
}
