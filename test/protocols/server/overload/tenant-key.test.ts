import { request } from 'node:http'
import { describe, expect, test } from 'vitest'
import { createNode } from '../../../../src/index.ts'
import { parseTenantKey } from '../../../../src/protocols/server/overload/tenant-key.ts'
import { startServers } from '../../../support/http/test-servers.ts'
import { makeLate } from '../../../support/processes/late-nodes.ts'

test.each([
  ['{header.x-tenant', 'has a "{" that is not closed'],
  ['x-tenant', 'has no variable, so all requests would be of one tenant'],
  ['{descriptor.tenant}', '{descriptor.tenant} is not known before the body is read'],
  ['{ip}{rule}', '{rule} is not known before the body is read'],
])('the template %s is refused', async (tenantKey, message) => {
  expect(() => parseTenantKey(tenantKey)).toThrow(message)
  await expect(createNode({ rules: [], tenantKey })).rejects.toThrow(message)
})

/** A server whose tenants have sent requests. It is late now. */
async function start(tenantKey: string, before: (url: string) => Promise<void>) {
  const { url, metrics, shedding } = await startServers({ tenantKey })
  await before(url)
  makeLate(shedding)
  return { url, metrics }
}

const GATE = '/v1/gate?rule=per-user&cost=0&key='

async function gate(url: string, key: string, headers = {}) {
  return (await fetch(`${url}${GATE}${key}`, { headers })).status
}

describe('a late node rejects the tenant that has used most of its time', () => {
  test.each([
    ['{header.x-tenant}', { 'x-tenant': 'a' }, { 'x-tenant': 'b' }],
    ['{header.x-tenant}', {}, { 'x-tenant': 'b' }],
    ['{cookie.team}:{method}', { cookie: 'team=a' }, { cookie: 'team=b' }],
    ['{ip}', { 'x-forwarded-for': '10.0.0.1' }, { 'x-forwarded-for': '10.0.0.2' }],
  ])('by %s', async (tenantKey, greedy, small) => {
    const { url, metrics } = await start(tenantKey, async (url) => {
      for (let sent = 0; sent < 10; sent++) await gate(url, 'a', greedy)
      await gate(url, 'a', small)
    })
    expect([await gate(url, 'a', greedy), await gate(url, 'a', small)]).toEqual([503, 204])
    expect(await metrics.exposition()).toContain('rate_limiter_shed_tenants_total 1')
  })

  test('by the query', async () => {
    const { url } = await start('{query.key}', async (url) => {
      for (let sent = 0; sent < 10; sent++) await gate(url, 'a')
    })
    expect([await gate(url, 'a'), await gate(url, 'b')]).toEqual([503, 204])
  })

  test.each([true, false])('by the length of bodies (chunked: %s)', async (isChunked) => {
    const keys = Array.from({ length: 1_000 }, (_, index) => `user-${index}`)
    const body = JSON.stringify({ rule: 'per-user', keys, cost: 0 })
    const { url } = await start('{header.x-tenant}', async (url) => {
      for (let sent = 0; sent < 10; sent++) await gate(url, 'a', { 'x-tenant': 'many' })
      expect(await post(`${url}/v1/check`, { 'x-tenant': 'large' }, body, isChunked)).toBe(200)
    })
    expect(await gate(url, 'a', { 'x-tenant': 'large' })).toBe(503)
    expect(await gate(url, 'a', { 'x-tenant': 'many' })).toBe(204)
  })
})

function post(url: string, headers: object, body: string, isChunked: boolean): Promise<unknown> {
  const length = isChunked ? {} : { 'content-length': Buffer.byteLength(body) }
  const type = { 'content-type': 'application/json' }
  return new Promise((resolve, reject) => {
    const sent = request(url, { method: 'POST', headers: { ...headers, ...type, ...length } })
    sent.on('response', (response) => {
      response.resume().on('end', () => resolve(response.statusCode))
    })
    sent.on('error', reject)
    sent.write(body)
    sent.end()
  })
}
