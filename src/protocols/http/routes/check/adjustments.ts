import type { FastifyInstance } from 'fastify'
import { type Static, Type } from 'typebox'
import { AGE_MS_MAX } from '../../../../core/limiter/check.ts'
import type { RuleCheck } from '../../../../rules/evaluation/rule-answer.ts'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { strictObject } from '../shared-schemas.ts'
import { toRuleCheck } from './check-input.ts'
import { AnswerBody, CheckBody } from './check-schema.ts'

export const RefundBody = strictObject({
  ...CheckBody.properties,
  ageMs: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: AGE_MS_MAX,
      description: `milliseconds since the answer of the check, a whole number from 0 to ${AGE_MS_MAX}; it says which permit returns`,
    }),
  ),
})

export function toAdjustment(body: Static<typeof RefundBody>): RuleCheck {
  return { ...toRuleCheck(body), ageMs: body.ageMs }
}

/**
 * Changes to a key that are not checks: `/v1/refund` gives tokens back, `/v1/penalty` takes tokens
 * even above the limit. The answer is the new state of the key.
 */
export function addAdjustmentRoutes(app: FastifyInstance, checks: Checks): void {
  addJsonParser(app)

  for (const [action, url, summary, schema] of [
    ['refund', '/v1/refund', 'Give tokens back', RefundBody],
    ['penalise', '/v1/penalty', 'Take tokens even above the limit', CheckBody],
  ] as const) {
    addRoute(app, 'POST', url, {
      summary,
      body: schema as typeof RefundBody,
      response: { 200: AnswerBody },
      handler: async ({ body }, reply) => {
        const result = await checks.adjust(action, toAdjustment(body))
        return result.type === 'rejected' ? sendRejection(reply, result) : reply.send(result)
      },
    })
  }
}
