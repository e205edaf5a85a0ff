import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import swagger from '@fastify/swagger'
import type { FastifyInstance } from 'fastify'
import {
  JointAnswerBody,
  RejectionBody,
} from '../../../src/protocols/http/routes/check/check-schema.ts'
import { PROBLEM_MEDIA_TYPE, PROBLEMS } from '../../../src/protocols/server/problem.ts'
import { buildServers } from '../http/http-servers.ts'
import { ClusterBody, InspectionBody, PresentLimitsBody, StatusBody } from './status-schemas.ts'

/** Methods that OpenAPI has a place for. Doors that take any take these, too. */
const METHODS = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch', 'trace']

export type Json = Readonly<Record<string, unknown>>
type Operations = Readonly<Record<string, Json>>

export interface Description {
  readonly openapi: string
  readonly info: Json
  readonly paths: Readonly<Record<string, Operations>>
  readonly components: { readonly schemas: Operations; readonly securitySchemes?: Operations }
}

/** Both servers as OpenAPI 3.1, from the schemas for validation and serialisation. */
export async function describeRoutes(): Promise<Description> {
  const opened: FastifyInstance[] = []
  const describeDoor = (message: unknown) => {
    const { fastify } = message as { fastify: FastifyInstance }
    opened.push(fastify)
    fastify.register(swagger, {
      openapi: { openapi: '3.1.0', info: { title: 'Weir', version: '1' } },
      // Without a summary it only says that a path has other methods.
      transform: ({ schema, url }) => ({
        schema: schema !== undefined && 'summary' in schema ? schema : { ...schema, hide: true },
        url,
      }),
    })
  }
  subscribe('fastify.initialization', describeDoor)
  const { data, admin } = buildServers()
  unsubscribe('fastify.initialization', describeDoor)
  await Promise.all(opened.map((door) => door.ready()))
  const [ofData, ofAdmin] = [data, admin].map((door) => {
    return JSON.parse(JSON.stringify(door.swagger())) as Description
  })
  if (ofData === undefined || ofAdmin === undefined) throw new Error('a door was not described')
  const { openapi, info } = ofData
  return {
    openapi,
    info: {
      ...info,
      description:
        'The HTTP API of a node. Paths below /api and /v1/reset are only on the admin server. All other paths below /v1 are only on the data server.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    paths: completed({ ...ofAdmin.paths, ...ofData.paths }),
    components: { schemas: { Problem: PROBLEM } },
  }
}

/** RFC 9457. Some problems have members of their own. */
const PROBLEM = {
  type: 'object',
  required: ['type', 'title', 'status', 'code', 'detail'],
  properties: {
    type: { type: 'string' },
    title: { type: 'string' },
    status: { type: 'integer' },
    code: { type: 'string', enum: Object.keys(PROBLEMS) },
    detail: { type: 'string' },
  },
}

const [PROBLEM_TYPE = ''] = PROBLEM_MEDIA_TYPE.split(';')
const problem = (description: string) => ({
  description,
  content: { [PROBLEM_TYPE]: { schema: { $ref: '#/components/schemas/Problem' } } },
})
const headers = Object.fromEntries(
  ['RateLimit', 'RateLimit-Policy'].map((name) => [name, { schema: { type: 'string' } }]),
)
const retryAfter = { 'Retry-After': { schema: { type: 'integer' }, description: 'seconds' } }
const refused = (status: string) => ({
  [status]: { ...problem('Refused.'), headers: { ...headers, ...retryAfter } },
})

const answered = (schema: object) => ({
  200: { description: 'Answered.', content: { 'application/json': { schema } } },
})

const answeredText = (description: string, ...types: readonly string[]) => ({
  200: {
    description,
    content: Object.fromEntries(types.map((type) => [type, { schema: { type: 'string' } }])),
  },
})
const NDJSON = 'application/x-ndjson'
const IMPORT_EVENTS = answeredText(
  'One JSON object per line: invalid lines, and the progress.',
  NDJSON,
)

const COLUMNS = [
  'allowed',
  'limit',
  'remaining',
  'retryAfterMs',
  'resetMs',
  'reason',
  'decidedBy',
  'consistency',
] as const

/** The answer for many keys. */
const KEYS_ANSWER = {
  type: 'object',
  required: ['answers'],
  properties: {
    answers: {
      type: 'object',
      required: COLUMNS,
      properties: Object.fromEntries(
        ([...COLUMNS, 'delayMs', 'permit'] as const).map((name) => {
          return [name, { type: 'array', items: JointAnswerBody.properties[name] }]
        }),
      ),
    },
  },
}

/** Answers that are written without a schema. */
const ANSWERS: Readonly<Record<string, Json>> = {
  '/api/v1/status': answered(StatusBody),
  '/api/v1/cluster': answered(ClusterBody),
  '/api/v1/debug': answered(InspectionBody),
  '/api/v1/debug/{key}': answered(InspectionBody),
  '/api/v1/present-limits': answered(PresentLimitsBody),
  '/api/v1/rate-limits/export': answeredText('One limit per line.', NDJSON, 'text/csv'),
  '/api/v1/backup': answeredText('A backup.', 'application/octet-stream'),
  '/api/v1/rate-limits/import': IMPORT_EVENTS,
  '/api/v1/rate-limits/import/{import}/undo': IMPORT_EVENTS,
  '/rlconfig': answeredText('One limit per line.', 'text/plain'),
  '/healthcheck': answeredText('The node wants calls.', 'text/plain'),
  '/metrics': answeredText('The text format of Prometheus.', 'text/plain'),
  '/v1/check': {
    200: {
      description: 'Decided: allowed or refused.',
      headers,
      content: {
        'application/json': {
          schema: {
            anyOf: [
              JointAnswerBody,
              {
                type: 'object',
                required: ['answers'],
                properties: {
                  answers: { type: 'array', items: { anyOf: [JointAnswerBody, RejectionBody] } },
                },
              },
              KEYS_ANSWER,
            ],
          },
        },
      },
    },
  },
  '/v1/stream': { 101: { description: 'The connection is now a stream of checks.' } },
  '/v1/failures': { 204: { description: 'Counted.' } },
  '/v1/gate': { 204: { description: 'Allowed.', headers }, ...refused('429') },
  '/v1/forward-auth': {
    204: { description: 'Allowed.', headers },
    ...refused('401'),
    ...refused('403'),
    ...refused('429'),
  },
  '/v1/ext-authz': { 200: { description: 'Allowed.', headers }, ...refused('429') },
  '/v1/ext-authz/{path}': { 200: { description: 'Allowed.', headers }, ...refused('429') },
}

function completed(paths: Description['paths']): Description['paths'] {
  return Object.fromEntries(
    Object.entries(paths).map(([path, operations]) => {
      const url = path.replace('{*}', '{path}').replace('/*', '/{path}')
      return [url, Object.fromEntries(operationsOf(url, operations))]
    }),
  )
}

/** In the place of the words that stand for none. */
function described(responses: Operations): Operations {
  const entries = Object.entries(responses).map(([status, response]) => {
    return [status, { ...response, description: status === '200' ? 'Answered.' : 'Not now.' }]
  })
  return Object.fromEntries(entries)
}

function operationsOf(url: string, operations: Operations): [string, Json][] {
  return Object.entries(operations)
    .filter(([method]) => METHODS.includes(method))
    .map(([method, operation]) => {
      const answers = ANSWERS[url] ?? described(operation.responses as Operations)
      const responses = { ...answers, default: problem('What went wrong; see errors.md.') }
      const wildcard = url.endsWith('{path}') && {
        parameters: [{ name: 'path', in: 'path', required: true, schema: { type: 'string' } }],
      }
      return [method, { ...operation, ...wildcard, responses }]
    })
}
