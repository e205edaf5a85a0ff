import { expect, test } from 'vitest'
import { buildLevel } from '../../../src/rules/envoy/build-tree.ts'
import { buildServers, postCheck } from '../../support/http/http-servers.ts'

test('the counts of a key are shown, for keys with any characters', async () => {
  const { data, admin } = buildServers()
  for (const key of [
    '42',
    'a/b',
    '%',
    '../x',
    'ü ?&#',
    'k'.repeat(256),
    '€'.repeat(85),
    '.',
    '..',
  ]) {
    await postCheck(data, { rule: 'per-user', key, cost: 2 })
    const query = new URLSearchParams({ rule: 'per-user', key })
    const reply = await admin.inject(`/api/v1/debug?${query}`)
    expect(reply.json(), key).toMatchObject({ rule: 'per-user', key, limits: [{ level: 2 }] })
    if (/^\.+$/.test(key)) continue
    const path = `/api/v1/debug/${encodeURIComponent(key)}?rule=per-user`
    expect((await admin.inject(path)).json(), key).toEqual(reply.json())
  }
})

test('a key cannot control the terminal of somebody who asks for it', async () => {
  const { admin } = buildServers()
  const key = 'a\u202eb\u009b2J'
  const query = new URLSearchParams({ rule: 'per-user', key })
  const reply = await admin.inject(`/api/v1/debug?${query}`)
  expect(reply.payload).toContain(String.raw`"a\u202eb\u009b2J"`)
  expect(reply.json()).toMatchObject({ key })
})

test.each([
  ['unknown_rule', '/api/v1/debug/42?rule=nobody'],
  ['invalid_request', '/api/v1/debug/42'],
  ['invalid_request', '/api/v1/debug?rule=per-user'],
  ['invalid_request', '/api/v1/debug/42?rule=per-user&verbose=1'],
  ['invalid_key', `/api/v1/debug/${'k'.repeat(2_000)}?rule=per-user`],
])('an invalid inspection is answered with a problem: %s', async (code, url) => {
  const { admin } = buildServers()
  const reply = await admin.inject(url)
  expect(reply.json()).toMatchObject({ status: 400, code })
})

test('the cluster is shown as this node sees it', async () => {
  const { admin, node } = buildServers()
  expect((await admin.inject('/api/v1/cluster')).json()).toEqual(node.status.cluster())
})

test('the limits for gateways are shown as envoyproxy/ratelimit shows them', async () => {
  const descriptors = [
    { key: 'user', value: 'vip', rate_limit: { unlimited: true } },
    {
      key: 'plan',
      descriptors: [
        { key: 'user', shadow_mode: true, rate_limit: { unit: 'hour', requests_per_unit: 5 } },
      ],
    },
  ]
  const levels = new Map([['shop', buildLevel(descriptors)]])
  const { admin, node } = buildServers()
  const { definition } = node.book
  Object.assign(definition, { descriptorLimits: { levels, version: '' } })
  expect((await admin.inject('/rlconfig')).payload).toBe(
    `shop.user_vip: unit=UNKNOWN requests_per_unit=0, shadow_mode: false, quota_mode: false
shop.plan.user: unit=HOUR requests_per_unit=5, shadow_mode: true, quota_mode: false
`,
  )
})

test('keys are not shown on the data server', async () => {
  const { data } = buildServers()
  expect((await data.inject('/api/v1/debug/42?rule=per-user')).statusCode).toBe(404)
})
