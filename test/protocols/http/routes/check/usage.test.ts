import { describe, expect, test } from 'vitest'
import { deniedCheckProblem } from '../../../../../src/protocols/http/errors/denial-problem.ts'
import { createClient as createFetchClient, rateLimit } from '../../../../../src/sdk/fetch/index.ts'
import { outputOf } from '../../../../cli/command-output.ts'
import { clientWithoutNode, openClient } from '../../../../support/http/test-servers.ts'
import { nodesToClose } from '../../../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../../../support/patience.ts'

const NOW = '2027-02-26T20:30:00.000Z'
const RULES = {
  version: 1,
  tiers: {
    free: { limits: [{ rate: '5/s' }, { rate: '10/month' }] },
    pro: { limits: [{ rate: '50/s' }, { rate: '1000/month' }] },
  },
  rules: [
    {
      name: 'api',
      key: '{descriptor.customer}',
      tier: '{descriptor.plan}',
      tier_default: 'free',
      tiers_count: 'together',
      billing_day: '{descriptor.since}',
    },
    { name: 'plain', limits: [{ rate: '5/d' }] },
  ],
}
const descriptors = { plan: 'pro', since: '2026-12-31T09:30:00Z' }
const CHECK = { rule: 'api', key: 'acme', descriptors }
const quotaOf = (used: number) => ({
  rule: 'api',
  rate: '1000/month',
  limit: 1_000,
  used,
  remaining: 1_000 - used,
  renews: '2027-02-28T09:30:00.000Z',
  previous: { used: 0, start: '2026-12-31T09:30:00.000Z', end: '2027-01-31T09:30:00.000Z' },
})

const nodes = nodesToClose()

async function start() {
  const clock = { nowMs: () => Date.parse(NOW) }
  const node = await nodes.create({ rules: RULES, clock })
  const post = (url: string, payload: object) => node.app.inject({ method: 'POST', url, payload })
  return { node, post }
}

describe('the usage over HTTP', () => {
  test('is in the answer to each form of a check that asks for it', async () => {
    const { post } = await start()
    const asked = { ...CHECK, usage: true }
    const answers = [
      (await post('/v1/check', asked)).json(),
      (await post('/v1/check', { checks: [asked] })).json().answers[0],
      (await post('/v1/check', { all: [CHECK], usage: true })).json().steps[0],
      (
        await post('/v1/check', { descriptors: { ...descriptors, customer: 'acme' }, usage: true })
      ).json(),
      (await post('/v1/reserve', asked)).json(),
    ]
    expect(answers.map(({ used, usage }) => [used, usage[1]])).toEqual(
      [1, 2, 3, 4, 5].map((used) => [used, quotaOf(used)]),
    )
    expect(Object.keys((await post('/v1/check', CHECK)).json())).not.toContain('usage')
  })

  test('a used-up quota has the time until the billing day in its fields', async () => {
    const { node, post } = await start()
    await node.adjust('penalise', {
      rule: 'api',
      key: 'acme',
      cost: 10,
      descriptor: (name) => (name === 'since' ? descriptors.since : undefined),
    })
    const { headers } = await post('/v1/check', {
      ...CHECK,
      descriptors: { since: descriptors.since },
    })
    expect(headers['retry-after']).toBe(`${37 * 3_600}`)
    expect(headers['ratelimit-policy']).toBe('"api/1";q=5;w=1, "api/2";q=10;w=2678400')
    expect(headers.ratelimit).toBe(`"api/2";r=0;t=${37 * 3_600}`)
  })

  test('is read for 1,000 keys with descriptors of their own, and refused for more', async () => {
    const { post } = await start()
    await post('/v1/check', { ...CHECK, cost: 7 })
    const keys = Array.from({ length: 999 }, (_, at) => ({
      key: `${at}`.padEnd(64, '-'),
      descriptors,
    }))
    const read = await post('/v1/usage', { rule: 'api', descriptors, keys: [...keys, 'acme'] })
    expect(read.json().keys.at(-1)).toMatchObject({
      key: 'acme',
      tier: 'pro',
      usage: [{}, quotaOf(7)],
    })
    const tooMany = await post('/v1/usage', { rule: 'api', keys: [...keys, 'a', 'b'] })
    expect(tooMany.json()).toMatchObject({
      status: 400,
      detail: expect.stringContaining('at most 1000'),
    })
  })

  test('names the place of a wrong key or date', async () => {
    const { post } = await start()
    const detailOf = async (key: unknown) =>
      (await post('/v1/usage', { rule: 'api', keys: ['a', key] })).json().detail
    expect(await detailOf({ key: 'b', descriptors: { since: '31.1.' } })).toMatch(
      /^keys\[1\]: .*not a date/,
    )
    expect(await detailOf({ key: 'b', plan: 'pro' })).toContain('/keys/1')
    expect(await detailOf(7)).toContain('/keys/1')
  })

  test.each(['partition_share', 'partition_closed'] as const)(
    '%s does not blame the client',
    (reason) => {
      expect(deniedCheckProblem({ reason, retryAfterMs: 2_000, policy: 'api/2' }).detail).toBe(
        'The service cannot admit more requests under the limit "api/2" at the moment: retry in 2 s.',
      )
    },
  )
})

describe('the usage in programs', () => {
  test('the client gets it with checks, on a stream too, and reads it for long keys', async () => {
    const { node } = await start()
    const client = openClient(await node.listen('127.0.0.1:0'))
    const check = { ...CHECK, key: 'k'.repeat(300), usage: true }
    for (let used = 1; used <= 20; used++)
      expect((await client.check(check)).usage?.[1]).toEqual(quotaOf(used))
    expect(await client.refund(check)).toMatchObject({ allowed: true })
    expect(await client.usage({ rule: 'api', keys: [check, 'other'] })).toMatchObject({
      keys: [
        { key: check.key, usage: [{}, quotaOf(19)] },
        { key: 'other', tier: 'free', usage: [{}, { used: 0, assumed: true }] },
      ],
    })
  })

  test('a client without a node reports the failure, and no numbers', async () => {
    const client = (await clientWithoutNode()) as ReturnType<typeof openClient>
    expect(await client.usage({ rule: 'api', keys: ['acme'] })).toEqual({
      failure: { code: 'unreachable', detail: expect.any(String) },
    })
  })

  test('the handler of weir/fetch gets it', async () => {
    const { node } = await start()
    const url = await node.listen('127.0.0.1:0')
    const client = createFetchClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS })
    const guard = rateLimit({
      client,
      rule: 'api',
      key: () => 'acme',
      descriptors: () => descriptors,
      usage: true,
    })
    const response = await guard(new Request('http://app.test/'), (answer) =>
      Response.json(answer?.usage?.[1]),
    )
    expect(await response.json()).toEqual(quotaOf(1))
  })

  test('the library reads it, and ignores a field of a check that only the core has', async () => {
    const { node } = await start()
    expect(
      await node.check({ rule: 'plain', key: 'acme', account: 'gold' } as never),
    ).not.toHaveProperty('used')
    expect(await node.usage({ rule: 'plain', keys: ['acme'] })).toMatchObject([
      { usage: [{ used: 1 }] },
    ])
  })
})

describe('the usage for operators', () => {
  test('weir peek and weir usage show each limit, and no 0 for use that was not recorded', async () => {
    const { node, post } = await start()
    await post('/v1/check', { ...CHECK, cost: 7 })
    const key = ['--rule', 'api', '--key', 'acme']
    const quota =
      '1000/month: 7 used, 993 left, renews 2027-02-28T09:30:00.000Z (the billing day is assumed)'
    expect(
      (await outputOf('peek', ...key, '--url', await node.listen('127.0.0.1:0'))).at(-1),
    ).toContain(quota)
    const admin = ['--admin', await node.listenAdmin('127.0.0.1:0')]
    const lines = await outputOf('usage', ...key, ...admin)
    expect(lines).toContainEqual(expect.stringMatching(/^all +not recorded +not recorded$/))
    expect(lines).toContain(`now, in the assumed tier pro: ${quota}`)
    const [, json = ''] = await outputOf('usage', ...key, ...admin, '--output', 'json')
    expect(JSON.parse(json)).toMatchObject({ used: 0, isUnrecorded: true })
  })

  test('weir limits set stores a billing day, which an export keeps', async () => {
    const { node, post } = await start()
    const admin = ['--admin', await node.listenAdmin('127.0.0.1:0')]
    const set = (rule: string, day: string) =>
      outputOf(
        'limits',
        'set',
        '--rule',
        rule,
        '--key',
        'acme',
        '--limits',
        '[{"rate":"1000/month"}]',
        '--billing-day',
        day,
        ...admin,
      )
    expect((await set('api', '31.12.2026')).join()).toContain('is not a date')
    expect((await set('plain', '2026-12-31')).join()).toContain('give the rule billing_day')
    const shown = `billing day ${descriptors.since}`
    expect((await set('api', descriptors.since)).join()).toContain(shown)
    expect((await outputOf('limits', 'list', ...admin)).join()).toContain(shown)
    const answer = await post('/v1/check', { rule: 'api', key: 'acme', usage: true })
    expect(answer.json().usage).toEqual([quotaOf(1)])
    const exported = await node.admin.inject({ url: '/api/v1/rate-limits/export?format=csv' })
    expect(exported.body).toMatch(/,billing_day,afterwards\r?\n.*,2026-12-31T09:30:00Z,\r?\n/)
  })
})
