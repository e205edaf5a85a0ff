import { describe, expect, test } from 'vitest'
import { CIRCUIT_FAILURES } from '../../../src/sdk/client/routing/circuit-breaker.ts'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { CHECK, DECISION } from './sample-check.ts'
import { NO_IDS, ObjectId } from './sample-ids.ts'

const KEYS = { rule: 'per-user', keys: ['a', 'b', 'a'] }

describe('many keys of one rule', () => {
  test('get an answer in columns, in their order', async () => {
    const { url } = await startServers()
    expect(await openClient(url).checkKeys({ ...KEYS, cost: 2 })).toEqual({
      allowed: [true, true, false],
      limit: [3, 3, 3],
      remaining: [1, 1, 1],
      retryAfterMs: [0, 0, 600],
      resetMs: [1_200, 1_200, 1_200],
      reason: ['under_limit', 'under_limit', 'over_limit'],
      decidedBy: ['owner', 'owner', 'owner'],
      consistency: ['exact', 'exact', 'exact'],
    })
  })

  test('use the tier that their descriptors choose', async () => {
    const tiers = { free: { limits: [{ rate: '5/m' }] }, paid: { limits: [{ rate: '50/m' }] } }
    const rules = [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free' }]
    const { url } = await startServers({ rules: { tiers, rules } })
    const paid = { rule: 'api', keys: ['a'], descriptors: { plan: 'paid' } }
    expect(await openClient(url).checkKeys(paid)).toMatchObject({ limit: [50], remaining: [49] })
  })

  test('are not counted if one of them is invalid', async () => {
    const { url } = await startServers()
    const asking = openClient(url)
    const promise = asking.checkKeys({ rule: 'per-user', keys: ['a', Number.NaN] })
    await expect(promise).rejects.toMatchObject({
      code: 'invalid_key',
      detail: expect.stringContaining('the key is NaN'),
    })
    expect(await asking.check({ ...CHECK, cost: 0 })).toMatchObject({ remaining: 3 })
  })

  test.each([
    ['open', true, 'fallback_open', 0],
    ['closed', false, 'overloaded', 1_000],
  ] as const)('all fail %s when the limiter fails', async (onFailure, allowed, reason, waitMs) => {
    const server = await startScripted(() => 'reset')
    expect(await openClient(server.url, { onFailure }).checkKeys(KEYS)).toEqual({
      allowed: [allowed, allowed, allowed],
      reason: [reason, reason, reason],
      retryAfterMs: [waitMs, waitMs, waitMs],
      failure: { code: 'unreachable', detail: expect.any(String) },
    })
  })

  test.each([
    { answers: { allowed: [true], reason: ['under_limit'] } },
    { answers: { allowed: [1, 1, 1], reason: ['a', 'b', 'c'] } },
    { answers: [DECISION, DECISION, DECISION] },
    DECISION,
  ])('reject the response %j', async (body) => {
    const server = await startScripted(() => ({ status: 200, body }))
    expect(await openClient(server.url).checkKeys(KEYS)).toMatchObject({
      failure: { code: 'bad_answer' },
    })
  })

  test('probe a failing limiter with one key', async () => {
    const server = await startScripted(() => 'reset')
    const asking = openClient(server.url)
    for (let failed = 0; failed < CIRCUIT_FAILURES; failed++) await asking.checkKeys(KEYS)
    const answers = { allowed: [true, true, true], reason: ['a', 'b', 'c'] }
    server.script = () => ({ status: 200, body: { ...DECISION, answers } })
    await expect.poll(async () => (await asking.checkKeys(KEYS)).reason).toEqual(answers.reason)
    expect(server.asked[CIRCUIT_FAILURES]).toEqual({ ...CHECK, cost: 0 })
  })
})

test('an id counts as its text in all calls', async () => {
  const client = openClient((await startServers()).url)
  const { rule } = CHECK
  const key = new ObjectId('7')
  await client.check({ rule, key: 7, descriptors: { team: { toString: () => 'a' }, plan: 7n } })
  await client.checkKeys({ rule, keys: [7n] })
  await client.refund({ rule, key })
  await client.reserve({ all: [{ rule, key }] })
  const { keys } = await client.usage({ rule, keys: [key, { key }] })
  expect(keys).toMatchObject(Array(2).fill({ key: '7', usage: [{ used: 2 }] }))
})

test('a key or descriptor that is no id is an error of the caller', async () => {
  const client = openClient((await startServers()).url)
  for (const value of [null, Promise.resolve('a'), ...NO_IDS] as never[]) {
    await expect(client.check({ ...CHECK, key: value })).rejects.toThrow('invalid_key: the key is')
  }
  for (const plan of [Number.NaN, {}, Promise.resolve('a')]) {
    await expect(client.check({ ...CHECK, descriptors: { plan } })).rejects.toThrow('"plan" is')
  }
})

test('a descriptor that is null is left out', async () => {
  const client = openClient((await startServers()).url)
  const descriptors = { plan: null as never }
  expect(await client.check({ ...CHECK, descriptors })).toMatchObject({ reason: 'under_limit' })
})
