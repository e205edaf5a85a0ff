import type { FastifyInstance, FastifyReply } from 'fastify'
import { Type } from 'typebox'
import {
  presentLimitsOfKey,
  presentLimitsOfRule,
  presentLimitsOfTier,
} from '../../../../insight/keys/present-limits.ts'
import { findRefusingLimit } from '../../../../insight/keys/refusing-limit.ts'
import { findKeyInUse, findPresentUsage } from '../../../../insight/keys/tiers-of-key.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { NamedTier, NoQuery, optionalText, strictObject } from '../shared-schemas.ts'
import { assertKnownRule, assertKnownTier } from './query-values.ts'

const KeyParams = strictObject({ key: Type.String() })
const rule = Type.String({ description: 'the name of a rule' })
const RuleQuery = strictObject({ rule, tier: NamedTier })
const KeyQuery = strictObject({ rule, key: Type.String(), tier: NamedTier })
const TargetQuery = strictObject({
  rule: optionalText('the name of a rule'),
  key: optionalText('without it, the limits of the rule'),
  tier: optionalText('without a rule, the limits of this tier; with a key, its tier'),
})

/** What a node knows about a key, its cluster and itself. */
export function addInspectionRoutes(
  app: FastifyInstance,
  { checks, status, limits: managed, overview, keyInsight, keyAllotments }: AdminServerDependencies,
): void {
  const inspect = async (
    reply: FastifyReply,
    ruleName: string,
    written: string,
    named?: string,
  ) => {
    assertKnownTier(status.book, ruleName, named)
    const found = await findKeyInUse(
      { checks, status },
      { rule: ruleName, key: written, tier: named },
    )
    const { key, tiers, limits, noVerdict } = found
    const inspection = status.inspect(ruleName, key, undefined, found.tier, limits)
    if ('type' in inspection) {
      return sendProblem(reply, problem(inspection.code, inspection.detail))
    }
    const { rule: name, tier, override, rollout } = inspection
    const source = override === undefined ? undefined : { key: override }
    const change = status.book.changeOf({ rule: { name }, tier, override: source })
    const [present, refusals, allotments, answer, blockedForMs] = await Promise.all([
      findPresentUsage({ checks, status }, { rule: ruleName, key }, found),
      keyInsight.keyRefusals.find(name, inspection.key),
      keyAllotments?.find(inspection.hash),
      checks.suppose({ rule: ruleName, key, tier: found.tier, limits }),
      checks.blockedForMs(ruleName, key),
    ])
    // `change` describes the former limits. It is left out if the key already has those of a
    // rollout.
    return reply.send({
      ...inspection,
      ...(!rollout?.canary && { change }),
      ...(tiers.length > 0 && { tiers }),
      ...(tier !== undefined && { possibleTiers: status.book.possibleTiers(name) }),
      lastLimits: limits,
      noVerdict,
      usage: present?.usage,
      ...(answer.type === 'answer' && {
        refusing: findRefusingLimit(status.book, answer, status.nowMs),
      }),
      ...(blockedForMs > 0 && { blockedForMs }),
      refusals,
      parts: allotments,
    })
  }

  addRoute(app, 'GET', '/api/v1/debug', {
    summary: 'Show the counts that this node has for a key',
    querystring: KeyQuery,
    handler: ({ query }, reply) => inspect(reply, query.rule, query.key, query.tier),
  })

  // Clients and proxies remove the keys `.` and `..` from a path.
  addRoute(app, 'GET', '/api/v1/debug/:key', {
    summary: 'The same, with the key in the path',
    params: KeyParams,
    querystring: RuleQuery,
    handler: ({ params, query }, reply) => inspect(reply, query.rule, params.key, query.tier),
  })

  addRoute(app, 'GET', '/api/v1/present-limits', {
    summary: 'Show the limits that a change of a key, a rule or a tier would replace',
    querystring: TargetQuery,
    handler: async ({ query: { rule, key, tier } }, reply) => {
      const { book } = status
      if (rule === undefined) return reply.send(presentLimitsOfTier(book, tier ?? ''))
      assertKnownRule(book, rule)
      if (!key) return reply.send(presentLimitsOfRule(book, rule))
      assertKnownTier(book, rule, tier)
      const target = { rule, key, ...(tier !== undefined && { tier }) }
      return reply.send(await presentLimitsOfKey({ checks, status, limits: managed }, target))
    },
  })

  addRoute(app, 'GET', '/api/v1/cluster', {
    summary: 'Show the members',
    querystring: NoQuery,
    handler: (_request, reply) => {
      reply.send(status.cluster())
    },
  })

  addRoute(app, 'GET', '/api/v1/status', {
    summary: 'Show the status that weir doctor checks',
    querystring: NoQuery,
    handler: async (_request, reply) => reply.send(await overview.health.status()),
  })
}
