import { expect, test } from 'vitest'
import { runDoctorChecks } from '../../../src/insight/health/doctor-checks.ts'
import { RECENT_SECONDS_MAX, RecentAnswers } from '../../../src/telemetry/metrics/recent-answers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'

const nodes = nodesToClose()

async function doctorAfter(
  trustedProxies: string[],
  path: string,
  headers: Record<string, string>,
  key = '{ip}',
) {
  const rules = [{ name: 'demo', key, limits: [{ rate: '10/d' }] }]
  const node = await nodes.create({ rules, trustedProxies })
  const url = await node.listen('127.0.0.1:0')
  const described = { 'x-forwarded-uri': '/', 'x-forwarded-method': 'GET', connection: 'close' }
  await (await fetch(`${url}${path}`, { headers: { ...described, ...headers } })).text()
  return runDoctorChecks(node.status()).find(({ check }) => check === 'proxies')
}

test.each([
  ['/v1/forward-auth', { 'x-forwarded-for': '192.0.2.7' }],
  ['/v1/ext-authz/a', { forwarded: 'for=192.0.2.7' }],
])('the doctor names a proxy that is not trusted: %s', async (path, headers) => {
  expect(await doctorAfter(['10.0.0.0/8'], path, headers)).toMatchObject({
    result: 'warn',
    detail: expect.stringContaining('127.0.0.1'),
    mend: expect.stringContaining('--trusted-proxies'),
  })
})

test('a client behind a trusted proxy cannot cause the warning', async () => {
  const headers = { 'x-forwarded-for': '198.51.100.1, 192.0.2.7' }
  const result = await doctorAfter(['127.0.0.1'], '/v1/forward-auth', headers)
  expect(result).toMatchObject({ result: 'pass' })
})

test('a proxy needs no trust if no rule uses the address', async () => {
  const headers = { 'x-forwarded-for': '192.0.2.7', 'x-user': 'ann' }
  const result = await doctorAfter(['10.0.0.0/8'], '/v1/forward-auth', headers, '{header.x-user}')
  expect(result).toMatchObject({ result: 'pass' })
})

test('the warning ends five minutes after the last request', () => {
  const startMs = Date.UTC(2026, 0, 1)
  const recent = new RecentAnswers()
  // A request may come before the first tick.
  recent.present.untrustedProxy = '10.0.0.5'
  recent.tick(startMs)
  recent.tick(startMs + (RECENT_SECONDS_MAX - 1) * 1_000)
  expect(recent.untrustedProxies).toEqual(['10.0.0.5'])
  recent.tick(startMs + RECENT_SECONDS_MAX * 1_000)
  expect(recent.untrustedProxies).toEqual([])
})
