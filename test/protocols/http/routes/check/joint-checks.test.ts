import { describe, expect, test } from 'vitest'
import { buildServers, postCheck, postJson } from '../../../../support/http/http-servers.ts'

const rules = [
  { name: 'requests', limits: [{ rate: '5/d' }] },
  { name: 'tokens', limits: [{ rate: '100/d' }] },
]
const REQUEST = { rule: 'requests', key: 'ann' }
const tokens = (cost: number) => ({ rule: 'tokens', key: 'acme', cost })

function startServer() {
  const { data } = buildServers({ rules })
  const post = async (path: string, body: object) => (await postJson(data, path, body)).json()
  const remaining = async () => {
    const { steps } = await post('/v1/check', { all: [{ ...REQUEST, cost: 0 }, tokens(0)] })
    return steps.map((step: { remaining: number }) => step.remaining)
  }
  return { data, post, remaining }
}

describe('a check with several steps', () => {
  test('has the numbers of the tightest step, all policies, and the answer of each step', async () => {
    const reply = await postCheck(startServer().data, { all: [REQUEST, tokens(98)] })
    expect(reply.json()).toMatchObject({
      allowed: true,
      rule: 'tokens',
      remaining: 2,
      steps: [
        { rule: 'requests', remaining: 4 },
        { rule: 'tokens', remaining: 2 },
      ],
    })
    expect(reply.headers).toMatchObject({
      'ratelimit-policy': '"requests";q=5;w=86400, "tokens";q=100;w=86400',
      ratelimit: expect.stringMatching(/^"tokens";r=2;/),
    })
  })

  test('takes nothing if one step refuses', async () => {
    const { post, remaining } = startServer()
    await post('/v1/check', tokens(60))
    const answer = await post('/v1/check', { all: [REQUEST, tokens(60)] })
    expect(answer).toMatchObject({ allowed: false, steps: [{ allowed: true }, { allowed: false }] })
    expect(await remaining()).toEqual([5, 40])
  })

  test('of one rule has its policy once, and the header of the tighter key', async () => {
    const all = [REQUEST, { ...REQUEST, key: 'bob', cost: 3 }]
    expect((await postCheck(startServer().data, { all })).headers).toMatchObject({
      'ratelimit-policy': '"requests";q=5;w=86400',
      ratelimit: expect.stringMatching(/^"requests";r=2;/),
    })
  })

  test('explains each step with its own key', async () => {
    const body = { all: [REQUEST, tokens(7)], explain: true }
    expect((await startServer().post('/v1/check', body)).explain.rules).toMatchObject([
      { rule: 'requests', key: 'ann', limits: [{ inUse: 1 }] },
      { rule: 'tokens', key: 'acme', limits: [{ inUse: 7 }] },
    ])
  })

  test('can be a part of a batch, where its error takes only its own place', async () => {
    const checks = [{ all: [REQUEST, tokens(1)] }, { all: [] }, REQUEST]
    const [joint, empty, single] = (await startServer().post('/v1/check', { checks })).answers
    expect(joint.steps).toHaveLength(2)
    expect(empty.error.code).toBe('invalid_steps')
    expect(single).toMatchObject({ remaining: 3 })
    expect(single).not.toHaveProperty('steps')
  })
})

test('one reservation settles all its steps, once', async () => {
  const { post, remaining } = startServer()
  const { reservation, steps } = await post('/v1/reserve', { all: [REQUEST, tokens(60)] })
  expect(steps).toHaveLength(2)
  expect(await post('/v1/settle', { reservation, cost: 10 })).toMatchObject({
    code: 'invalid_cost',
  })
  expect(await post('/v1/settle', { reservation, costs: { tokens: 10 } })).toMatchObject({
    again: false,
    steps: [{ remaining: 4 }, { remaining: 90 }],
  })
  expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject({ again: true })
  expect(await remaining()).toEqual([4, 90])
})

test.for([
  ['/v1/check', { all: [REQUEST], cost: 2 }, 'body /cost: cannot be beside "all": move it into'],
  ['/v1/check', { all: [REQUEST], descriptors: {} }, 'body /descriptors: cannot be beside "all"'],
  ['/v1/check', { all: [REQUEST], compare: 'denied' }, 'body /compare: needs a single rule'],
  ['/v1/check', { all: [REQUEST, { rule: 'tokens' }] }, 'body /all/1: "key" is missing'],
  ['/v1/reserve', { all: [REQUEST], rule: 'tokens' }, 'body /rule: cannot be beside "all"'],
  ['/v1/reserve', { rule: 'tokens' }, 'body: "key" is missing'],
  ['/v1/settle', { reservation: 'x' }, 'body: "cost" is missing'],
  ['/v1/settle', { reservation: 'x', cost: 1, costs: {} }, 'body /cost: cannot be beside "costs"'],
  ['/v1/settle', { reservation: 'x', costs: { tokens: -1 } }, 'body /costs/tokens: must be >= 0'],
] as const)('%s says what is wrong with %j', async ([path, body, detail]) => {
  expect(await startServer().post(path, body)).toMatchObject({
    code: 'invalid_request',
    detail: expect.stringContaining(detail),
  })
})

test.for([
  [[REQUEST, REQUEST], 'invalid_steps'],
  [[REQUEST, { rule: 'token', key: 'acme' }], 'unknown_rule'],
  [[REQUEST, tokens(101)], 'invalid_cost'],
] as const)('the steps %j are rejected with %s, and take nothing', async ([all, code]) => {
  const { post, remaining } = startServer()
  expect(await post('/v1/check', { all })).toMatchObject({ status: 400, code })
  expect(await remaining()).toEqual([5, 100])
})

test('the descriptors of a step choose its tier', async () => {
  const tiers = { free: { limits: [{ rate: '3/m' }] }, paid: { limits: [{ rate: '9/m' }] } }
  const rules = [{ name: 'tiered', tier: '{descriptor.plan}', tier_default: 'free' }]
  const { data } = buildServers({ rules: { version: 1, tiers, rules } })
  const all = [
    { rule: 'tiered', key: 'ann', descriptors: { plan: 'paid' } },
    { rule: 'tiered', key: 'bob' },
  ]
  expect((await postCheck(data, { all })).json()).toMatchObject({
    steps: [{ limit: 9 }, { limit: 3 }],
  })
})
