import { expect, test } from 'vitest'
import { REQUEST_GROUPS_MAX } from '../../../../../src/control/adaptive/controller/load-totals.ts'
import { buildServers, postCheck, postJson } from '../../../../support/http/http-servers.ts'

const ADAPT = { down_to: '40%', when: { latency_p95: '500ms', errors: '5%' } }
const PATH = '/api/v1/adaptive-limits'
const SLOW = [{ latencyMs: 900, count: 100 }]

function shop(adapt: object = ADAPT, more: object = {}) {
  const limits = [{ rate: '100/m' }]
  const rules = [
    { name: 'shop', limits, adapt, ...more },
    { name: 'plain', limits },
  ]
  const servers = buildServers({ rules: { version: 1, rules } })
  const { node, data, dependencies } = servers
  const report = (requests: object, rule = 'shop') =>
    postJson(data, '/v1/report', { rule, requests })
  async function decideBy(requests: object): Promise<void> {
    expect((await report(requests)).statusCode).toBe(204)
    node.nowMs += 1_000
    dependencies.adaptiveLimits.tick(node.nowMs)
    await new Promise(setImmediate)
  }
  const check = async (body: object = {}) => {
    return (await postCheck(data, { rule: 'shop', key: 'ann', ...body })).json()
  }
  const order = (payload: object) => servers.admin.inject({ method: 'POST', url: PATH, payload })
  return { ...servers, report, decideBy, check, order }
}

test('answers, explanations and the status say how far a limit is lowered, and why', async () => {
  const { admin, decideBy, check } = shop()
  await decideBy([])
  expect(await check({ cost: 0 })).toMatchObject({ remaining: 100, adapt: { percent: 100 } })
  await decideBy(SLOW)
  const text = expect.stringMatching(
    /^95 % of the limit since \d\d:\d\d UTC: p95 is 900 ms, wanted 500 ms$/,
  )
  const adapt = { percent: 95, text }
  expect(await check({ explain: true })).toMatchObject({
    limit: 100,
    remaining: 94,
    adapt,
    explain: { rules: [{ adapt, limits: [{ inUse: 1 }] }] },
  })
  expect(await check({ rule: 'plain' })).not.toHaveProperty('adapt')
  expect((await admin.inject(PATH)).json()).toEqual({
    rules: [{ rule: 'shop', ...adapt, wantedPercent: 95 }],
  })
  const { problems } = (await admin.inject('/api/v1/overview')).json()
  expect(problems).toContainEqual(expect.objectContaining({ check: 'adapt', result: 'warn' }))
})

test('the list says that nothing is reported', async () => {
  const { admin, decideBy } = shop()
  const text = async () => (await admin.inject(PATH)).json().rules[0].text
  expect(await text()).toBe('the full limit: too few requests are reported')
  await decideBy([{ latencyMs: 20, count: 100 }])
  expect(await text()).toBeUndefined()
})

test('the largest report fits into a request', async () => {
  const group = { latencyMs: 990_000, count: 1_000_000, errors: 100_000 }
  const requests = Array.from({ length: REQUEST_GROUPS_MAX }, () => group)
  expect((await shop().report(requests)).statusCode).toBe(204)
})

test('a lowered limit blocks no key', async () => {
  const { decideBy, check } = shop(ADAPT, { block: '1h' })
  await decideBy(SLOW)
  await check({ cost: 95 })
  expect((await check()).retryAfterMs).toBeLessThan(1_000)
})

test('errors lower a limit, too', async () => {
  const { decideBy, check } = shop()
  await decideBy([{ latencyMs: 20, count: 100, errors: 9 }])
  expect((await check()).adapt.text).toMatch(/: errors are 9 %, wanted 5 %$/)
})

test('shadow mode only says what it would do', async () => {
  const { decideBy, check } = shop({ ...ADAPT, mode: 'shadow' })
  await decideBy(SLOW)
  const adapt = { percent: 100, text: expect.stringMatching(/^would be 95 % of the limit/) }
  expect(await check()).toMatchObject({ remaining: 99, adapt })
})

test('checks with a low priority get half of a lowered burst', async () => {
  const { data, decideBy, check } = shop()
  const gate = async () => {
    const headers = { 'weir-priority': 'low' }
    return (await data.inject({ url: '/v1/gate?rule=shop&key=ann', headers })).statusCode
  }
  await check({ cost: 60 })
  expect(await gate()).toBe(204)
  await decideBy(SLOW)
  expect(await gate()).toBe(429)
  expect((await check()).allowed).toBe(true)
})

test('an operator ends it for a time', async () => {
  const { node, decideBy, check, order } = shop()
  await decideBy(SLOW)
  const ended = await order({ rule: 'shop', order: 'end', for: '10m' })
  const rules = [{ percent: 100, text: expect.stringMatching(/^ended until \d\d:\d\d UTC$/) }]
  expect(ended.json()).toMatchObject({ rules, missing: [] })
  await decideBy(SLOW)
  expect((await check()).adapt.percent).toBe(100)
  await order({ rule: 'shop', order: 'resume' })
  await decideBy(SLOW)
  expect((await check()).adapt.percent).toBe(95)
  const orders = node.timeline.events.filter(({ type }) => type === 'adapt_order')
  expect(orders.map(({ detail }) => detail)).toEqual([expect.stringMatching(/^ended/), 'resumed'])
})

test('wrong orders and reports say what is wrong', async () => {
  const { order, report } = shop()
  const responses = [
    await order({ rule: 'plain', order: 'freeze' }),
    await order({ rule: 'shop', order: 'freeze', for: '2d' }),
    await report(SLOW, 'shpo'),
    await report([{ latencyMs: -1 }]),
    await report([{ latencyMs: 1, errors: 2 }]),
  ]
  expect(responses.map((response) => response.json().detail)).toEqual([
    'there is no rule "plain" with adapt (known: shop)',
    expect.stringContaining('at most 1d'),
    'there is no rule "shpo" with adapt (known: shop)',
    expect.stringContaining('latencyMs'),
    expect.stringContaining('requests[0]: errors is above count'),
  ])
})

test.for([
  [{ ...ADAPT, down_to: 0.4 }, 'down_to must be a whole percent from 1% to 99%'],
  [{ ...ADAPT, when: {} }, 'when must be a mapping with latency_p95, errors or both, not empty'],
  [{ ...ADAPT, when: { latency_p95: '999d' } }, 'is longer than 366d'],
] as const)('a rule with adapt %j is refused', ([adapt, message]) => {
  expect(() => shop(adapt)).toThrow(message)
})
