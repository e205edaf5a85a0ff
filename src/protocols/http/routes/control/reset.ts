import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { findTiersOfKey, isInUse } from '../../../../insight/keys/tiers-of-key.ts'
import type { RuleCheck } from '../../../../rules/evaluation/rule-answer.ts'
import { secondKeyOf } from '../../../../runtime/checks/address-keys.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { toRuleCheck } from '../check/check-input.ts'
import { AnswerBody, CheckBody } from '../check/check-schema.ts'
import { unblockAdvice } from './unblock-advice.ts'

const ResetBody = Type.Pick(CheckBody, ['rule', 'key', 'descriptors', 'limits'], {
  additionalProperties: false,
})

const ResetAnswer = Type.Object({
  ...AnswerBody.properties,
  counted: Type.Boolean({
    description: 'false: nothing was counted for this key, so nothing has changed',
  }),
  tiers: Type.Optional(
    Type.Array(Type.String(), {
      description: 'without a value for the tier: the tiers in which the key had counts',
    }),
  ),
  missingRegions: Type.Optional(
    Type.Array(Type.String(), {
      description: 'with limits per region: the regions that have not confirmed the reset',
    }),
  ),
  advice: Type.Optional(
    Type.String({ description: 'if a limit of 0 blocks the key: how to end the block' }),
  ),
  similarKeys: Type.Optional(
    Type.Array(Type.String(), {
      description: 'if nothing was counted: keys of the rule that contain the text of this one',
    }),
  ),
})

/** Resets a key to its full burst; for operators. */
export function addResetRoute(
  app: FastifyInstance,
  { checks, status, keyInsight, backups }: AdminServerDependencies,
): void {
  addJsonParser(app)
  addRoute(app, 'POST', '/v1/reset', {
    summary: 'Reset a key',
    body: ResetBody,
    response: { 200: ResetAnswer },
    handler: async ({ body }, reply) => {
      const check = { ...toRuleCheck(body), cost: 0 }
      const key = secondKeyOf('reset', check)
      const all = key === undefined ? [check] : [check, { ...check, key }]
      const found = (
        await Promise.all(all.map((one) => findTiersOfKey({ checks, status }, one)))
      ).flat()
      const tiers = [...new Set(found.map(({ tier }) => tier))]
      const isCountedHere =
        tiers.length > 0 || (await Promise.all(all.map(isCounted))).includes(true)
      const [first, ...others] = tiers
      for (const one of all) backups.noteReset(one)
      const [result] = await Promise.all([
        checks.adjust('reset', { ...check, tier: first }),
        ...others.map((tier) => checks.adjust('reset', { ...check, tier })),
      ])
      if (result.type === 'rejected') return sendRejection(reply, result)
      const { counted: isCountedElsewhere, missingRegions } =
        await checks.regionResets.elsewhere(check)
      const counted = isCountedHere || isCountedElsewhere
      const missing = missingRegions.length > 0 && { missingRegions: [...missingRegions] }
      const { matched } = result
      const advice = matched?.isBlocked && { advice: unblockAdvice(status.book, matched) }
      if (counted)
        return reply.send({
          ...result,
          counted,
          ...(first && !found[0]?.assumed && { tiers }),
          ...missing,
          ...advice,
        })
      const similarKeys = [...(await keyInsight.search.find(body.rule, body.key))]
      return reply.send({ ...result, counted, ...missing, similarKeys })
    },
  })

  /** Whether the key has anything that a reset returns. */
  async function isCounted(check: RuleCheck): Promise<boolean> {
    const answer = await checks.peek(check)
    return answer.type === 'answer' && (!answer.allowed || isInUse(status, check, answer))
  }
}
