import { request } from 'node:http'
import { describe, expect, test } from 'vitest'
import { BearerTokens, parseTokens } from '../../../../../src/base/options/bearer-token.ts'
import { buildAdminServer } from '../../../../../src/protocols/http/admin-server.ts'
import { closeServer } from '../../../../../src/protocols/http/draining.ts'
import { listen } from '../../../../../src/protocols/server/listen-address.ts'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'
import { PATIENCE_MS } from '../../../../support/patience.ts'
import { within } from '../../../../support/processes/real-node.ts'

const RULES = [
  { name: 'per-user', limits: [{ rate: '5/m' }] },
  { name: 'login', limits: [{ rate: '3/m' }] },
]
const PATH = '/api/v1/rate-limits'
const ACME = { rule: 'per-user', key: 'acme', limits: [{ rate: '5000/m', burst: 500 }] }

function world() {
  const servers = buildServers({ rules: RULES })
  const send = async (
    method: 'GET' | 'POST' | 'PUT' | 'DELETE',
    path: string,
    payload?: object,
    headers: Readonly<Record<string, string>> = {},
  ) => {
    const response = await servers.admin.inject({
      method,
      url: `${PATH}${path}`,
      headers,
      ...(payload && { payload }),
    })
    return { status: response.statusCode, headers: response.headers, body: response.json() }
  }
  return { ...servers, send }
}

describe('limits over HTTP', () => {
  test('are set, read, replaced and removed, and apply at once', async () => {
    const { data, send } = world()
    const created = await send('POST', '?author=ana', { ...ACME, reason: 'new plan' })
    expect(created).toMatchObject({
      status: 201,
      body: { ...ACME, reason: 'new plan', author: 'ana', replicated: true, missing: [] },
    })
    expect(created.body.changes).toEqual([
      'override of per-user for "acme" is added: 5000/m burst 500, instead of 5/m burst 5',
    ])
    const { id } = created.body
    expect(created.headers.location).toBe(`${PATH}/${id}`)
    const check = await postCheck(data, { rule: 'per-user', key: 'acme', explain: true })
    expect(check.json()).toMatchObject({
      limit: 500,
      explain: { rules: [{ change: { author: 'ana', reason: 'new plan' } }] },
    })

    const read = await send('GET', `/${id}`)
    expect(read.headers.etag).toBe(`"${created.body.version}"`)
    const replaced = await send('PUT', `/${id}`, { ...read.body, limits: 'unlimited' })
    expect(replaced).toMatchObject({ status: 200, body: { limits: 'unlimited' } })
    expect((await send('PUT', `/${id}`, { limits: [{ rate: '9/m' }] })).status).toBe(200)
    const removed = await send('DELETE', `/${id}`)
    expect(removed.body.changes).toEqual(['override of per-user for "acme" is removed'])
    expect(await send('GET', `/${id}`)).toMatchObject({
      status: 404,
      body: { code: 'limit_not_found' },
    })
  })

  test('do not overwrite a change that the client has not seen', async () => {
    const { send } = world()
    const first = await send('POST', '', ACME, { 'if-none-match': '*' })
    expect((await send('POST', '', ACME, { 'if-none-match': '*' })).status).toBe(412)
    const path = `/${first.body.id}`
    const match = { 'if-match': String(first.headers.etag) }
    expect((await send('PUT', path, { limits: 'unlimited' }, match)).status).toBe(200)
    const late = await send('DELETE', path, undefined, match)
    expect(late).toMatchObject({ status: 412, body: { code: 'limit_changed' } })
    const { etag } = (await send('GET', path)).headers
    const atOnce = ['3/s', '4/s'].map((rate) => {
      return send('PUT', path, { limits: [{ rate }] }, { 'if-match': String(etag) })
    })
    expect((await Promise.all(atOnce)).map(({ status }) => status)).toEqual([200, 412])
  })

  test('are sent only to clients that do not have them', async () => {
    const { admin, send } = world()
    const read = async (id: string, headers: Readonly<Record<string, string>>) => {
      const { statusCode, body } = await admin.inject({ url: `${PATH}/${id}`, headers })
      return { statusCode, body: body === '' ? undefined : JSON.parse(body) }
    }
    const { id, version } = (await send('POST', '', ACME)).body
    const known = { 'if-none-match': `"other", W/"${version}"` }
    expect(await read(id, known)).toEqual({ statusCode: 304, body: undefined })
    expect(await read(id, { 'if-none-match': '"other"' })).toMatchObject({ body: { version } })
    expect(await read(id, { 'if-match': '"other"' })).toMatchObject({
      body: { code: 'limit_changed' },
    })
    // Why limits have no effect can change without their version.
    const invisible = (await send('POST', '', { ...ACME, key: 'acme\u200b' })).body
    const answer = await read(invisible.id, { 'if-none-match': `"${invisible.version}"` })
    expect(answer.body.problem).toContain('U+200B')
  })

  test('can be removed by clients that always send the media type of a body', async () => {
    const { send } = world()
    const { id } = (await send('POST', '', ACME)).body
    const headers = { 'content-type': 'application/json' }
    expect((await send('DELETE', `/${id}`, undefined, headers)).status).toBe(200)
    expect((await send('POST', '', undefined, headers)).body.code).toBe('malformed_json')
  })
})

describe('a dry run', () => {
  test('changes nothing', async () => {
    const { send } = world()
    const dry = await send('POST', '?dry_run=true', { rule: 'login', limits: [{ rate: '4/m' }] })
    expect(dry.body).toEqual({
      changes: ['rule login: limits 3/m burst 3 -> 4/m burst 4'],
      impact: { keys: 0, refused: 0 },
    })
    expect((await send('GET', '')).body).toEqual({ limits: [], total: 0, persistent: false })
  })

  test('says how many active keys a new limit of their rule would refuse', async () => {
    const { data, send } = world()
    await send('POST', '', ACME)
    for (const key of ['ann', 'ann', 'ann', 'bob', 'acme', 'acme', 'acme']) {
      await postCheck(data, { rule: 'per-user', key })
    }
    const impactOf = async (change: object) => {
      const { body } = await send('POST', '?dry_run=true', { rule: 'per-user', ...change })
      return body.impact
    }
    expect(await impactOf({ limits: [{ rate: '2/h' }] })).toEqual({ keys: 2, refused: 1 })
    expect(await impactOf({ limits: [{ rate: '0/s' }] })).toEqual({ keys: 2, refused: 2 })
    expect(await impactOf({ limits: 'unlimited' })).toEqual({ keys: 2, refused: 0 })
    expect(await impactOf({ key: 'bob', limits: [{ rate: '0/s' }] })).toBeUndefined()
  })
})

describe('all limits over HTTP', () => {
  test('are listed in pages, and by rule and key', async () => {
    const { send } = world()
    for (const key of ['a', 'b', 'c', 'd', 'e']) await send('POST', '', { ...ACME, key })
    await send('POST', '', { rule: 'login', limits: 'unlimited' })
    const keys: string[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const { body } = await send('GET', `?limit=2${after && `&after=${after}`}`)
      keys.push(...body.limits.map((limit: { key?: string }) => limit.key ?? '-'))
      after = body.next
    }
    expect(keys.sort()).toEqual(['-', 'a', 'b', 'c', 'd', 'e'])
    expect((await send('GET', '?rule=login')).body.limits).toHaveLength(1)
    expect((await send('GET', '?rule=per-user&key=c')).body.limits).toMatchObject([{ key: 'c' }])
  })

  test('have a history, and changes can be undone', async () => {
    const { send } = world()
    const { id } = (await send('POST', '', ACME)).body
    await send('DELETE', `/${id}?reason=left`)
    const { changes } = (await send('GET', `/${id}/history`)).body
    expect(changes).toMatchObject([
      { removed: true, reason: 'left', key: 'acme', replaces: changes[1].version },
      { limits: ACME.limits, outcome: 'applied' },
    ])
    expect((await send('POST', `/${id}/undo`)).body).toMatchObject(ACME)
    expect((await send('GET', '/history?limit=1')).body.changes).toHaveLength(1)
  })

  test('are refused with all errors, with code and place', async () => {
    const { send } = world()
    const { status, body } = await send('POST', '', {
      rule: 'per-usr',
      key: 'acme',
      limits: [{ rate: '0.5/s' }],
    })
    expect(status).toBe(400)
    expect(body).toMatchObject({ code: 'invalid_limits', errorCount: 2 })
    expect(body.errors).toMatchObject([
      { in: 'body', pointer: '/limits/0/rate', code: 'rate_malformed' },
      { in: 'body', pointer: '/rule', code: 'rule_unknown' },
    ])
    expect((await send('DELETE', '/nobody-knows-it')).status).toBe(404)
  })
})

test('the metrics are also available in JSON', async () => {
  const { admin, data } = world()
  await postCheck(data, { rule: 'per-user', key: 'acme' })
  const { metrics } = (await admin.inject('/api/v1/metrics')).json()
  const checks = metrics.find((one: { name: string }) => one.name === 'rate_limiter_checks_total')
  expect(checks.samples).toContainEqual({
    name: 'rate_limiter_checks_total',
    labels: expect.objectContaining({ rule: 'per-user', result: 'allowed' }),
    value: 1,
  })
})

test('the name of the token is the author, and a read-only token changes nothing', async () => {
  const secrets = [`${'0'.repeat(32)} billing`, `${'1'.repeat(32)} grafana read-only`]
  const tokens = new BearerTokens(parseTokens(secrets.join('\n'), 'file'))
  const { dependencies } = buildServers({ rules: RULES })
  const admin = buildAdminServer(dependencies, { tokens: () => tokens })
  const headersOf = (digit: string) => ({ authorization: `Bearer ${digit.repeat(32)}` })
  const set = async (digit: string) => {
    const request = { method: 'POST', url: `${PATH}?author=eve`, payload: ACME } as const
    return (await admin.inject({ ...request, headers: headersOf(digit) })).json()
  }
  expect(await set('0')).toMatchObject({ author: 'billing' })
  expect(await set('1')).toMatchObject({ status: 403, code: 'read_only_token' })
  const list = await admin.inject({ url: PATH, headers: headersOf('1') })
  expect(list.json()).toMatchObject({ total: 1 })
})

test('an import whose client goes away keeps the lines that have arrived', async () => {
  const { admin, internalErrors } = buildServers({ rules: RULES })
  const url = await listen(admin, '127.0.0.1:0')
  const upload = request(`${url}${PATH}/import`, { method: 'POST' }).on('error', () => undefined)
  upload.write(`${JSON.stringify(ACME)}\n{"rule":`)
  const total = async () => (await admin.inject(PATH)).json().total
  await within(PATIENCE_MS, async () => (await total()) === 1)
  upload.destroy()
  await closeServer(admin)
  expect(internalErrors).toEqual([])
})
