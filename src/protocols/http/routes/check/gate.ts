import type { FastifyInstance, FastifyRequest } from 'fastify'
import { hasRawBytes } from '../../../../base/byte-text.ts'
import type { RuleCheck } from '../../../../rules/evaluation/rule-answer.ts'
import {
  otherDecisionOf,
  queryReader,
  traceparentOf,
} from '../../../../rules/matching/field-readers.ts'
import { keyOfBytes } from '../../../../rules/matching/key-template.ts'
import { priorityIn } from '../../../../rules/priority.ts'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import { problem } from '../../../server/problem.ts'
import { BODY_BYTES_MAX } from '../../../server/resource-limits.ts'
import { addRoute } from '../../add-route.ts'
import { validatorOf } from '../../client-validators.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import type { RateLimitHeaders } from '../../rate-limit-headers.ts'
import { sendStatusResponse } from '../answers/status-response.ts'
import { timeoutIn } from './check-input.ts'
import { GateQuery } from './check-schema.ts'

const DESCRIPTOR_PREFIX = 'descriptor.'
const TOO_LARGE_DETAIL = `query: a check can have at most ${BODY_BYTES_MAX} bytes: send fewer or shorter descriptors`
/** A proxy may pass on a client's header. With a shorter timeout, that client could make nodes skip a healthy owner. */
const TIMEOUT_MS_MIN = 250

export interface StatusRouteOptions {
  readonly checks: Checks
  readonly headers: RateLimitHeaders
}

/**
 * `ANY /v1/gate?rule=&key=&cost=&descriptor.NAME=`: the decision as a status, for callers that only
 * read the status. A body is ignored. No header is a descriptor: proxies pass on those of clients.
 */
export function addGateRoute(app: FastifyInstance, { checks, headers }: StatusRouteOptions): void {
  addRoute(app, 'ANY', '/v1/gate', {
    summary: 'Check a key; the status is the answer. The query can have descriptor.NAME=VALUE',
    querystring: GateQuery,
    validatorCompiler: () => validatorOf('gate'),
    handler: (request, reply) => {
      const { rule, key, cost } = request.query
      const descriptor = descriptorReader(request.query)
      if (descriptor !== undefined && request.url.length > BODY_BYTES_MAX) {
        return sendProblem(reply, problem('body_too_large', TOO_LARGE_DETAIL))
      }
      const check = namedCheck(request, rule, key, parseCost(cost), descriptor, timeoutOf(request))
      const outcome = checks.check(check)
      return sendStatusResponse(reply, outcome, { headers, allowedStatus: 204 })
    },
  })
}

/** An invalid header is ignored, because a proxy may admit a request whose check has failed. */
function timeoutOf({ headers }: Pick<FastifyRequest, 'headers'>): number | undefined {
  const timeoutMs = timeoutIn(headers)
  return timeoutMs && Math.max(TIMEOUT_MS_MIN, timeoutMs)
}

/** Undefined if the query has no descriptors. */
function descriptorReader(query: Readonly<Record<string, string>>): RuleCheck['descriptor'] {
  for (const parameter in query) {
    if (parameter.startsWith(DESCRIPTOR_PREFIX)) return (name) => query[DESCRIPTOR_PREFIX + name]
  }
  return undefined
}

/** A check whose rule and key are in the query. */
export function namedCheck(
  { headers, url }: Pick<FastifyRequest, 'headers' | 'url'>,
  rule: string,
  key: string,
  cost: number | undefined,
  descriptor?: RuleCheck['descriptor'],
  timeoutMs?: number,
): RuleCheck {
  const traceparent = traceparentOf(headers)
  const compare = otherDecisionOf(headers)
  return {
    rule,
    key: keyInQuery(url, key),
    cost,
    descriptor,
    timeoutMs,
    traceparent,
    compare,
    priority: priorityIn(headers),
  }
}

/** The router leaves a value encoded if it is not UTF-8, so `%FC` would be the key of `%25FC`. */
function keyInQuery(url: string, parsed: string): string {
  if (!parsed.includes('%')) return parsed
  const text = queryReader(url)('key') ?? parsed
  return hasRawBytes(text) ? keyOfBytes(text) : parsed
}

/** Undefined: the default cost of the rule. */
export function parseCost(digits: string | undefined): number | undefined {
  return digits === undefined ? undefined : Number(digits)
}
