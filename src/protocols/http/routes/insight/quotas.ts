import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { QuotaList } from '../../../../insight/allotments/cluster-quotas.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { KeyHash, keysLimit, LISTED_KEYS, optionalText, strictObject } from '../shared-schemas.ts'
import { assertKnownRule } from './query-values.ts'

const QuotaQuery = strictObject({
  rule: optionalText('only the keys of this rule'),
  key: Type.Optional(Type.String({ minLength: 1, description: 'only this key' })),
  limit: keysLimit('keys'),
})

const Quota = Type.Object({
  rule: Type.String(),
  key: Type.Optional(Type.String()),
  key_hash: KeyHash,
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
    warnings: Type.Optional(
      Type.Array(Type.String(), {
        description: 'up to ten features of rules that do not work with quotas, and what applies',
      }),
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; their quotas are not listed',
    }),
  }),
)

/** The quotas of all Envoys, for operators. */
export function addQuotasRoute(
  app: FastifyInstance,
  { status, quotas }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/api/v1/quotas', {
    summary: 'List the quotas of Envoys and their use, on all nodes',
    querystring: QuotaQuery,
    response: { 200: QuotaBody },
    handler: async ({ query: { rule, key, limit = LISTED_KEYS } }, reply) => {
      assertKnownRule(status.book, rule)
      return reply.send(await quotas.list({ rule, key }, Number(limit)))
    },
  })
}
