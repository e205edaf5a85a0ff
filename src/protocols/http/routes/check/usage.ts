import type { FastifyInstance } from 'fastify'
import { type Static, Type } from 'typebox'
import { type KeyUsage, USAGE_KEYS_MAX } from '../../../../rules/evaluation/usage.ts'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendRejection } from '../answers/send-result.ts'
import { strictObject } from '../shared-schemas.ts'
import { ownPropertyReader, timeoutIn } from './check-input.ts'
import {
  ConsistencyBody,
  Descriptors,
  KEY_DESCRIPTION,
  Limits,
  RULE_DESCRIPTION,
  UsageBody,
} from './check-schema.ts'

const SUBJECT = { descriptors: Type.Optional(Descriptors), limits: Type.Optional(Limits) }
const KeyBody = strictObject({ key: Type.String({ description: KEY_DESCRIPTION }), ...SUBJECT })
type KeyBody = Static<typeof KeyBody>

export const UsageRequestBody = strictObject({
  rule: Type.String({ description: RULE_DESCRIPTION }),
  // Each keyword of JSON Schema applies only to its own type.
  keys: Type.Array(Type.Unsafe<string | KeyBody>({ ...KeyBody, type: ['string', 'object'] }), {
    maxItems: USAGE_KEYS_MAX,
    description:
      'Each is the text of a key, or an object with the key and its own descriptors or limits.',
  }),
  ...SUBJECT,
  includeBlocked: Type.Optional(
    Type.Boolean({
      description:
        'Also show what blocked keys have used, under the limits that they have without the block.',
    }),
  ),
})

/** The fields of `KeyUsage`. */
export const KEY_USAGE = {
  key: Type.String(),
  tier: Type.Optional(Type.String()),
  unknownTier: Type.Optional(
    Type.Object({ name: Type.String(), similar: Type.Optional(Type.String()) }),
  ),
  usage: Type.Optional(UsageBody),
  consistency: ConsistencyBody,
}

/** `POST /v1/usage`: what keys have used of each limit. It changes nothing. */
export function addUsageRoute(app: FastifyInstance, checks: Pick<Checks, 'usage'>): void {
  addJsonParser(app)

  addRoute(app, 'POST', '/v1/usage', {
    summary: 'Read what keys have used of each limit',
    body: UsageRequestBody,
    response: {
      200: Type.Object({ keys: Type.Array(Type.Unsafe<KeyUsage>(Type.Object(KEY_USAGE))) }),
    },
    handler: async ({ body, headers }, reply) => {
      const result = await checks.usage(toUsageRequest(body, timeoutIn(headers)))
      return 'code' in result ? sendRejection(reply, result) : reply.send({ keys: result })
    },
  })
}

export function toUsageRequest(
  body: Static<typeof UsageRequestBody>,
  timeoutMs: number | undefined,
): Parameters<Checks['usage']>[0] {
  const keys = body.keys.map((one) => {
    return typeof one === 'string' ? one : { key: one.key, ...subjectOf(one) }
  })
  const { rule, includeBlocked } = body
  return { rule, keys, includeBlocked, timeoutMs, ...subjectOf(body) }
}

function subjectOf({ descriptors, limits }: Omit<KeyBody, 'key'>) {
  return { descriptor: descriptors && ownPropertyReader(descriptors), limits }
}
