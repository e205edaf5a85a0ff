import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { RefusalList } from '../../../../insight/keys/refusals/cluster-refusals.ts'
import { decodeCursor } from '../../../../insight/keys/refusals/refusal-cursor.ts'
import { findKeyInUse, findPresentUsage } from '../../../../insight/keys/tiers-of-key.ts'
import type { TopList } from '../../../../insight/keys/top/cluster-top-keys.ts'
import { TOP_ORDERS } from '../../../../insight/keys/top/top-keys.ts'
import { PERIODS_MS, type PeakList } from '../../../../insight/keys/usage/cluster-peaks.ts'
import { type KeyReport, withPresentUsage } from '../../../../insight/keys/usage/cluster-usage.ts'
import { MODES } from '../../../../rules/definition.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { KEY_USAGE } from '../check/usage.ts'
import {
  KeyHash,
  keysLimit,
  LISTED_KEYS,
  NamedTier,
  NoVerdictBody,
  optionalText,
  strictObject,
} from '../shared-schemas.ts'
import { assertKnownRule, assertKnownTier, parseStoredTime, storedTime } from './query-values.ts'

const WRONG_CURSOR = 'after: use `next` of the former answer, or omit it for the latest refusals'

const TopQuery = strictObject({
  rule: optionalText('only the keys of this rule'),
  sort: Type.Optional(
    Type.Enum([...TOP_ORDERS], {
      type: 'string',
      description: 'refused (the default): the keys refused most; used: those that used most',
    }),
  ),
  limit: keysLimit('keys of each rule'),
})

const TopKey = Type.Object({
  key: Type.Optional(Type.String()),
  key_hash: KeyHash,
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

const RefusalQuery = strictObject({
  rule: optionalText('only the refusals of this rule'),
  after: optionalText('`next` of the former answer; default: the latest refusals'),
})

const RefusalBody = Type.Unsafe<RefusalList>(
  Type.Object({
    refusals: Type.Array(
      Type.Object({
        time: Type.String({ description: 'in UTC' }),
        node: Type.String({ description: 'the node that received the check' }),
        rule: Type.String(),
        key: Type.Optional(Type.String()),
        key_hash: optionalText('what the log has of the key'),
        reason: Type.String({ description: 'as in the answer to the check' }),
        limit: Type.Integer(),
        retryAfterMs: Type.Integer(),
        owner: Type.String({ description: 'the node that owns the key' }),
        trace_id: optionalText('of the request, if it had the header traceparent'),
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

const UsageQuery = strictObject({
  rule: Type.String(),
  key: Type.String({ minLength: 1 }),
  tier: NamedTier,
  since: storedTime(SINCE),
})

const PERIODS = Object.keys(PERIODS_MS) as (keyof typeof PERIODS_MS)[]
const PeaksQuery = strictObject({
  rule: Type.String(),
  per: Type.Optional(Type.Enum(PERIODS, { type: 'string', description: 'the default is minute' })),
  since: storedTime(SINCE),
})

const Peaks = Type.Array(
  Type.Object({
    key: Type.String({
      description: 'its text if it was used lately, else what the log has of it',
    }),
    most: Type.Integer({ description: 'tokens in one period, refused checks included' }),
    startMs: Type.Integer({ description: 'when that period began, since 1970' }),
    usual: Type.Number({ description: 'the average of the other periods with use' }),
  }),
  { description: 'the highest comes first' },
)

const TargetUse = Type.Object({
  tier: optionalText('absent for the limits of the rule itself'),
  limits: Type.Unknown({ description: 'the present limits, as in a rules file' }),
  rules: Type.Array(Type.String(), { description: 'the rules that have these limits' }),
  cost: Type.Integer({ description: 'the highest default cost of these rules' }),
  canRollOut: Type.Boolean({ description: 'whether a rollout can change these limits' }),
  peaks: Peaks,
  keys: Type.Integer({ description: 'about as many keys have these limits' }),
})

const PeaksBody = Type.Unsafe<PeakList>(
  Type.Object({
    peaks: Peaks,
    keys: Type.Integer({ description: 'about as many keys of the rule are in use' }),
    targets: Type.Array(TargetUse, {
      description:
        'the same for the rule or each used tier, without keys that have their own limits',
    }),
    storedSince: optionalText('with `per=minute`: before this time only hours are stored'),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered or store no usage',
    }),
  }),
)

const UsageBody = Type.Unsafe<KeyReport>(
  Type.Object({
    present: Type.Optional(
      Type.Object(
        {
          ...KEY_USAGE,
          isTierAssumed: Type.Optional(Type.Boolean()),
          noVerdict: Type.Optional(NoVerdictBody),
        },
        { description: 'what the limits of the key count at present, as in POST /v1/usage' },
      ),
    ),
    rows: Type.Array(
      Type.Object({
        time: Type.String({ description: 'when the minute or hour began, in UTC' }),
        used: Type.Integer({
          description: 'tokens of admitted checks and penalties, and what settlements have added',
        }),
        refused: Type.Integer({ description: 'refused checks' }),
      }),
      { description: 'the earliest comes first' },
    ),
    used: Type.Integer({ description: 'the sum of the rows' }),
    isUnrecorded: Type.Optional(
      Type.Boolean({
        description: 'present if no use is stored, although the key may have had some',
      }),
    ),
    refused: Type.Integer(),
    usedMore: Type.Integer({
      description: 'tokens that the key may have used in addition, when it was not among the first',
    }),
    refusedMore: Type.Integer({ description: 'the same for refused checks' }),
    storedSince: optionalText('when the stored usage begins, if that is later than asked for'),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered or store no usage',
    }),
  }),
)

/** Who is being limited in the whole cluster. */
export function addKeyRoutes(
  app: FastifyInstance,
  { checks, status, keyInsight }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/api/v1/top', {
    summary: 'List the keys that are refused most, or use most, on all nodes',
    querystring: TopQuery,
    response: { 200: TopBody },
    handler: async ({ query: { rule, sort: order = 'refused', limit = LISTED_KEYS } }, reply) => {
      assertKnownRule(status.book, rule)
      return reply.send(await keyInsight.top.list({ order, rule, length: Number(limit) }))
    },
  })

  addRoute(app, 'GET', '/api/v1/usage', {
    summary: 'Show what a key has used in the last 30 days, on all nodes',
    querystring: UsageQuery,
    response: { 200: UsageBody },
    handler: async ({ query: { rule, key, tier, since = SINCE } }, reply) => {
      assertKnownRule(status.book, rule)
      assertKnownTier(status.book, rule, tier)
      const found = await findKeyInUse({ checks, status }, { rule, key, tier })
      const [stored, present] = await Promise.all([
        keyInsight.usage.find(
          rule,
          status.book.countedKey(rule, found.key),
          parseStoredTime(since),
        ),
        findPresentUsage({ checks, status }, { rule, key: found.key }, found),
      ])
      return reply.send(withPresentUsage(stored, present))
    },
  })

  addRoute(app, 'GET', '/api/v1/usage/peaks', {
    summary: 'List the keys that have used most in one minute, hour or day, on all nodes',
    querystring: PeaksQuery,
    response: { 200: PeaksBody },
    handler: async ({ query: { rule, per = 'minute', since = SINCE } }, reply) => {
      assertKnownRule(status.book, rule)
      return reply.send(await keyInsight.peaks.find(rule, parseStoredTime(since), per))
    },
  })

  addRoute(app, 'GET', '/api/v1/refusals', {
    summary: 'List the latest refusals of all nodes, one for each key and minute',
    querystring: RefusalQuery,
    response: { 200: RefusalBody },
    handler: async ({ query: { rule, after } }, reply) => {
      assertKnownRule(status.book, rule)
      const positions = after === undefined ? undefined : decodeCursor(after)
      if (after !== undefined && positions === undefined) {
        return sendProblem(reply, problem('invalid_request', WRONG_CURSOR))
      }
      return reply.send(await keyInsight.refusals.list(positions, rule))
    },
  })
}
