import { pino } from 'pino'
import { expect, test } from 'vitest'
import { runDoctorChecks } from '../../../src/insight/health/doctor-checks.ts'
import { UnknownRules } from '../../../src/telemetry/metrics/unknown-rules.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'

const nodes = nodesToClose()

test.each([
  ['/v1/check', { rule: 'api', key: 'a' }],
  ['/v1/check', { checks: [{ rule: 'api', key: 'a' }] }],
  [
    '/v1/check',
    {
      all: [
        { rule: 'api-v2', key: 'a' },
        { rule: 'api', key: 'a' },
      ],
    },
  ],
  ['/v1/reserve', { rule: 'api', key: 'a', cost: 1 }],
  ['/v1/gate?rule=api&key=a', {}],
])('the log, the doctor and the metrics name a renamed rule: %s %j', async (path, body) => {
  const lines: string[] = []
  const rules = [{ name: 'api-v2', limits: [{ rate: '10/d' }] }]
  const node = await nodes.create({ rules, log: pino({}, { write: (line) => lines.push(line) }) })
  const url = await node.listen('127.0.0.1:0')
  const headers = { 'content-type': 'application/json', connection: 'close' }
  await (await fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) })).text()
  expect(runDoctorChecks(node.status()).find(({ check }) => check === 'callers')).toMatchObject({
    result: 'fail',
    detail: expect.stringMatching(/: api$/),
  })
  const metrics = await (await fetch(`${url}/metrics`, { headers })).text()
  expect(metrics).toContain('rate_limiter_unknown_rule_checks_total{rule="api"} 1\n')
  expect(lines.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ event: 'unknown_rule', rule: 'api' }),
  )
})

test('callers cannot create many series, and a series ends five minutes after its last check', () => {
  const logged: string[] = []
  const unknown = new UnknownRules((name) => logged.push(name))
  for (const rule of ['Bearer sk 1', 'x'.repeat(200), 'api', 'api']) unknown.count(rule)
  expect(logged).toEqual(['(other)', 'api'])
  for (let index = 0; index < 100; index++) unknown.count(`rule-${index}`)
  expect(unknown.checksByName.size).toBe(16)
  unknown.tick(1_000)
  unknown.tick(200_000)
  unknown.count('api')
  unknown.tick(301_001)
  expect([...unknown.checksByName.keys()]).toEqual(['api'])
})

test('applications report the requests of a proxy that they do not trust', async () => {
  const node = await nodes.create({ rules: [{ name: 'api', limits: [{ rate: '10/d' }] }] })
  const url = await node.listen('127.0.0.1:0')
  const headers = { 'content-type': 'application/json', connection: 'close' }
  const body = JSON.stringify({ count: 0, untrustedProxy: 3 })
  expect((await fetch(`${url}/v1/failures`, { method: 'POST', headers, body })).status).toBe(204)
  const metrics = await (await fetch(`${url}/metrics`, { headers })).text()
  expect(metrics).toContain('rate_limiter_untrusted_proxy_requests_total 3\n')
})
