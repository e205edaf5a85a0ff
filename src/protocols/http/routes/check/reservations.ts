import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { COST_MAX } from '../../../../../cluster/resource-limits.ts'
import { RESERVATION_MS_MAX } from '../../../../core/limiter/settlement.ts'
import { RESERVATION_MS_DEFAULT } from '../../../../runtime/checks/reservations.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { strictObject } from '../shared-schemas.ts'
import { checkContext, toRuleCheck } from './check-input.ts'
import { AnswerBody, CheckBody, CheckHeaders } from './check-schema.ts'
import type { StatusRouteOptions } from './gate.ts'

const Cost = Type.Integer({
  minimum: 0,
  maximum: COST_MAX,
  description: `tokens, a whole number from 0 to ${COST_MAX}`,
})

const ReserveBody = Type.Object(
  {
    ...CheckBody.properties,
    forMs: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: RESERVATION_MS_MAX,
        description: `milliseconds until the reservation expires, from 1 to ${RESERVATION_MS_MAX}; default: ${RESERVATION_MS_DEFAULT}, or how long permits are held`,
      }),
    ),
  },
  { additionalProperties: false, required: ['rule', 'key'] },
)

const SettleBody = strictObject({
  reservation: Type.String({ description: 'the reservation from the response of `/v1/reserve`' }),
  cost: Cost,
})

const ReservedBody = Type.Object({
  ...AnswerBody.properties,
  reservation: Type.Optional(Type.String()),
  expiresInMs: Type.Optional(Type.Integer()),
})

const SettledBody = Type.Object({ ...AnswerBody.properties, again: Type.Boolean() })

/**
 * For work whose cost is known only afterwards: `/v1/reserve` takes an estimated number of tokens,
 * and `/v1/settle` corrects it to the actual cost. The answer is the new state of the key.
 */
export function addReservationRoutes(
  app: FastifyInstance,
  { checks, headers }: StatusRouteOptions,
): void {
  addJsonParser(app)

  addRoute(app, 'POST', '/v1/reserve', {
    summary: 'Reserve tokens before the cost is known',
    headers: CheckHeaders,
    body: ReserveBody,
    response: { 200: ReservedBody },
    handler: async ({ headers: requestHeaders, body: { forMs, ...request } }, reply) => {
      const check = toRuleCheck(request, checkContext(requestHeaders))
      const result = await checks.reserve(check, forMs)
      if (result.type === 'rejected') return sendRejection(reply, result)
      reply.headers(headers.headersFor(result.answer))
      if (result.id === undefined) return reply.send(result.answer)
      const { id, expiresInMs } = result
      return reply.send(Object.assign(result.answer, { reservation: id, expiresInMs }))
    },
  })

  addRoute(app, 'POST', '/v1/settle', {
    summary: 'Settle a reservation with its actual cost',
    body: SettleBody,
    response: { 200: SettledBody },
    handler: async ({ body: { reservation, cost } }, reply) => {
      const result = await checks.settle(reservation, cost)
      if (result.type !== 'settled') return sendRejection(reply, result)
      return reply.send(Object.assign(result.answer, { again: result.again }))
    },
  })
}
