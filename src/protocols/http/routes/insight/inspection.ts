import type { FastifyInstance, FastifyReply } from 'fastify'
import { Type } from 'typebox'
import { findKeyInUse, findPresentUsage } from '../../../../insight/keys/tiers-of-key.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { NamedTier, NoQuery, strictObject } from '../shared-schemas.ts'
import { assertKnownTier } from './query-values.ts'

const KeyParams = strictObject({ key: Type.String() })
const rule = Type.String({ description: 'the name of a rule' })
const RuleQuery = strictObject({ rule, tier: NamedTier })
const KeyQuery = strictObject({ rule, key: Type.String(), tier: NamedTier })

/** What a node knows about a key, its cluster and itself. */
export function addInspectionRoutes(
  app: FastifyInstance,
  { checks, status, overview, keyInsight, keyAllotments }: AdminServerDependencies,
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
    const [present, refusals, allotments] = await Promise.all([
      findPresentUsage({ checks, status }, { rule: ruleName, key }, found),
      keyInsight.keyRefusals.find(name, inspection.key),
      keyAllotments?.find(inspection.hash),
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
