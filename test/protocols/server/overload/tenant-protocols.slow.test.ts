import { expect, onTestFinished, test } from 'vitest'
import { readEnvoySettings } from '../../../../src/protocols/envoy/settings.ts'
import { Listeners } from '../../../../src/protocols/listeners.ts'
import type { Credentials } from '../../../../src/protocols/server/auth/credentials.ts'
import { RateLimitClient } from '../../../support/envoy/rate-limit-client.ts'
import { buildServers } from '../../../support/http/http-servers.ts'
import { makeLate } from '../../../support/processes/late-nodes.ts'
import { RedisClient } from '../../../support/redis/redis-client.ts'

const RULES = {
  version: 1,
  rules: [{ name: 'any', limits_from_request: true, limits: [{ rate: '9/s' }] }],
}
const NO_CREDENTIALS = {
  addServer: () => undefined,
  close: () => undefined,
} as unknown as Credentials
const THROTTLE = 'CL.THROTTLE key 1000 1000 1'
const ANY = '127.0.0.1:0'

/** One node with listeners for all protocols. */
async function start(tenantKey?: string) {
  const { dependencies, metrics, shedding } = buildServers({
    rules: RULES,
    ...(tenantKey && { tenantKey }),
  })
  const listeners = new Listeners(
    dependencies,
    { envoySettings: readEnvoySettings({}), redisRule: 'any' },
    NO_CREDENTIALS,
  )
  onTestFinished(() => listeners.close())
  const gateway = new RateLimitClient(await listeners.listenEnvoy(ANY))
  onTestFinished(() => gateway.close())
  const redisUrl = await listeners.listenRedis(ANY)
  const url = await listeners.listen(ANY)
  return {
    metrics,
    shedding,
    async call(key: string, value: string) {
      const descriptors = [
        { entries: [{ key: 'user', value: 'ann' }] },
        { entries: [{ key, value }] },
      ]
      return (await gateway.call({ domain: 'shop', descriptors })).error ?? 'answered'
    },
    async connect(name: string) {
      const client = await RedisClient.open(redisUrl)
      await client.send(`CLIENT SETNAME ${name}`)
      return client
    },
    async gate(headers: Record<string, string>) {
      return (await fetch(`${url}/v1/gate?rule=any&key=a`, { headers })).status
    },
  }
}

test.each([
  ['{header.x-tenant}', 'x-tenant'],
  ['{ip}', 'remote_address'],
])('a late node rejects calls of a greedy tenant by %s', async (tenantKey, key) => {
  const { call, shedding, metrics } = await start(tenantKey)
  for (let sent = 0; sent < 10; sent++) await call(key, '10.0.0.1')
  await call(key, '10.0.0.2')
  makeLate(shedding)
  expect(await call(key, '10.0.0.1')).toBe('UNAVAILABLE')
  expect(await call(key, '10.0.0.2')).toBe('answered')
  expect(await metrics.exposition()).toContain('rate_limiter_shed_tenants_total 1')
})

test('a late node rejects Redis commands of a greedy tenant by the name of the client', async () => {
  const { connect, shedding, metrics } = await start('{header.x-tenant}')
  const [greedy, small] = [await connect('a'), await connect('b')]
  await greedy.sendAll(Array(200).fill(THROTTLE))
  await small.sendAll(Array(10).fill(THROTTLE))
  makeLate(shedding)
  expect(`${await greedy.send(THROTTLE)}`).toContain('BUSY')
  expect(await small.send(THROTTLE)).toHaveLength(5)
  expect(await metrics.exposition()).toContain('rate_limiter_shed_tenants_total 1')
  await small.send('CLIENT SETNAME a')
  expect(`${await small.send(THROTTLE)}`).toContain('BUSY')
})

test.each([
  ['{header.x-tenant}', 'x-tenant', 'x-tenant'],
  ['{ip}', 'x-forwarded-for', 'remote_address'],
])('a tenant by %s has one share for all protocols', async (tenantKey, header, key) => {
  const { connect, call, gate, shedding } = await start(tenantKey)
  await (await connect('127.0.0.1')).sendAll(Array(200).fill(THROTTLE))
  makeLate(shedding)
  expect(await call(key, '127.0.0.1')).toBe('UNAVAILABLE')
  expect(await gate({ [header]: '127.0.0.1' })).toBe(503)
  expect(await gate({ [header]: '10.0.0.2' })).toBe(204)
})

test('without the option, a late node answers greedy clients', async () => {
  const { connect, call, shedding } = await start()
  const client = await connect('a')
  await client.sendAll(Array(200).fill(THROTTLE))
  makeLate(shedding)
  expect(await client.send(THROTTLE)).toHaveLength(5)
  expect(await call('x-tenant', 'a')).toBe('answered')
})
