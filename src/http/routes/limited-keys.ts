import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import { Type } from 'typebox'
import type { LimitedKeys } from '../../limited-keys/limited-keys.ts'
import type { RefusalList } from '../../limited-keys/refusals/cluster-refusals.ts'
import { decodeCursor } from '../../limited-keys/refusals/refusal-cursor.ts'
import type { TopList } from '../../limited-keys/top/cluster-top-keys.ts'
import { REPORTED_KEYS_MAX, TOP_ORDERS } from '../../limited-keys/top/top-keys.ts'
import { PERIODS_MS, type PeakList } from '../../limited-keys/usage/cluster-peaks.ts'
import type { UsageList } from '../../limited-keys/usage/cluster-usage.ts'
import { MODES } from '../../rules/definition.ts'
import { findUnknownRule } from '../../rules/rule-book.ts'
import type { RunningNode } from '../../runtime/node-api.ts'
import { problem } from '../../server/problem.ts'
import { sendProblem } from '../errors/send-problem.ts'
import { parseStoredTime, storedTime, WRONG_STORED_TIME } from './stored-time.ts'
import { summary } from './summary.ts'

const KEYS = 10
const WRONG_CURSOR = 'after: use `next` of the former answer, or omit it for the latest refusals'

const TopQuery = Type.Object(
  {
    rule: Type.Optional(Type.String({ description: 'only the keys of this rule' })),
    sort: Type.Optional(
      Type.Enum([...TOP_ORDERS], {
        type: 'string',
        description: 'refused (the default): the keys refused most; used: those that used most',
      }),
    ),
    limit: Type.Optional(
      Type.String({
        pattern: '^([1-9]\\d?|100)$',
        description: `keys of each rule, from 1 to ${REPORTED_KEYS_MAX}; default ${KEYS}`,
      }),
    ),
  },
  { additionalProperties: false },
)

const TopKey = Type.Object({
  key: Type.Optional(Type.String()),
  key_hash: Type.Optional(
    Type.String({ description: 'instead of the key, if the node hashes keys' }),
  ),
  count: Type.Integer({ description: 'refused checks, or tokens of admitted checks' }),
  error: Type.Integer({
    description: 'in 95 % of cases, the true number differs from count by at most this',
  }),
})

const TopBody = Type.Unsafe<TopList>(
  Type.Object({
    minutes: Type.Integer({ description: 'the counts are those of the last minutes' }),
    rules: Type.Array(
      Type.Object({
        rule: Type.String(),
        mode: Type.Optional(
          Type.Enum([...MODES], {
            type: 'string',
            description: 'shadow: the rule would refuse these checks, but allows them',
          }),
        ),
        total: Type.Integer({ description: 'the sum of all keys, also of those not listed' }),
        keys: Type.Array(TopKey, { description: 'the highest count comes first' }),
      }),
      { description: 'the highest total comes first' },
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; their checks are not counted',
    }),
  }),
)

const RefusalQuery = Type.Object(
  {
    rule: Type.Optional(Type.String({ description: 'only the refusals of this rule' })),
    after: Type.Optional(
      Type.String({ description: '`next` of the former answer; default: the latest refusals' }),
    ),
  },
  { additionalProperties: false },
)

const RefusalBody = Type.Unsafe<RefusalList>(
  Type.Object({
    refusals: Type.Array(
      Type.Object({
        time: Type.String({ description: 'in UTC' }),
        node: Type.String({ description: 'the node that received the check' }),
        rule: Type.String(),
        key: Type.Optional(Type.String()),
        key_hash: Type.Optional(Type.String({ description: 'what the log has of the key' })),
        reason: Type.String({ description: 'as in the answer to the check' }),
        limit: Type.Integer(),
        retryAfterMs: Type.Integer(),
        owner: Type.String({ description: 'the node that owns the key' }),
        trace_id: Type.Optional(
          Type.String({ description: 'of the request, if it had the header traceparent' }),
        ),
      }),
      { description: 'the earliest comes first' },
    ),
    next: Type.String({ description: 'the parameter `after` of the next request' }),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; their refusals follow later',
    }),
  }),
)

const SINCE = '24h'

const UsageQuery = Type.Object(
  { rule: Type.String(), key: Type.String({ minLength: 1 }), since: storedTime(SINCE) },
  { additionalProperties: false },
)

const PERIODS = Object.keys(PERIODS_MS) as (keyof typeof PERIODS_MS)[]
const PeaksQuery = Type.Object(
  {
    rule: Type.String(),
    per: Type.Optional(
      Type.Enum(PERIODS, { type: 'string', description: 'the default is minute' }),
    ),
    since: storedTime(SINCE),
  },
  { additionalProperties: false },
)

const PeaksBody = Type.Unsafe<PeakList>(
  Type.Object({
    peaks: Type.Array(
      Type.Object({
        key: Type.String({
          description: 'its text if it was used lately, else what the log has of it',
        }),
        most: Type.Integer({ description: 'tokens in one period, refused checks included' }),
        startMs: Type.Integer({ description: 'when that period began, since 1970' }),
        usual: Type.Number({ description: 'the average of the other periods with use' }),
      }),
      { description: 'the highest comes first' },
    ),
    keys: Type.Integer({ description: 'about as many keys of the rule are in use' }),
    storedSince: Type.Optional(
      Type.String({ description: 'with `per=minute`: before this time only hours are stored' }),
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered or store no usage',
    }),
  }),
)

const UsageBody = Type.Unsafe<UsageList>(
  Type.Object({
    rows: Type.Array(
      Type.Object({
        time: Type.String({ description: 'when the minute or hour began, in UTC' }),
        used: Type.Integer({ description: 'tokens of admitted checks' }),
        refused: Type.Integer({ description: 'refused checks' }),
      }),
      { description: 'the earliest comes first' },
    ),
    used: Type.Integer(),
    refused: Type.Integer(),
    usedMore: Type.Integer({
      description: 'tokens that the key may have used in addition, when it was not among the first',
    }),
    refusedMore: Type.Integer({ description: 'the same for refused checks' }),
    storedSince: Type.Optional(
      Type.String({ description: 'when the stored usage begins, if that is later than asked for' }),
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered or store no usage',
    }),
  }),
)

export interface LimitedKeysOptions {
  readonly node: Pick<RunningNode, 'book'>
  readonly limitedKeys: Pick<LimitedKeys, 'top' | 'refusals' | 'usage' | 'peaks'>
}

/** Who is being limited in the whole cluster. */
export const limitedKeysRoutes: FastifyPluginCallbackTypebox<LimitedKeysOptions> = (
  app,
  { node, limitedKeys },
  done,
) => {
  const findProblem = (rule: string | undefined) => {
    const unknownRule = findUnknownRule(node.book, rule)
    return unknownRule && problem(unknownRule.code, unknownRule.detail)
  }

  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/top',
    schema: {
      ...summary('List the keys that are refused most, or use most, on all nodes'),
      querystring: TopQuery,
      response: { 200: TopBody },
    },
    handler: async ({ query: { rule, sort: order = 'refused', limit } }, reply) => {
      const unknownRule = findProblem(rule)
      if (unknownRule !== undefined) return sendProblem(reply, unknownRule)
      const length = limit === undefined ? KEYS : Number(limit)
      return reply.send(await limitedKeys.top.list({ order, rule, length }))
    },
  })

  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/usage',
    schema: {
      ...summary('Show what a key has used in the last 30 days, on all nodes'),
      querystring: UsageQuery,
      response: { 200: UsageBody },
    },
    handler: async ({ query: { rule, key, since = SINCE } }, reply) => {
      const unknownRule = findProblem(rule)
      if (unknownRule !== undefined) return sendProblem(reply, unknownRule)
      const forMs = parseStoredTime(since)
      if (forMs === undefined) return sendProblem(reply, WRONG_STORED_TIME)
      return reply.send(await limitedKeys.usage.find(rule, key, forMs))
    },
  })

  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/usage/peaks',
    schema: {
      ...summary('List the keys that have used most in one minute, hour or day, on all nodes'),
      querystring: PeaksQuery,
      response: { 200: PeaksBody },
    },
    handler: async ({ query: { rule, per = 'minute', since = SINCE } }, reply) => {
      const unknownRule = findProblem(rule)
      if (unknownRule !== undefined) return sendProblem(reply, unknownRule)
      const forMs = parseStoredTime(since)
      if (forMs === undefined) return sendProblem(reply, WRONG_STORED_TIME)
      return reply.send(await limitedKeys.peaks.find(rule, forMs, per))
    },
  })

  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/refusals',
    schema: {
      ...summary('List the latest refusals of all nodes, one for each key and minute'),
      querystring: RefusalQuery,
      response: { 200: RefusalBody },
    },
    handler: async ({ query: { rule, after } }, reply) => {
      const unknownRule = findProblem(rule)
      if (unknownRule !== undefined) return sendProblem(reply, unknownRule)
      const positions = after === undefined ? undefined : decodeCursor(after)
      if (after !== undefined && positions === undefined) {
        return sendProblem(reply, problem('invalid_request', WRONG_CURSOR))
      }
      return reply.send(await limitedKeys.refusals.list(positions, rule))
    },
  })
  done()
}
