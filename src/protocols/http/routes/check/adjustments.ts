import type { FastifyInstance } from 'fastify'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { toRuleCheck } from './check-input.ts'
import { AnswerBody, CheckBody } from './check-schema.ts'

/**
 * Changes to a key that are not checks: `/v1/refund` gives tokens back, `/v1/penalty` takes tokens
 * even above the limit. The answer is the new state of the key.
 */
export function addAdjustmentRoutes(app: FastifyInstance, checks: Checks): void {
  addJsonParser(app)

  for (const [action, url, summary] of [
    ['refund', '/v1/refund', 'Give tokens back'],
    ['penalise', '/v1/penalty', 'Take tokens even above the limit'],
  ] as const) {
    addRoute(app, 'POST', url, {
      summary,
      body: CheckBody,
      response: { 200: AnswerBody },
      handler: async ({ body }, reply) => {
        const result = await checks.adjust(action, toRuleCheck(body))
        return result.type === 'rejected' ? sendRejection(reply, result) : reply.send(result)
      },
    })
  }
}
