import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { Ajv } from 'ajv'
import { describe, expect, test } from 'vitest'
import { buildServers, postJson } from '../../support/http/http-servers.ts'
import { forGenerators } from '../../support/openapi/for-generators.ts'
import { type Description, describeRoutes } from '../../support/openapi/routes.ts'
import { OPERATION_TEXTS } from '../../support/openapi/texts.ts'

const REFERENCE = new URL('../../../docs/reference/openapi.json', import.meta.url)

/** Compiles a named schema of the reference. */
async function validatorOf(name: string) {
  const { components } = JSON.parse(await readFile(REFERENCE, 'utf8'))
  return new Ajv({ strict: false }).compile({ components, $ref: `#/components/schemas/${name}` })
}

const STEP = { rule: 'per-user', key: 'a' }

describe('the OpenAPI description', () => {
  test('matches the schemas: `npx vitest run test/protocols/http/openapi.test.ts -u` updates it', async () => {
    const described = `${JSON.stringify(forGenerators(await describeRoutes()), undefined, 2)}\n`
    await expect(described).toMatchFileSnapshot(fileURLToPath(REFERENCE))
  })

  test('gives each operation an id of its own', async () => {
    const ids = (await readFile(REFERENCE, 'utf8')).match(/(?<="operationId": ")\w+/g) ?? []
    expect(ids).toEqual(expect.arrayContaining(['check', 'getStatus', 'getRolloutsById']))
    expect(ids).toEqual([...new Set(ids)])
  })

  test.each([
    ['CheckRequest', '/v1/check', { ...STEP, all: [STEP], keys: ['a'], descriptors: {} }],
    ['CheckRequest', '/v1/check', { checks: [STEP], all: [STEP], cost: 0, compare: 'denied' }],
    ['ReserveRequest', '/v1/reserve', { ...STEP, all: [STEP], cost: 0 }],
    ['SettleRequest', '/v1/settle', { reservation: 'a', cost: 0, costs: {} }],
  ])('has a %s with the combinations of fields that %s accepts: %#', async (name, url, fields) => {
    const [validate, { data }] = [await validatorOf(name), buildServers()]
    const entries = Object.entries(fields)
    for (let chosen = 0; chosen < 2 ** entries.length; chosen++) {
      const body = Object.fromEntries(entries.filter((_, at) => chosen & (1 << at)))
      const { code } = (await postJson(data, url, body)).json()
      expect([body, validate(body)]).toEqual([body, code !== 'invalid_request'])
    }
  })

  test('describes what a node answers', async () => {
    const { data, admin } = buildServers()
    for (const [name, reply] of [
      ['NodeStatus', await admin.inject('/api/v1/status')],
      ['ClusterStatus', await admin.inject('/api/v1/cluster')],
      ['KeyInspection', await admin.inject('/api/v1/debug/a?rule=per-user')],
      ['KeysAnswers', await postJson(data, '/v1/check', { rule: 'per-user', keys: ['a'] })],
    ] as const) {
      const validate = await validatorOf(name)
      validate(reply.json())
      expect(validate.errors).toBeNull()
    }
  })

  test('names the listener of each operation, and the content of each answer', async () => {
    const { paths } = JSON.parse(await readFile(REFERENCE, 'utf8')) as Description
    for (const [url, { get, post }] of Object.entries(paths)) {
      const { servers, responses } = Object(get ?? post)
      expect(servers, url).not.toBeUndefined()
      if (!url.startsWith('/v1/')) expect(responses[200].content, url).not.toBeUndefined()
    }
  })

  test('has every path of the HTTP reference', async () => {
    const { paths } = JSON.parse(await readFile(REFERENCE, 'utf8'))
    expect(Object.keys(paths).sort()).toEqual([
      '/api/v1/adaptive-limits',
      '/api/v1/backup',
      '/api/v1/cluster',
      '/api/v1/cluster/forget',
      '/api/v1/cluster/join',
      '/api/v1/comparison',
      '/api/v1/debug',
      '/api/v1/debug/{key}',
      '/api/v1/events',
      '/api/v1/grants',
      '/api/v1/grants/revoke',
      '/api/v1/metrics',
      '/api/v1/overview',
      '/api/v1/present-limits',
      '/api/v1/quotas',
      '/api/v1/rate-limits',
      '/api/v1/rate-limits/export',
      '/api/v1/rate-limits/history',
      '/api/v1/rate-limits/import',
      '/api/v1/rate-limits/import/{import}/undo',
      '/api/v1/rate-limits/{id}',
      '/api/v1/rate-limits/{id}/history',
      '/api/v1/rate-limits/{id}/undo',
      '/api/v1/refusals',
      '/api/v1/restore',
      '/api/v1/rollouts',
      '/api/v1/rollouts/{id}',
      '/api/v1/rollouts/{id}/abort',
      '/api/v1/rollouts/{id}/promote',
      '/api/v1/status',
      '/api/v1/top',
      '/api/v1/usage',
      '/api/v1/usage/peaks',
      '/healthcheck',
      '/livez',
      '/metrics',
      '/readyz',
      '/rlconfig',
      '/startupz',
      '/v1/check',
      '/v1/ext-authz',
      '/v1/ext-authz/{path}',
      '/v1/failures',
      '/v1/forward-auth',
      '/v1/gate',
      '/v1/penalty',
      '/v1/refund',
      '/v1/report',
      '/v1/reserve',
      '/v1/reset',
      '/v1/settle',
      '/v1/stream',
      '/v1/usage',
    ])
    expect(Object.keys(paths['/v1/gate'])).toHaveLength(8)
  })
})

test('each text for OpenAPI belongs to an operation', async () => {
  const { paths } = JSON.parse(await readFile(REFERENCE, 'utf8')) as Description
  for (const operation of Object.keys(OPERATION_TEXTS)) {
    const [method = '', url = ''] = operation.split(' ')
    expect(paths[url]?.[method], operation).toHaveProperty('description')
  }
})
