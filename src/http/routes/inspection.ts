import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import type { FastifyReply } from 'fastify'
import { Type } from 'typebox'
import type { KeyRefusals } from '../../limited-keys/refusals/key-refusals.ts'
import type { ClusterHealth } from '../../runtime/health/cluster-health.ts'
import type { RunningNode } from '../../runtime/node-api.ts'
import type { KeyParts } from '../../runtime/status/key-parts.ts'
import { problem } from '../../server/problem.ts'
import { sendProblem } from '../errors/send-problem.ts'
import { summary } from './summary.ts'

const STRICT = { additionalProperties: false }
const NoQuery = Type.Object({}, STRICT)
const KeyParams = Type.Object({ key: Type.String() }, STRICT)
const rule = Type.String({ description: 'the name of a rule' })
const RuleQuery = Type.Object({ rule }, STRICT)
const KeyQuery = Type.Object({ rule, key: Type.String() }, STRICT)
const GET = ['GET', 'HEAD']

export interface InspectionOptions {
  readonly node: RunningNode
  readonly health: Pick<ClusterHealth, 'status'>
  readonly keyRefusals: Pick<KeyRefusals, 'find'>
  readonly keyParts: Pick<KeyParts, 'find'> | undefined
}

/** What a node knows about a key, its cluster and itself. */
export const inspectionRoutes: FastifyPluginCallbackTypebox<InspectionOptions> = (
  app,
  { node, health, keyRefusals, keyParts },
  done,
) => {
  const inspect = async (reply: FastifyReply, ruleName: string, key: string) => {
    const inspection = node.inspect(ruleName, key)
    if ('type' in inspection) {
      return sendProblem(reply, problem(inspection.code, inspection.detail))
    }
    const { rule: name, tier, override, rollout } = inspection
    const source = override === undefined ? undefined : { key: override }
    const change = node.book.changeOf({ rule: { name }, tier, override: source })
    const [refusals, parts] = await Promise.all([
      keyRefusals.find(name, key),
      keyParts?.find(inspection.hash),
    ])
    // The change is not about the new limits, which the rollout describes.
    return reply.send({ ...inspection, ...(!rollout?.canary && { change }), refusals, parts })
  }

  app.route({
    method: GET,
    url: '/api/v1/debug',
    schema: {
      ...summary('Show the counts that this node has for a key'),
      querystring: KeyQuery,
    },
    handler: ({ query }, reply) => inspect(reply, query.rule, query.key),
  })

  // Clients and proxies remove the keys `.` and `..` from a path.
  app.route({
    method: GET,
    url: '/api/v1/debug/:key',
    schema: {
      ...summary('The same, with the key in the path'),
      params: KeyParams,
      querystring: RuleQuery,
    },
    handler: ({ params, query }, reply) => inspect(reply, query.rule, params.key),
  })

  app.route({
    method: GET,
    url: '/api/v1/cluster',
    schema: { ...summary('Show the members'), querystring: NoQuery },
    handler: (_request, reply) => {
      reply.send(node.cluster())
    },
  })

  app.route({
    method: GET,
    url: '/api/v1/status',
    schema: {
      ...summary('Show the status that weir doctor checks'),
      querystring: NoQuery,
    },
    handler: async (_request, reply) => reply.send(await health.status()),
  })
  done()
}
