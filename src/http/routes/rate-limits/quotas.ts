import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import { Type } from 'typebox'
import {
  type ClusterQuotas,
  QUOTA_KEYS_MAX,
  type QuotaList,
} from '../../../limited-keys/cluster-quotas.ts'
import { findUnknownRule } from '../../../rules/rule-book.ts'
import type { RunningNode } from '../../../runtime/node-api.ts'
import { sendRejection } from '../answers/send-result.ts'
import { summary } from '../summary.ts'

const KEYS = 10

const QuotaQuery = Type.Object(
  {
    rule: Type.Optional(Type.String({ description: 'only the keys of this rule' })),
    key: Type.Optional(Type.String({ minLength: 1, description: 'only this key' })),
    limit: Type.Optional(
      Type.String({
        pattern: '^([1-9]\\d?|100)$',
        description: `keys, from 1 to ${QUOTA_KEYS_MAX}; default ${KEYS}`,
      }),
    ),
  },
  { additionalProperties: false },
)

const Quota = Type.Object({
  rule: Type.String(),
  key: Type.Optional(Type.String()),
  key_hash: Type.Optional(
    Type.String({ description: 'instead of the key, if the node hashes keys' }),
  ),
  gateway: Type.String({ description: "the address of the Envoy's stream" }),
  node: Type.String({ description: 'the node that has this stream' }),
  share: Type.Number({ description: 'of the rate of the key, from 0 to 1' }),
  rate: Type.Number({ description: 'requests per second that the Envoy may allow' }),
  burst: Type.Number({ description: 'requests that it may allow at once' }),
  allowed: Type.Number({ description: 'requests per second in its last report' }),
  denied: Type.Number({ description: 'requests per second in its last report' }),
})

const QuotaBody = Type.Unsafe<QuotaList>(
  Type.Object({
    quotas: Type.Array(Quota, { description: 'the key with most requests comes first' }),
    more: Type.Boolean({ description: 'whether there are further quotas' }),
    streams: Type.Integer({ description: 'the streams of all Envoys' }),
    unlimited: Type.Array(Type.String(), {
      description: 'up to three kinds of buckets to which no limit applies',
    }),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; their quotas are not listed',
    }),
  }),
)

/** The quotas of all Envoys, for operators. */
export const quotasRoute: FastifyPluginCallbackTypebox<{
  readonly node: Pick<RunningNode, 'book'>
  readonly quotas: Pick<ClusterQuotas, 'list'>
}> = (app, { node, quotas }, done) => {
  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/quotas',
    schema: {
      ...summary('List the quotas of Envoys and their use, on all nodes'),
      querystring: QuotaQuery,
      response: { 200: QuotaBody },
    },
    handler: async ({ query: { rule, key, limit = KEYS } }, reply) => {
      const unknownRule = findUnknownRule(node.book, rule)
      if (unknownRule !== undefined) return sendRejection(reply, unknownRule)
      return reply.send(await quotas.list({ rule, key }, Number(limit)))
    },
  })
  done()
}
