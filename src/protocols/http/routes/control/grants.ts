import type { FastifyInstance, FastifyReply } from 'fastify'
import { Type } from 'typebox'
import { COUNT_MAX } from '../../../../../crdt/sliced-counter.ts'
import { GrantEditor } from '../../../../control/managed/grants/grant-editor.ts'
import { type GrantPage, listGrants } from '../../../../control/managed/grants/grant-view.ts'
import { CALENDAR_UNITS } from '../../../../rules/values/calendar-unit.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { CheckBody } from '../check/check-schema.ts'
import { assertKnownRule } from '../insight/query-values.ts'
import { optionalText, strictObject } from '../shared-schemas.ts'
import { acceptedEdit, editOptions } from './edit-request.ts'
import { ABOUT_CHANGE, EditQuery, HistoryQuery, pageLength, REPLICATION } from './limit-schema.ts'

const PATH = '/api/v1/grants'
const ID_LENGTH_MAX = 128

const { rule, key, descriptors, limits } = CheckBody.properties
const { reason } = ABOUT_CHANGE
const id = Type.String({
  minLength: 1,
  maxLength: ID_LENGTH_MAX,
  description: 'a text of your choice, such as the number of an order; a key gets each id once',
})
const amount = Type.Integer({ minimum: 1, maximum: COUNT_MAX, description: 'the extra tokens' })
const keyHash = optionalText('instead of the key, if only its hash is stored')

const GrantBody = strictObject({
  id,
  rule,
  key,
  amount,
  per: Type.Optional(
    Type.Enum([...CALENDAR_UNITS], {
      type: 'string',
      description: 'the calendar limit to raise, if there are several',
    }),
  ),
  billing_day: optionalText('the date that the checks of the key have, such as 2026-01-31'),
  tier: optionalText('the tier of the key, if the tiers renew at different times'),
  descriptors,
  limits,
  reason,
})

const RevokeBody = strictObject({ id, rule, key: Type.Optional(key), key_hash: keyHash, reason })

const StoredGrant = Type.Object({
  id,
  rule: Type.String(),
  key: Type.Optional(Type.String()),
  key_hash: keyHash,
  amount,
  per: Type.String({ description: 'the unit of the limit that it raises' }),
  expires: Type.String({ description: 'when that limit renews, in UTC' }),
  state: Type.Enum(['active', 'inactive', 'ended', 'revoked'], { type: 'string' }),
  reason: Type.String(),
  author: Type.String(),
  changed: Type.String({ description: 'when it was given or revoked, in UTC' }),
})

const EditedBody = Type.Object({
  grant: Type.Optional(StoredGrant),
  changes: Type.Array(Type.String(), { description: 'empty if the call is a repetition' }),
  warnings: Type.Array(Type.String()),
  ...REPLICATION,
})

const ListQuery = strictObject({
  ...HistoryQuery.properties,
  after: Type.Optional(
    Type.String({
      pattern: '^\\d{1,9}$',
      description: '`next` of the page before, from this node',
    }),
  ),
  rule: optionalText('only the grants of this rule'),
  key: optionalText('only the grants of this key, also those that have ended or are revoked'),
})

const ListBody = Type.Unsafe<GrantPage>(
  Type.Object({ grants: Type.Array(StoredGrant), next: optionalText('absent on the last page') }),
)

/** Extra tokens for a key, until its quota renews. */
export function addGrantRoutes(
  app: FastifyInstance,
  { limits: managed, driver }: AdminServerDependencies,
): void {
  const editor = new GrantEditor(managed, driver)
  addJsonParser(app)

  addRoute(app, 'GET', PATH, {
    summary: 'List the grants that have not ended',
    querystring: ListQuery,
    response: { 200: ListBody },
    handler: ({ query }, reply) => {
      const page = listGrants(managed, { ...query, limit: pageLength(query.limit) })
      if (page.grants.length === 0) assertKnownRule(managed.book, query.rule)
      reply.send(page)
    },
  })

  addRoute(app, 'POST', PATH, {
    summary: 'Give a key extra tokens until its quota renews',
    querystring: EditQuery,
    body: GrantBody,
    response: { 200: EditedBody, 201: EditedBody, 202: EditedBody },
    handler: async (request, reply) => {
      const { body, query } = request
      const options = { ...editOptions(request), reason: query.reason ?? body.reason }
      return sendGrant(reply, editor.grant(body, options), 201)
    },
  })

  addRoute(app, 'POST', `${PATH}/revoke`, {
    summary: 'Take a grant back',
    querystring: EditQuery,
    body: RevokeBody,
    response: { 200: EditedBody, 202: EditedBody },
    handler: async (request, reply) => {
      const { body, query } = request
      const options = { ...editOptions(request), reason: query.reason ?? body.reason }
      return sendGrant(reply, editor.revoke(body, options), 200)
    },
  })
}

async function sendGrant(
  reply: FastifyReply,
  edit: ReturnType<GrantEditor['grant']>,
  statusOfChange: number,
): Promise<FastifyReply> {
  const result = await acceptedEdit(reply, edit)
  if (result === undefined) return reply
  const { grant, changes, warnings, acknowledgement } = result
  const { missing, isReplicated: replicated } = acknowledgement ?? {}
  if (replicated === false) reply.code(202)
  else if (replicated && changes.length > 0) reply.code(statusOfChange)
  return reply.send({ grant, changes, warnings, missing, replicated })
}
