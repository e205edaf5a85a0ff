import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { findLimitsOfKey, isInUse } from '../../../../insight/keys/tiers-of-key.ts'
import type { RuleCheck, RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import { secondKeyOf } from '../../../../runtime/checks/address-keys.ts'
import { ANY_LIMITS } from '../../../../runtime/checks/last-limits.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendProblem } from '../../errors/send-problem.ts'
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
  hasUnknownLimits: Type.Optional(
    Type.Boolean({ description: 'the key may have other limits than those in this answer' }),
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
      const refusal = await status.startGuard?.whyNoChanges()
      if (refusal !== undefined) return sendProblem(reply, problem('not_stored', refusal))
      const check = { ...toRuleCheck(body), cost: 0 }
      const key = secondKeyOf(status.book, 'reset', check)
      const all = key === undefined ? [check] : [check, { ...check, key }]
      const ofKeys = await Promise.all(all.map((one) => findLimitsOfKey({ checks, status }, one)))
      const found = ofKeys.flatMap(({ tiers }) => tiers)
      const tiers = [...new Set(found.map(({ tier }) => tier))]
      const requested = await findRequestedUse(all)
      const isCountedHere =
        tiers.length > 0 ||
        requested !== undefined ||
        ofKeys.some(({ noVerdict }) => noVerdict?.use.length) ||
        (await Promise.all(all.map(isCounted))).includes(true)
      const [first] = tiers
      const ofTiers = tiersToReset(check, tiers).map((tier) => ({ ...check, tier }))
      const ofRequests = { ...check, limits: requested?.limits ?? ANY_LIMITS }
      for (const one of all) backups.noteReset(one)
      const results = await Promise.all(
        [...ofTiers, ...(requested ? [ofRequests] : [])].map((one) => checks.adjust('reset', one)),
      )
      const result =
        results.find(({ type }) => type === 'rejected') ?? (results[0] as RuleCheckResult)
      if (result.type === 'rejected') return sendRejection(reply, result)
      const { counted: isCountedElsewhere, missingRegions } =
        await checks.regionResets.elsewhere(check)
      const counted = isCountedHere || isCountedElsewhere
      const missing = missingRegions.length > 0 && { missingRegions: [...missingRegions] }
      const hasUnknownLimits =
        tiers.length < 2 && ofKeys.some(({ noVerdict, limits }) => noVerdict ?? limits)
      const { matched } = result
      const advice = !hasUnknownLimits &&
        matched?.isBlocked && { advice: unblockAdvice(status.book, matched) }
      if (counted)
        return reply.send({
          ...result,
          counted,
          ...(first && !found[0]?.assumed && { tiers }),
          ...(hasUnknownLimits && { hasUnknownLimits }),
          ...missing,
          ...advice,
        })
      const similarKeys = [...(await keyInsight.search.find(body.rule, body.key))]
      return reply.send({ ...result, counted, ...missing, similarKeys })
    },
  })

  async function findRequestedUse(all: readonly RuleCheck[]) {
    const open = all.filter(({ limits }) => limits === undefined)
    return (await Promise.all(open.map(({ rule, key }) => checks.lastLimits.find(rule, key)))).find(
      Boolean,
    )
  }

  /** If tiers count together, any tier with limits resets the key. The default tier may have none. */
  function tiersToReset({ rule, key, descriptor }: RuleCheck, found: readonly string[]) {
    const { book, nowMs } = status
    if (found.length > 0) return found
    if (book.possibleTiers(rule, descriptor).length === 0) return [undefined]
    const counting = book.inEachTier(rule, key, nowMs).filter(({ counter }) => counter === rule)
    return [counting.some(({ tier }) => tier === book.tierOf(rule)) ? undefined : counting[0]?.tier]
  }

  /** Whether the key has anything that a reset returns. */
  async function isCounted(check: RuleCheck): Promise<boolean> {
    const answer = await checks.peek(check)
    return answer.type === 'answer' && (!answer.allowed || isInUse(status, check, answer))
  }
}
