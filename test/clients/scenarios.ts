// What every client of Weir does, in any language. `play-scenarios.ts` runs these for one client.
// A client may ask the nodes of its list in any order, and may probe a failed one in the background.

import { createHash } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { fetchJson } from '../support/http/json-requests.ts'
import { endNode } from '../support/processes/real-node.ts'
import type { Result } from './player.ts'
import { type OwnResponse, RecordingProxy } from './recording-proxy.ts'
import { failedOpen, hang, remainingAt, scenario } from './scenario.ts'
import { WIDE_RULE } from './scenario-nodes.ts'

// Options

scenario('requires the choice between open and closed', async ({ player, node }) => {
  expect(await player.play({ op: 'create', urls: [node.url] })).toHaveProperty('error')
})

scenario('refuses an empty list of nodes, and an address without a scheme', async ({ player }) => {
  for (const urls of [[], ['127.0.0.1:1']]) {
    expect(await player.play({ op: 'create', urls, onFailure: 'open' })).toHaveProperty('error')
  }
})

// Calls

scenario('checks, and returns the headers for the response', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const allowed = await player.check({ rule: 'three', key })
  expect(allowed).toMatchObject({ allowed: true, reason: 'under_limit', remaining: 2 })
  expect(allowed.failure).toBeUndefined()
  expect(allowed.headers).toEqual({
    'ratelimit-policy': '"three";q=3;w=86400',
    ratelimit: expect.stringMatching(/^"three";r=2;t=\d+$/),
  })
  expect(await player.check({ rule: 'three', key, cost: 0 })).toMatchObject({ remaining: 2 })
  expect(await player.check({ rule: 'three', key, cost: 2 })).toMatchObject({ remaining: 0 })
  const denied = await player.check({ rule: 'three', key })
  expect(denied).toMatchObject({ allowed: false, reason: 'over_limit', remaining: 0 })
  expect(denied.retryAfterMs).toBeGreaterThan(3_600_000)
  expect(Number(denied.headers?.['retry-after'])).toBeGreaterThan(3_600)
})

scenario('sends the limits of a key', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const limits = [{ rate: '10/d', burst: 7 }]
  expect(await player.check({ rule: 'own', key, limits })).toMatchObject({ remaining: 6 })
})

scenario(
  'keeps asking after an unknown rule, and throws errors of the caller',
  async ({ player, node, key }) => {
    await player.create({ urls: [node.url] })
    for (let call = 0; call < 6; call++) {
      expect(await player.check({ rule: 'none', key })).toMatchObject({ failure: 'unknown_rule' })
    }
    expect(await player.reserve({ rule: 'three', key, cost: 4 })).toEqual({ error: 'invalid_cost' })
    expect(await player.check({ rule: 'three', key })).toMatchObject({ remaining: 2 })
  },
)

scenario('reserves, and settles once', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const reserved = await player.reserve({ rule: 'hundred', key, cost: 40 })
  expect(reserved).toMatchObject({ allowed: true, remaining: 60, reservation: expect.any(String) })
  expect(reserved.headers).toHaveProperty('ratelimit')
  expect(await player.settle(reserved, 10)).toMatchObject({ remaining: 90 })
  expect(await player.settle(reserved, 0)).toMatchObject({ remaining: 90 })
  const denied = await player.reserve({ rule: 'hundred', key, cost: 91 })
  expect([denied.allowed, denied.reservation]).toEqual([false, undefined])
})

scenario('returns a permit by a settlement', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const first = await player.reserve({ rule: 'permits', key })
  expect(await player.reserve({ rule: 'permits', key })).toMatchObject({ allowed: false })
  await player.settle(first, 0)
  expect(await player.reserve({ rule: 'permits', key })).toMatchObject({ reason: 'under_limit' })
})

for (const call of ['wait', 'reserve'] as const) {
  scenario(`${call} waits for its turn, beyond the deadline`, async ({ player, node, key }) => {
    const proxy = await RecordingProxy.start(node.url)
    await player.create({ urls: [proxy.url], deadlineMs: 700 })
    const startMs = performance.now()
    await fetchJson(`${node.url}/v1/check`, { rule: 'paced', key })
    const answer = await player[call]({ rule: 'paced', key, maxWaitMs: 30_000 })
    expect(answer).toMatchObject({ allowed: true, reason: 'under_limit' })
    expect(performance.now() - startMs).toBeGreaterThan(980)
    expect(proxy.requests).toMatchObject([{ 'weir-wait': 'true' }])
  })
}

scenario('does not wait for a turn that comes too late', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  await player.check({ rule: 'three', key, cost: 3 })
  const answer = await player.wait({ rule: 'three', key, maxWaitMs: 200 })
  expect(answer).toMatchObject({ allowed: false, reason: 'over_limit' })
})

// Several rules

scenario('checks several rules with one verdict', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const all = [
    { rule: 'hundred', key, cost: 10 },
    { rule: 'three', key, cost: 2 },
  ]
  const allowed = await player.play({ op: 'check', all })
  expect(allowed).toMatchObject({ allowed: true, steps: [{ remaining: 90 }, { remaining: 1 }] })
  expect(allowed.headers?.['ratelimit-policy']).toMatch(/"hundred".*"three"/)
  for (const op of ['check', 'reserve'] as const) {
    expect(await player.play({ op, all })).toMatchObject({ allowed: false, reason: 'over_limit' })
  }
  expect(await player.play({ op: 'wait', all, maxWaitMs: 100 })).toMatchObject({ allowed: false })
  expect(await remainingAt(node, key)).toBe(90)
  const unknown = [...all, { rule: 'none', key }]
  expect(await player.play({ op: 'check', all: unknown })).toMatchObject({
    failure: 'unknown_rule',
  })
})

scenario('reserves several rules, and settles each', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const long = key.repeat(10)
  const all = [
    { rule: 'three', key: long },
    { rule: 'hundred', key, cost: 40 },
  ]
  const { reservation } = await player.play({ op: 'reserve', all, maxWaitMs: 100 })
  await player.play({ op: 'settle', reservation, costs: { hundred: 5 } })
  expect(await remainingAt(node, key)).toBe(95)
  expect(await player.check({ rule: 'three', key: long, cost: 0 })).toMatchObject({ remaining: 2 })
})

// Usage

/** The start of a subscription that renews in ten days. 2020 has every day of a year. */
function subscription(): { since: string; renews: string } {
  const renews = new Date(Math.floor(Date.now() / 1_000 + 10 * 86_400) * 1_000).toISOString()
  return { since: `2020${renews.slice(4)}`, renews }
}

const SOME_TIME = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/)

for (const op of ['check', 'wait', 'reserve'] as const) {
  scenario(`${op} returns the usage of each limit on request`, async ({ player, node, key }) => {
    await player.create({ urls: [node.url] })
    const { since, renews } = subscription()
    const descriptors = { plan: 'pro', since }
    const check = {
      rule: 'plans',
      key,
      cost: 30,
      descriptors,
      usage: true,
      ...(op === 'wait' && { maxWaitMs: 100 }),
    }
    for (const allowed of [true, false]) {
      const answer = await player[op](check)
      expect(answer).toMatchObject({ allowed, used: 30 })
      expect(answer.usage).toEqual([
        { rule: 'plans', rate: '50/d', limit: 50, used: 30, remaining: 20, renews: SOME_TIME },
        {
          rule: 'plans',
          rate: '1000/month',
          limit: 1_000,
          used: 30,
          remaining: 970,
          renews,
          previous: { used: 0, start: SOME_TIME, end: SOME_TIME },
        },
      ])
    }
  })
}

scenario('a reservation that waits returns the usage', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const reserved = await player.reserve({ rule: 'hundred', key, maxWaitMs: 100, usage: true })
  expect(reserved).toMatchObject({ reservation: expect.any(String), usage: [{ used: 1 }] })
})

scenario('does not mention the usage unless it is asked for', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url] })
  for (const more of [{}, { usage: false }]) {
    const answer = await player.check({ rule: 'hundred', key, ...more })
    expect([answer.allowed, answer.used, answer.usage]).toEqual([true, undefined, undefined])
    expect(proxy.bodies.pop()).toBe(`{"rule":"hundred","key":"${key}"}`)
  }
})

scenario('reads the usage of a blocked key only on request', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  await player.check({ rule: 'plans', key, cost: 7 })
  const question = { rule: 'plans', keys: [key], descriptors: { plan: 'suspended' } }
  expect((await player.usage(question)).keys).toMatchObject([{ usage: [] }])
  const { keys } = await player.usage({ ...question, includeBlocked: true })
  expect(keys?.[0]?.usage?.[1]).toMatchObject({ used: 7, remaining: 0, previous: { used: 0 } })
})

scenario('tells an empty usage from an unknown one', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url] })
  const descriptors = { plan: 'staff' }
  const check = { rule: 'plans', key, descriptors, usage: true }
  const question = { rule: 'plans', keys: [key], descriptors }
  expect((await player.check(check)).usage).toEqual([])
  expect((await player.usage(question)).keys).toMatchObject([{ usage: [] }])

  // What a node sends if none with the counts has answered.
  const keys = [{ key, consistency: 'degraded' }]
  proxy.behaviour = { status: 200, headers: JSON_TYPE, body: JSON.stringify({ keys }) }
  expect(await player.usage(question)).toEqual({ keys })

  proxy.behaviour = { status: 502 }
  const answer = await player.check(check)
  expect(answer).toMatchObject(failedOpen('server_error'))
  expect([answer.used, answer.usage]).toEqual([undefined, undefined])
  expect(await player.usage(question)).toEqual({ failure: 'server_error' })
})

scenario(
  'marks an assumed billing day, and throws for a wrong one',
  async ({ player, node, key }) => {
    await player.create({ urls: [node.url] })
    const { usage } = await player.check({ rule: 'plans', key, usage: true })
    expect(usage?.map(({ assumed }) => assumed)).toEqual([undefined, true])
    const wrong = { rule: 'plans', descriptors: { since: 'None' } }
    expect(await player.check({ ...wrong, key })).toEqual({ error: 'invalid_billing_day' })
    expect(await player.usage({ ...wrong, keys: [key] })).toEqual({ error: 'invalid_billing_day' })
  },
)

scenario('reads the usage of keys, each with its own values', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const { since, renews } = subscription()
  const long = key.repeat(10)
  await player.check({ rule: 'plans', key, cost: 3, descriptors: { since } })
  await player.check({ rule: 'plans', key: long, cost: 7, descriptors: { since, plan: 'pro' } })
  const keys = [{ key: long, descriptors: { plan: 'pro' } }, key, `${key}-new`]
  expect((await player.usage({ rule: 'plans', keys, descriptors: { since } })).keys).toMatchObject([
    {
      key: long,
      tier: 'pro',
      consistency: 'exact',
      usage: [{}, { limit: 1_000, used: 7, renews }],
    },
    { key, tier: 'free', usage: [{}, { limit: 100, used: 3, renews }] },
    { key: `${key}-new`, usage: [{}, { used: 0, remaining: 100 }] },
  ])
  const own = [key, { key, limits: [{ rate: '7/d' }] }]
  const read = await player.usage({ rule: 'own', keys: own, limits: [{ rate: '9/d' }] })
  expect(read.keys).toMatchObject([{ usage: [{ limit: 9 }] }, { usage: [{ limit: 7 }] }])
})

scenario('reads the usage of 0 to 1,000 keys', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  expect(await player.usage({ rule: 'hundred', keys: [] })).toEqual({ keys: [] })
  // The response has more than 1 MiB.
  const keys = Array.from({ length: 1_000 }, (_, at) => `${key}-${at}`)
  const read = await player.usage({ rule: WIDE_RULE, keys })
  expect(read.keys?.map((one) => [one.key, one.usage?.length])).toEqual(keys.map((one) => [one, 8]))
  const tooMany = { rule: 'hundred', keys: [...keys, key] }
  expect(await player.usage(tooMany)).toEqual({ error: 'invalid_request' })
  expect(await player.usage({ rule: 'none', keys: [key] })).toMatchObject({
    failure: 'unknown_rule',
  })
})

scenario(
  'reads the usage from the next node after a wrong response',
  async ({ player, node, key }) => {
    const question = { rule: 'hundred', keys: [key] }
    for (const body of [
      '{}',
      '{"keys":[]}',
      '{"keys":[7]}',
      '{"keys":[null]}',
      '{"allowed":true,"reason":"under_limit"}',
    ]) {
      const proxy = await RecordingProxy.start(node.url, { status: 200, headers: JSON_TYPE, body })
      await player.create({ urls: [proxy.url] })
      expect(await player.usage(question), body).toEqual({ failure: 'bad_answer' })
      await player.create({ urls: [proxy.url, node.url] })
      expect((await player.usage(question)).keys, body).toHaveLength(1)
    }
  },
)

// Keys

scenario('hashes empty keys and those above 256 bytes', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const longest = key + 'é'.repeat((256 - key.length) / 2)
  for (const long of ['', `${longest}x`, '鍵'.repeat(86), '😀'.repeat(65), key.repeat(2_000)]) {
    await player.check({ rule: 'hundred', key: long })
    await player.wait({ rule: 'hundred', key: long, maxWaitMs: 1_000 })
    await player.reserve({ rule: 'hundred', key: long })
    const hash = createHash('sha256').update(long).digest('hex')
    expect(await remainingAt(node, `sha256:${hash}`), long.slice(0, 40)).toBe(97)
  }
  for (const short of [longest, `${key} "\\\r\n<&>`]) {
    await player.check({ rule: 'hundred', key: short })
    expect(await remainingAt(node, short)).toBe(99)
  }
})

/** Each key is what `{ip/32,64}` gives in a rule. */
export const ADDRESS_KEYS: readonly (readonly [string, string | undefined])[] = [
  ['127.0.0.1', '127.0.0.1/32'],
  ['203.0.113.7:51234', '203.0.113.7/32'],
  ['::ffff:203.0.113.7', '203.0.113.7/32'],
  ['::FFFF:cb00:7107', '203.0.113.7/32'],
  ['[::ffff:203.0.113.7]:443', '203.0.113.7/32'],
  ['::1', '::/64'],
  ['2001:db8::1', '2001:db8::/64'],
  ['2001:0DB8:0001:0002:0003:0004:0005:0006', '2001:db8:1:2::/64'],
  ['2001:0:0:2:3::', '2001:0:0:2::/64'],
  ['[2001:db8::1]', '2001:db8::/64'],
  ['[2001:db8::1]:443', '2001:db8::/64'],
  ['fe80::1%eth0', 'fe80::/64'],
  [' 203.0.113.7 ', '203.0.113.7/32'],
  ['', undefined],
  ['unknown', undefined],
  ['203.0.113', undefined],
  ['203.0.113.256', undefined],
  ['2001:db8::1::2', undefined],
]

scenario('writes an address as the same key as a rule', async ({ player }) => {
  for (const [address, key] of ADDRESS_KEYS) {
    expect(await player.play({ op: 'address', address }), address).toEqual({ key })
  }
})

// Connections

scenario('keeps its connections', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url] })
  for (let call = 0; call < 8; call++) await player.check({ rule: 'hundred', key })
  expect(await remainingAt(node, key)).toBe(92)
  // The `fetch` of Node alternates between two.
  expect(proxy.connections).toBeLessThanOrEqual(2)
})

for (const op of ['check', 'reserve'] as const) {
  scenario(`${op} replaces a kept connection that was closed`, async ({ player, node, key }) => {
    const proxy = await RecordingProxy.start(node.url)
    await player.create({ urls: [proxy.url] })
    await player.check({ rule: 'hundred', key })
    await delay(50)
    let answer: Promise<Result> | undefined
    await player.whileBusy(async () => {
      await delay(100)
      // The player finds the command before it finds the end of the connection.
      answer = player[op]({ rule: 'hundred', key })
      proxy.closeKeptConnections()
      await delay(100)
    })
    expect(await answer).toMatchObject({ reason: 'under_limit', remaining: 98 })
  })
}

scenario('does not repeat a reservation whose answer is lost', async ({ player, node, key }) => {
  const proxies = [await RecordingProxy.start(node.url), await RecordingProxy.start(node.url)]
  await player.create({ urls: proxies.map(({ url }) => url) })
  for (const _ of proxies) await player.check({ rule: 'hundred', key, cost: 0 })
  for (const proxy of proxies) proxy.behaviour = 'lose'
  const answer = await player.reserve({ rule: 'hundred', key, cost: 10 })
  expect(answer).toMatchObject(failedOpen('unreachable'))
  expect([answer.reservation, await remainingAt(node, key)]).toEqual([undefined, 90])
})

scenario('repeats a settlement whose answer is lost', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  proxy.behaviour = 'lose'
  for (const remaining of [99, 98]) {
    await player.create({ urls: [node.url] })
    const reserved = await player.reserve({ rule: 'hundred', key, cost: 10 })
    await player.create({ urls: [proxy.url, node.url] })
    expect(await player.settle(reserved, 1)).toMatchObject({ remaining })
  }
})

scenario(
  'uses a Unix socket',
  async ({ player, nodes, key }) => {
    await player.create({ urls: [nodes.socketUrl] })
    expect(await player.check({ rule: 'three', key })).toMatchObject({ remaining: 2 })
  },
  'unix',
)

scenario(
  'uses TLS, and only with a certificate that it trusts',
  async ({ player, nodes, key }) => {
    const { url, caFile } = await nodes.withTls()
    await player.create({ urls: [url] })
    expect(await player.check({ rule: 'three', key })).toMatchObject(failedOpen('unreachable'))
    await player.create({ urls: [url], caFile })
    expect(await player.check({ rule: 'three', key })).toMatchObject({ remaining: 2 })
  },
  'tls',
)

scenario('sends its token, and throws without the right one', async ({ player, nodes, key }) => {
  const urls = [(await nodes.withToken()).url]
  for (const settings of [{ urls }, { urls, token: 'x'.repeat(64) }]) {
    await player.create(settings)
    expect(await player.check({ rule: 'hundred', key })).toEqual({ error: 'unauthorized' })
  }
  await player.create({ urls, token: nodes.token })
  for (let remaining = 99; remaining >= 95; remaining--) {
    expect(await player.check({ rule: 'hundred', key })).toMatchObject({ remaining })
  }
  const reserved = await player.reserve({ rule: 'hundred', key, cost: 10 })
  expect(await player.settle(reserved, 5)).toMatchObject({ remaining: 90 })
})

// Responses that are not from Weir

const JSON_TYPE = { 'content-type': 'application/json' }

/** With the code of the failure, and whether it is certain that no node has executed the request. */
const FOREIGN_RESPONSES: readonly (readonly [string, OwnResponse, string, boolean])[] = [
  ['404', { status: 404, body: '404 page not found' }, 'bad_answer', true],
  [
    '403 with its own code',
    { status: 403, headers: JSON_TYPE, body: '{"code":"denied","message":"no"}' },
    'bad_answer',
    true,
  ],
  ['429', { status: 429, body: 'slow down' }, 'server_error', true],
  ['502', { status: 502, body: '<h1>Bad Gateway</h1>' }, 'server_error', false],
  ['200 with a page', { status: 200, body: '<h1>Welcome</h1>' }, 'bad_answer', false],
  ['200 with other JSON', { status: 200, headers: JSON_TYPE, body: '{}' }, 'bad_answer', false],
  ['a redirect', { status: 307, headers: { location: '/login' } }, 'bad_answer', false],
]

for (const [what, response, failure, isUnexecuted] of FOREIGN_RESPONSES) {
  scenario(`a proxy that answers ${what} is a failure`, async ({ player, node, key }) => {
    const proxy = await RecordingProxy.start(node.url, response)
    await player.create({ urls: [proxy.url] })
    expect(await player.check({ rule: 'hundred', key })).toMatchObject(failedOpen(failure))
    expect(proxy.requests).toHaveLength(1)
    let remaining = 100
    for (const op of isUnexecuted ? (['check', 'reserve'] as const) : (['check'] as const)) {
      await player.create({ urls: [proxy.url, node.url] })
      for (let call = 0; call < 3; call++) {
        expect(await player[op]({ rule: 'hundred', key })).toMatchObject({ remaining: --remaining })
      }
    }
    expect(proxy.requests.length).toBeGreaterThan(1)
  })
}

scenario('pauses a node that answers 503 with Retry-After', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url, {
    status: 503,
    headers: { 'content-type': 'application/problem+json', 'retry-after': '600' },
    body: '{"status":503,"code":"draining","detail":"This node shuts down."}',
  })
  await player.create({ urls: [proxy.url] })
  expect(await player.check({ rule: 'three', key })).toMatchObject(failedOpen('unavailable'))
  expect(await player.check({ rule: 'three', key })).toMatchObject(failedOpen('circuit_open'))
  expect(proxy.requests).toHaveLength(1)
})

// Nodes that hang or are killed

scenario('sends its deadline, by default 500 ms', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url], deadlineMs: undefined })
  await expect.poll(async () => (await player.check({ rule: 'three', key })).failure).toBeFalsy()
  await player.create({ urls: [proxy.url], deadlineMs: 20_000 })
  await player.check({ rule: 'three', key })
  const [byDefault, chosen] = proxy.requests.slice(-2).map((sent) => sent['weir-timeout-ms'])
  expect(Number(byDefault)).toSatisfy((ms: number) => ms > 0 && ms <= 500)
  expect(Number(chosen)).toSatisfy((ms: number) => ms > 10_000 && ms <= 20_000)
})

scenario('stops asking a hanging node, until it is back', async ({ player, nodes, key }) => {
  const victim = await nodes.victim()
  await player.create({ urls: [victim.url], deadlineMs: 150 })
  hang(victim)
  const check = { rule: 'hundred', key }
  for (let call = 0; call < 5; call++) {
    const startMs = performance.now()
    expect(await player.check(check)).toMatchObject(failedOpen('deadline'))
    expect(performance.now() - startMs).toSatisfy((ms: number) => ms > 140 && ms < 5_000)
  }
  expect(await player.check(check)).toMatchObject(failedOpen('circuit_open'))
  victim.process.kill('SIGCONT')
  await expect.poll(async () => (await player.check(check)).reason).toBe('under_limit')
})

scenario('asks the next node while one hangs', async ({ player, nodes, node, key }) => {
  const victim = await nodes.victim()
  await player.create({ urls: [victim.url, node.url], deadlineMs: 2_000 })
  hang(victim)
  for (const remaining of [99, 98]) {
    expect(await player.check({ rule: 'hundred', key })).toMatchObject({ remaining })
  }
})

scenario('asks the next node after one is killed', async ({ player, nodes, node, key }) => {
  const victim = await nodes.victim()
  await player.create({ urls: [victim.url, node.url] })
  for (let call = 0; call < 4; call++) await player.check({ rule: 'hundred', key, cost: 0 })
  await endNode(victim, 'SIGKILL')
  await delay(100)
  let remaining = 100
  for (const op of ['reserve', 'reserve', 'check', 'check', 'wait', 'wait'] as const) {
    const check = { rule: 'hundred', key, ...(op === 'wait' && { maxWaitMs: 1_000 }) }
    expect(await player[op](check)).toMatchObject({ remaining: --remaining })
  }
})

scenario('answers open or closed if its only node is killed', async ({ player, nodes, key }) => {
  const victim = await nodes.victim()
  const check = { rule: 'hundred', key }
  await player.create({ urls: [victim.url] })
  const reserved = await player.reserve(check)
  await endNode(victim, 'SIGKILL')
  expect(await player.check(check)).toMatchObject(failedOpen('unreachable'))
  expect(await player.wait({ ...check, maxWaitMs: 60_000 })).toMatchObject({ allowed: true })
  expect(await player.settle(reserved, 0)).toEqual({ failure: 'unreachable' })
  await player.create({ urls: [victim.url], onFailure: 'closed' })
  for (const op of ['check', 'reserve'] as const) {
    const answer = await player[op](check)
    expect(answer).toMatchObject({ allowed: false, reason: 'overloaded', failure: 'unreachable' })
    expect(answer.retryAfterMs).toBeGreaterThan(0)
    expect([answer.remaining, answer.reservation]).toEqual([undefined, undefined])
  }
})
