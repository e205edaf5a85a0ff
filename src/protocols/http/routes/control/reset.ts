import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { explain } from '../../../../insight/keys/explanation.ts'
import type { RuleCheck } from '../../../../rules/evaluation/rule-answer.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { toRuleCheck } from '../check/check-input.ts'
import { AnswerBody, CheckBody } from '../check/check-schema.ts'

const ResetBody = Type.Pick(CheckBody, ['rule', 'key', 'descriptors', 'limits'], {
  additionalProperties: false,
})

const ResetAnswer = Type.Object({
  ...AnswerBody.properties,
  counted: Type.Boolean({
    description: 'false: nothing was counted for this key, so nothing has changed',
  }),
  similarKeys: Type.Optional(
    Type.Array(Type.String(), {
      description: 'if nothing was counted: keys of the rule that contain the text of this one',
    }),
  ),
})

/** Resets a key to its full burst; for operators. */
export function addResetRoute(
  app: FastifyInstance,
  { checks, status, keyInsight }: AdminServerDependencies,
): void {
  addJsonParser(app)
  addRoute(app, 'POST', '/v1/reset', {
    summary: 'Reset a key',
    body: ResetBody,
    response: { 200: ResetAnswer },
    handler: async ({ body }, reply) => {
      const check = { ...toRuleCheck(body), cost: 0 }
      const counted = await isCounted(check)
      const result = await checks.adjust('reset', check)
      if (result.type === 'rejected') return sendRejection(reply, result)
      if (counted) return reply.send({ ...result, counted })
      const similarKeys = [...(await keyInsight.search.find(body.rule, body.key))]
      return reply.send({ ...result, counted, similarKeys })
    },
  })

  /** Whether the key has anything that a reset returns. */
  async function isCounted(check: RuleCheck): Promise<boolean> {
    const answer = await checks.peek(check)
    if (answer.type === 'rejected') return false
    const isInUse = explain(status, check, answer).rules.some(({ limits }) =>
      limits.some(({ inUse }) => inUse > 0),
    )
    return isInUse || !answer.allowed
  }
}
