import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { ComparisonList } from '../../../../insight/keys/comparison/cluster-comparison.ts'
import { MODES } from '../../../../rules/definition.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { KeyHash, keysLimit, LISTED_KEYS, optionalText, strictObject } from '../shared-schemas.ts'
import { assertKnownRule } from './query-values.ts'

const ComparisonQuery = strictObject({
  rule: optionalText('only this rule'),
  limit: keysLimit('keys of each rule'),
})

const Count = (description: string) => Type.Integer({ description })
const DIFFERENCES = {
  onlyWeirDenies: Count('checks that Weir denies and the other limiter allows'),
  onlyOtherDenies: Count('checks that Weir allows and the other limiter denies'),
}

const ComparedKey = Type.Object({
  key: optionalText('absent if the request has no value for the key'),
  key_hash: KeyHash,
  ...DIFFERENCES,
  last: Type.Object(
    {
      time: Type.String({ description: 'in UTC' }),
      node: Type.String({ description: 'the node that received the check' }),
      reason: Type.String({
        description: 'why Weir decided so, as in the answer to the check; also in shadow mode',
      }),
      limit: Type.Integer(),
      remaining: Type.Integer(),
    },
    { description: 'the last check that both decided differently' },
  ),
})

const ComparisonBody = Type.Unsafe<ComparisonList>(
  Type.Object({
    rules: Type.Array(
      Type.Object({
        rule: Type.String({ description: 'empty for requests that match no rule' }),
        mode: Type.Optional(Type.Enum([...MODES], { type: 'string' })),
        since: Type.String({ description: 'when the first check was compared, in UTC' }),
        checks: Count('checks with the decision of another limiter'),
        bothAllow: Type.Integer(),
        bothDeny: Type.Integer(),
        ...DIFFERENCES,
        keys: Type.Array(ComparedKey, { description: 'those with most differences come first' }),
      }),
      { description: 'those with most checks come first' },
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; their checks are not counted',
    }),
  }),
)

/** How often the whole cluster and another limiter decide equally. */
export function addComparisonRoute(
  app: FastifyInstance,
  { status, keyInsight }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/api/v1/comparison', {
    summary: 'Compare the decisions of all nodes with those of another limiter',
    querystring: ComparisonQuery,
    response: { 200: ComparisonBody },
    handler: async ({ query: { rule, limit = LISTED_KEYS } }, reply) => {
      assertKnownRule(status.book, rule)
      return reply.send(await keyInsight.comparison.list({ rule, length: Number(limit) }))
    },
  })
}
