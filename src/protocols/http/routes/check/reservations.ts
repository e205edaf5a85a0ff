import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { COST_MAX } from '../../../../../cluster/wire/resource-limits.ts'
import { RESERVATION_MS_MAX } from '../../../../core/limiter/adjustments/settlement.ts'
import type { UsedTokens } from '../../../../runtime/checks/reservations.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { strictObject } from '../shared-schemas.ts'
import { checkContext, toNamedCheck, withSteps } from './check-input.ts'
import {
  CheckHeaders,
  excluded,
  JointAnswerBody,
  MaxWait,
  namedBody,
  Usage,
} from './check-schema.ts'
import type { StatusRouteOptions } from './gate.ts'
import { asksToWait, type HeldRequests } from './held-requests.ts'

const Cost = Type.Integer({
  minimum: 0,
  maximum: COST_MAX,
  description: `tokens, a whole number from 0 to ${COST_MAX}`,
})

export const ReserveBody = namedBody({
  forMs: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: RESERVATION_MS_MAX,
      description: `milliseconds until the reservation expires, from 1 to ${RESERVATION_MS_MAX}; default: ${RESERVATION_MS_MAX}`,
    }),
  ),
  maxWaitMs: Type.Optional(MaxWait),
  usage: Type.Optional(Usage),
})

type Settlement = { readonly reservation: string } & (
  | { readonly cost: number }
  | { readonly costs: Readonly<Record<string, number>> }
)

export const SettleBody = Type.Unsafe<Settlement>({
  ...strictObject({
    reservation: Type.String({ description: 'the reservation from the response of `/v1/reserve`' }),
    cost: Type.Optional(Cost),
    costs: Type.Optional(
      Type.Unsafe({
        type: 'object',
        additionalProperties: Cost,
        description: 'in place of cost: tokens by the name of the rule, such as {"tokens":1200}',
      }),
    ),
  }),
  if: { type: 'object', required: ['costs'] },
  // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
  then: { type: 'object', properties: { cost: excluded('cannot be beside "costs": remove one') } },
  else: { required: ['cost'] },
})

export function usedTokensOf(settlement: Settlement): UsedTokens {
  return 'cost' in settlement ? settlement.cost : settlement.costs
}

const ReservedBody = Type.Object({
  ...JointAnswerBody.properties,
  reservation: Type.Optional(Type.String()),
  expiresInMs: Type.Optional(Type.Integer()),
})

const SettledBody = Type.Object({ ...JointAnswerBody.properties, again: Type.Boolean() })

/**
 * For work whose cost is known only afterwards: `/v1/reserve` takes an estimated number of tokens,
 * and `/v1/settle` corrects it to the actual cost. The answer is the new state of the key.
 */
export function addReservationRoutes(
  app: FastifyInstance,
  { checks, headers, heldRequests }: StatusRouteOptions & { readonly heldRequests: HeldRequests },
): void {
  addJsonParser(app)

  addRoute(app, 'POST', '/v1/reserve', {
    summary: 'Reserve tokens before the cost is known',
    headers: CheckHeaders,
    body: ReserveBody,
    response: { 200: ReservedBody },
    handler: async ({ headers: requestHeaders, body: { forMs, ...request } }, reply) => {
      const reserve = (signal?: AbortSignal) =>
        checks.reserve(toNamedCheck(request, checkContext(requestHeaders, signal)), forMs)
      const waits = asksToWait(requestHeaders) && Boolean(request.maxWaitMs)
      const result = await (waits ? heldRequests.hold(reply.raw, reserve) : reserve())
      if (result.type === 'rejected') return sendRejection(reply, result)
      const answer = withSteps(result.answer)
      reply.headers(headers.headersFor(answer))
      if (result.id === undefined) return reply.send(answer)
      const { id, expiresInMs } = result
      return reply.send(Object.assign(answer, { reservation: id, expiresInMs }))
    },
  })

  addRoute(app, 'POST', '/v1/settle', {
    summary: 'Settle a reservation with its actual cost',
    body: SettleBody,
    response: { 200: SettledBody },
    handler: async ({ body }, reply) => {
      const result = await checks.settle(body.reservation, usedTokensOf(body))
      if (result.type !== 'settled') return sendRejection(reply, result)
      return reply.send(Object.assign(withSteps(result.answer), { again: result.again }))
    },
  })
}
