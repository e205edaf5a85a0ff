import { Type } from 'typebox'
import {
  AnswerBody,
  CheckBody,
  JointAnswerBody,
  RejectionBody,
} from '../../../src/protocols/http/routes/check/check-schema.ts'
import type { LimitInput } from '../../../src/rules/limits-input.ts'
import type { Description, Json } from './routes.ts'
import { Member, MemberReport, Settings } from './status-schemas.ts'
import { OPERATION_TEXTS, withFieldTexts } from './texts.ts'

/**
 * Rewrites the description of the routes for generators of clients. The node validates with `if` and
 * `then`, which give exact errors, but generators only understand alternatives. They also need names
 * for operations and types.
 */
export function forGenerators({ paths, components, ...head }: Description): Description {
  const plain = mapValues(paths, (operations) => mapValues(operations, withAlternatives))
  const named = namedSchemas(plain)
  const names = new Map(Object.entries(named).map(([name, one]) => [JSON.stringify(one), name]))
  const withReferences = (value: Json) => {
    return rewrite(value, (part) => {
      const name = part === value ? undefined : names.get(JSON.stringify(part))
      return name === undefined ? part : { $ref: `#/components/schemas/${name}` }
    })
  }
  return {
    ...head,
    paths: mapValues(plain, (operations, url) => {
      return mapValues(operations, (operation, method) => ({
        operationId: operationId(method, url),
        description: OPERATION_TEXTS[`${method} ${url}`]?.join(' '),
        ...accessTo(url),
        ...withReferences(withBinaryBody(operation)),
      }))
    }),
    components: {
      schemas: mapValues(
        { ...components.schemas, ...mapValues(named, withReferences) },
        withFieldTexts,
      ),
      securitySchemes: {
        bearer: { type: 'http', scheme: 'bearer' },
        weirToken: { type: 'apiKey', in: 'header', name: 'Weir-Token' },
      },
    },
  }
}

/** Generators leave out an operation whose media types they do not know. An import accepts any. */
function withBinaryBody(operation: Json): Json {
  const body = operation.requestBody as { content: Json } | undefined
  if (body?.content['text/csv'] === undefined) return operation
  const binary = { schema: { type: 'string', format: 'binary' } }
  const content = { 'application/octet-stream': binary, ...body.content }
  return { ...operation, requestBody: { ...body, content } }
}

function mapValues<From, To>(
  values: Readonly<Record<string, From>>,
  map: (value: From, name: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(values).map(([name, one]) => [name, map(one, name)]))
}

/** Copies a value. `replace` sees each object before the objects in it. */
function rewrite(value: Json, replace: (part: Json) => Json): Json {
  const copy = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(copy)
    return typeof part === 'object' && part !== null ? mapValues(replace(part as Json), copy) : part
  }
  return copy(value) as Json
}

const Limit = Type.Object(
  {
    rate: Type.Optional(Type.String({ description: 'tokens per time, such as 5000/m' })),
    burst: Type.Optional(Type.Integer({ description: 'default: the count of the rate' })),
    algorithm: Type.Optional(Type.String({ description: 'see rules.md' })),
    opens: Type.Optional(Type.String({ description: 'for fixed-window: aligned or first-hit' })),
    timezone: Type.Optional(Type.String({ description: 'for calendar-window' })),
    count: Type.Optional(Type.Integer({ description: 'for concurrency: the number of permits' })),
    expires: Type.Optional(Type.String({ description: 'for concurrency: such as 30s' })),
  } satisfies Record<keyof LimitInput, unknown>,
  { additionalProperties: false },
)

/** The node validates limits later, with the errors of a rules file, so they have no type there. */
const UNTYPED_LIMITS = JSON.parse(JSON.stringify(CheckBody.properties.limits)) as Json
const LIMITS = {
  ...UNTYPED_LIMITS,
  oneOf: [
    { type: 'array', items: Limit },
    { type: 'string', enum: ['unlimited'] },
  ],
}

function withAlternatives(value: object): Json {
  return rewrite(value as Json, (part) => {
    if (part.description === UNTYPED_LIMITS.description) return LIMITS
    if ('lastLimits' in part)
      return { ...part, lastLimits: { ...(part.lastLimits as Json), items: Limit } }
    return 'if' in part ? { oneOf: formsOf(part) } : part
  })
}

/** The closed objects that a schema accepts. */
function formsOf(schema: Json): Json[] {
  if (!('if' in schema)) return [schema]
  const { if: condition, then, else: otherwise, ...common } = schema as Record<string, Json>
  if (common.properties === undefined) return [otherwise, then].flatMap((one) => formsOf(one ?? {}))
  // A field selects the form, and `then` lists the fields that cannot be beside it.
  const selecting = condition?.required as string[]
  const form = (required: unknown, excluded: readonly string[]) => ({
    ...common,
    required: [common.required ?? [], required].flat(),
    properties: Object.fromEntries(
      Object.entries(common.properties ?? {}).filter(([name]) => !excluded.includes(name)),
    ),
  })
  return [
    form(otherwise?.required, selecting),
    form(selecting, Object.keys(then?.properties ?? {})),
  ]
}

/** The types that get a name. Equal schemas in other places refer to them. */
function namedSchemas(paths: Description['paths']): Record<string, Json> {
  const at = (start: unknown, ...path: readonly (string | number)[]) => {
    return path.reduce((value, name) => (value as Json)[name], start) as Json
  }
  const json = ['content', 'application/json', 'schema']
  const request = (url: string) => at(paths, url, 'post', 'requestBody', ...json)
  const response = (url: string, method: string) =>
    at(paths, url, method, 'responses', 200, ...json)
  const forms = (list: unknown, ...names: readonly string[]) => {
    return Object.fromEntries(names.map((name, index) => [name, at(list, index)]))
  }
  const check = request('/v1/check')
  const answer = response('/v1/check', 'post')
  const named = {
    CheckRequest: check,
    ...forms(check.oneOf, 'KeyCheck', 'JointCheck', 'RequestCheck', 'KeysCheck', 'BatchCheck'),
    CheckResponse: answer,
    ...forms(answer.anyOf, 'Answer', 'BatchAnswers', 'KeysAnswers'),
    Step: request('/v1/refund'),
    Limits: LIMITS,
    Limit,
    Decision: JointAnswerBody.properties.steps.items,
    Explanation: withAlternatives(AnswerBody.properties.explain),
    RejectedCheck: RejectionBody,
    ReserveRequest: request('/v1/reserve'),
    ...forms(request('/v1/reserve').oneOf, 'KeyReservation', 'JointReservation'),
    ReserveResponse: response('/v1/reserve', 'post'),
    SettleRequest: request('/v1/settle'),
    ...forms(request('/v1/settle').oneOf, 'CostSettlement', 'CostsSettlement'),
    SettleResponse: response('/v1/settle', 'post'),
    NodeStatus: response('/api/v1/status', 'get'),
    ClusterStatus: response('/api/v1/cluster', 'get'),
    KeyInspection: response('/api/v1/debug', 'get'),
    Member,
    MemberReport,
    Settings,
  }
  return JSON.parse(JSON.stringify(named))
}

/** For example `check` for `POST /v1/check`, and `getRolloutsById` for `GET /api/v1/rollouts/{id}`. */
function operationId(method: string, url: string): string {
  const path = url === '/metrics' ? 'prometheus-metrics' : url.replace(/^(\/api)?\/v1/, '')
  const words = path.replaceAll('{', 'by-').match(/\w+/g) ?? []
  const [first = '', ...others] =
    method === 'post' && url.startsWith('/v1/') ? words : [method, ...words]
  return first + others.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('')
}

const DATA = { url: 'http://127.0.0.1:8080', description: 'the data listener' }
const ADMIN = { url: 'http://127.0.0.1:9090', description: 'the admin listener' }

/** The listener of a path, and its tokens. `{}` stands for a node that requires none. */
function accessTo(url: string): Json {
  const [bearer, weirToken] = [{ bearer: [] }, { weirToken: [] }]
  if (/^\/(api\/|v1\/reset|rlconfig)/.test(url))
    return { tags: ['admin'], servers: [ADMIN], security: [{}, bearer] }
  if (!url.startsWith('/v1/')) return { tags: ['health'], servers: [DATA, ADMIN] }
  const isForProxies = /^\/v1\/(forward-auth|ext-authz)/.test(url)
  return {
    tags: ['data'],
    servers: [DATA],
    security: isForProxies ? [{}, weirToken] : [{}, bearer, weirToken],
  }
}
