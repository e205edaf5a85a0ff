import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  BATCH_BODY_BYTES_MAX,
  BATCH_CHECKS_MAX,
  BODY_BYTES_MAX,
  FIELD_ERRORS_MAX,
} from '../../../../../src/protocols/server/resource-limits.ts'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'
import { startTestNode } from '../../../../support/in-process/test-node.ts'
import { PatientClock } from '../../../../support/patient-clock.ts'

/** All kinds of answers, with different answers for some keys of the same rule. */
const RULES = {
  tiers: {
    free: { limits: [{ rate: '3/m' }] },
    paid: { limits: [{ rate: '9/m' }] },
  },
  rules: [
    { name: 'per-user', limits: [{ rate: '100/m', burst: 3 }] },
    { name: 'two', limits: [{ rate: '5/10s' }, { rate: '30/h', burst: 10 }] },
    { name: 'tiered', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'tried', mode: 'shadow', limits: [{ rate: '3/m' }] },
    { name: 'resting', mode: 'off', limits: [{ rate: '3/m' }] },
  ],
  overrides: [
    { rule: 'per-user', key: 'boss', limits: 'unlimited' },
    { rule: 'per-user', key: 'small', limits: [{ rate: '2/m' }] },
    { rule: 'tried', key: 'b', limits: [{ rate: '6/m' }] },
  ],
}
const FIELDS = [
  'allowed',
  'limit',
  'remaining',
  'retryAfterMs',
  'resetMs',
  'reason',
  'decidedBy',
  'consistency',
] as const

type Door = ReturnType<typeof buildServers>['data']

interface Keys {
  readonly rule: string
  readonly keys: readonly string[]
  readonly cost?: number
  readonly descriptors?: Readonly<Record<string, string>>
}

/** Converts complete answers to columns. */
async function columnsOfBatch(data: Door, { keys, ...check }: Keys): Promise<unknown> {
  const reply = await postCheck(data, { checks: keys.map((key) => ({ ...check, key })) })
  const { answers } = reply.json()
  return Object.fromEntries(
    FIELDS.map((field) => [field, answers.map((answer: Record<string, unknown>) => answer[field])]),
  )
}

async function columnsOfKeys(data: Door, keys: Keys): Promise<unknown> {
  const reply = await postCheck(data, keys)
  expect(reply.statusCode, reply.body).toBe(200)
  return reply.json().answers
}

describe('many keys of one rule', () => {
  test('get the same values as a batch of single checks', async () => {
    const key = fc.constantFrom('a', 'b', 'boss', 'small', '__proto__', '"\\', '🚲')
    const asked = fc.record(
      {
        rule: fc.constantFrom('per-user', 'two', 'tiered', 'tried', 'resting'),
        keys: fc.array(key, { minLength: 1, maxLength: 12 }),
        cost: fc.nat(2),
        descriptors: fc.constantFrom({}, { plan: 'paid' }, { plan: 'none' }),
      },
      { requiredKeys: ['rule', 'keys'] },
    )
    const [withKeys, withBatch] = [buildServers({ rules: RULES }), buildServers({ rules: RULES })]
    await fc.assert(
      fc.property(asked, fc.nat(40_000), async (keys, laterMs) => {
        withKeys.node.nowMs += laterMs
        withBatch.node.nowMs += laterMs
        expect(await columnsOfKeys(withKeys.data, keys)).toEqual(
          await columnsOfBatch(withBatch.data, keys),
        )
      }),
      { numRuns: 200 },
    )
    const counted = countsOf(await withKeys.metrics.exposition())
    expect(counted).toEqual(countsOf(await withBatch.metrics.exposition()))
    expect(counted.join()).toMatch(/result="denied".*result="shadow"/)
  })

  test('are answered in their order, independent of the order of the decisions', async () => {
    const { data, node } = buildServers()
    node.remote.add('far').add('farther')
    const keys = ['near', 'far', 'near', 'farther', 'near', 'near']
    const reply = postCheck(data, { rule: 'per-user', keys })
    await expect.poll(() => node.waiting).toBe(2)
    node.deliver()
    const { allowed, remaining } = (await reply).json().answers
    expect(allowed).toEqual([true, true, true, true, true, false])
    expect(remaining).toEqual([2, 2, 1, 2, 0, 0])
  })

  test('have a delay if the rule shapes traffic', async () => {
    const limits = [{ rate: '10/s', burst: 3, algorithm: 'leaky-bucket' }]
    const node = await startTestNode({
      clock: new PatientClock(),
      rules: { rules: [{ name: 'work', limits }] },
    })
    const keys = ['a', 'a', 'b', 'a', 'a']
    const { answers } = (await postCheck(node.app, { rule: 'work', keys })).json()
    await node.close()
    expect(answers.allowed).toEqual([true, true, true, true, false])
    expect(answers.delayMs).toEqual([0, 100, 0, 200, 0])
    expect(Object.keys(answers)).toEqual([...FIELDS, 'delayMs'])
  })

  test('have no rate limit headers', async () => {
    const { data } = buildServers()
    const { headers } = await postCheck(data, { rule: 'per-user', keys: ['a'] })
    expect(Object.keys(headers).filter((name) => /limit|retry/.test(name))).toEqual([])
    expect(headers['content-type']).toBe('application/json; charset=utf-8')
  })

  test('can be the maximum number, but not one more', async () => {
    const { data } = buildServers()
    const keys = Array.from({ length: BATCH_CHECKS_MAX }, (_, i) => `k${i}`)
    const { answers } = (await postCheck(data, { rule: 'per-user', keys })).json()
    expect(answers.allowed).toHaveLength(BATCH_CHECKS_MAX)
    const tooMany = await postCheck(data, { rule: 'per-user', keys: [...keys, 'last'] })
    expect(tooMany.json()).toMatchObject({
      code: 'invalid_request',
      errors: [{ pointer: '/keys' }],
    })
  })

  test('can be longer than a single check, but not longer than a batch', async () => {
    const { data } = buildServers()
    const text = '{"rule":"per-user","keys":["a"]}'
    expect((await postCheck(data, text.padEnd(BODY_BYTES_MAX + 1))).statusCode).toBe(200)
    expect((await postCheck(data, text.padEnd(BATCH_BODY_BYTES_MAX))).statusCode).toBe(200)
    expect((await postCheck(data, text.padEnd(BATCH_BODY_BYTES_MAX + 1))).statusCode).toBe(413)
  })
})

describe('several keys of which one is invalid', () => {
  const long = 'x'.repeat(257)
  const cases: [why: string, body: object, code: string, pointers: string[]][] = [
    ['no such rule', { rule: 'nobody', keys: ['a', ''] }, 'unknown_rule', ['/rule']],
    ['a cost above the burst', { keys: ['a', 'b'], cost: 4 }, 'invalid_cost', ['/cost']],
    [
      'a cost above the burst of one key',
      { keys: ['a', 'small'], cost: 3 },
      'invalid_cost',
      ['/cost'],
    ],
    ['a key that is empty', { keys: ['a', ''] }, 'invalid_key', ['/keys/1']],
    ['keys too long', { keys: [long, 'a', long] }, 'invalid_key', ['/keys/0', '/keys/2']],
    [
      'one not limited, too long',
      { rule: 'resting', keys: ['a', long] },
      'invalid_key',
      ['/keys/1'],
    ],
    ['a key that is no text', { keys: ['a', 5] }, 'invalid_request', ['/keys/1']],
    ['no key', { keys: [] }, 'invalid_request', ['/keys']],
    ['keys that are no list', { keys: 'a' }, 'invalid_request', ['/keys']],
    ['no rule', { rule: undefined, keys: ['a'] }, 'invalid_request', ['']],
    ['a key beside them', { keys: ['a'], key: 'b' }, 'invalid_request', ['/key']],
    ['a wish to explain', { keys: ['a'], explain: true }, 'invalid_request', ['/explain']],
    [
      'checks beside them',
      { keys: ['a'], checks: [] },
      'invalid_request',
      ['/rule', '/keys', '/checks'],
    ],
    ['a cost as text', { keys: ['a'], cost: '1' }, 'invalid_request', ['/cost']],
  ]

  test.each(cases)('are rejected, and none is counted: %s', async (_why, more, code, pointers) => {
    const { data } = buildServers({ rules: RULES })
    const reply = await postCheck(data, { rule: 'per-user', ...more })
    expect(reply.statusCode).toBe(400)
    expect(reply.headers['content-type']).toContain('application/problem+json')
    const problem = reply.json()
    expect(problem.code).toBe(code)
    expect(problem.errors.map((fault: { pointer: string }) => fault.pointer)).toEqual(pointers)
    expect(problem.errorCount).toBe(pointers.length)
    expect(problem.detail).toContain(`body ${pointers[0]}`.trim())
    const after = await postCheck(data, { rule: 'per-user', keys: ['a', 'b', 'small'], cost: 0 })
    expect(after.json().answers.remaining).toEqual([3, 3, 2])
  })

  test('get the error of a single check, with the key', async () => {
    const { data } = buildServers({ rules: RULES })
    const single = (await postCheck(data, { rule: 'per-user', key: 'small', cost: 3 })).json()
    const { code, errors } = (
      await postCheck(data, { rule: 'per-user', keys: ['a', 'small'], cost: 3 })
    ).json()
    expect(code).toBe(single.code)
    expect(errors[0].detail).toBe(`${single.detail} (for /keys/1)`)
  })

  test('are listed up to a maximum, with their total', async () => {
    const { data } = buildServers()
    const keys = Array.from({ length: 500 }, () => '')
    const problem = (await postCheck(data, { rule: 'per-user', keys })).json()
    expect(problem.errors).toHaveLength(FIELD_ERRORS_MAX)
    expect(problem.errorCount).toBe(500)
  })

  test('all count as rejected, in one request', async () => {
    const { data, metrics } = buildServers()
    await postCheck(data, { rule: 'per-user', keys: ['a', 'b', ''] })
    const text = await metrics.exposition()
    expect(countsOf(text)).toEqual([
      'rate_limiter_checks_total{result="rejected",strategy="none",rule="per-user"} 3',
    ])
    expect(text).toContain('rate_limiter_latency_seconds_count{strategy="none",path="local"} 1\n')
  })
})

/** The counters of checks that are above 0. */
function countsOf(exposition: string): string[] {
  return exposition.split('\n').filter((line) => /^rate_limiter_(checks|denials).* [^0]/.test(line))
}
