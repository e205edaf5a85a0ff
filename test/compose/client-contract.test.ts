import { createHash } from 'node:crypto'
import { pino } from 'pino'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { createNode, type WeirNode, WeirRequestError } from '../../src/index.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import { LOW_OVERLOAD_LAG_MS } from '../../src/protocols/server/resource-limits.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { type Client, createClient } from '../../src/sdk/client/index.ts'
import { collectWarnings } from '../sdk/middleware/warnings.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../support/patience.ts'

// What a program gets from the client of a sidecar, and from a node in its process.

const nodes = nodesToClose()
const warnings = collectWarnings()

afterEach(() => vi.restoreAllMocks())

const RULES = {
  tiers: { free: { limits: [{ rate: '2/d' }] }, pro: { limits: [{ rate: '50/d' }] } },
  rules: [
    { name: 'api', limits: [{ rate: '3/d' }] },
    { name: 'tokens', limits: [{ rate: '1000/month' }], headers: 'legacy' },
    { name: 'plans', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'own', limits: [{ rate: '3/d' }], limits_from_request: true },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1h' }] },
    { name: 'paced', limits: [{ rate: '1/s', burst: 5, algorithm: 'leaky-bucket' }] },
    { name: 'trial', limits: [{ rate: '1/d' }], mode: 'shadow' },
    {
      name: 'shop',
      limits: [{ rate: '100/s' }],
      adapt: { down_to: '40%', when: { errors: '5%' } },
    },
    { name: 'bulk', limits: [{ rate: '9/d' }], priority: 'low' },
  ],
  overrides: [{ rule: 'api', key: 'vip', limits: [{ rate: '7/d' }], reason: 'a secret' }],
} as const
const API = { rule: 'api', key: 'ann' }
const JOB = { rule: 'jobs', key: 'ann' }
const LONG = 'ü'.repeat(129)
const hashOf = (key: string) => `sha256:${createHash('sha256').update(key).digest('hex')}`
const thrown = (code: string, text = '') => ({
  thrown: { code, httpStatus: 400, detail: expect.stringContaining(text) },
})
const failed = (code: string, allowed = false) => ({ allowed, failure: { code } })

interface Around {
  /** The node that decides. */
  readonly node: WeirNode
  /** The events of its log. */
  readonly events: readonly string[]
  readonly shedding: Shedding
}

/** Calls that run one after the other, each with a part of its result. */
type Case = (weir: Client, around: Around) => [call: () => unknown, expected: unknown][]

/** For what only a program without types can pass. */
const untyped = (value: unknown) => value as never

const CASES: Readonly<Record<string, Case>> = {
  'a check is allowed up to the limit, with the headers of its rule': (weir) => [
    [
      () => weir.check({ ...API, cost: 3 }),
      { allowed: true, remaining: 0, headers: { 'ratelimit-policy': '"api";q=3;w=86400' } },
    ],
    [() => weir.check(API), { allowed: false, headers: { 'retry-after': '28800' } }],
    [() => weir.check({ ...API, rule: 'tokens' }), { headers: { 'x-ratelimit-limit': '1000' } }],
    [() => weir.check({ ...API, key: 'vip' }), { limit: 7 }],
    [() => weir.check({ ...API, rule: 'trial', cost: 2 }), { reason: 'shadow', headers: {} }],
    [() => weir.check({ ...API, rule: 'paced', cost: 2 }), { delayMs: 0 }],
    [() => weir.check({ ...API, key: 'bob', compare: 'denied' }), { allowed: true }],
  ],
  'descriptors choose the tier, and a check can bring its limits': (weir) => {
    const check = (descriptors: object) =>
      weir.check({ rule: 'plans', key: 'a', descriptors: untyped(descriptors) })
    const limits = [{ rate: '40/d', burst: undefined }]
    return [
      [() => check({ plan: 'pro', seats: 5, since: new Date(0) }), { limit: 50 }],
      [() => check({ plan: undefined, team: null }), { limit: 2 }],
      [() => check({ plan: {} }), thrown('invalid_request', 'a plain object')],
      [() => weir.check({ rule: 'own', key: 'a', limits: untyped(limits) }), { limit: 40 }],
      [
        () => weir.check({ rule: 'own', key: 'a', limits: [{ rate: '1/x' }] }),
        thrown('invalid_limits'),
      ],
      [() => weir.check({ ...API, limits: 'unlimited' }), failed('limits_not_accepted')],
    ]
  },
  'ids count as their text, and long or empty keys as their hash': (weir) => {
    const check = (key: unknown) => weir.check({ rule: 'api', key: untyped(key) })
    return [
      [() => check(42), { remaining: 2 }],
      [() => check(42n), { remaining: 1 }],
      [() => check({ toString: () => '42' }), { remaining: 0 }],
      [() => check(LONG), { remaining: 2 }],
      [() => check(hashOf(LONG)), { remaining: 1 }],
      [() => check(''), { remaining: 2 }],
      [() => check(hashOf('')), { remaining: 1 }],
      [() => check(Number.NaN), thrown('invalid_key')],
      [() => check({}), thrown('invalid_key')],
      [() => check(undefined), thrown('invalid_request', '"key" is missing')],
    ]
  },
  'an error of the caller is thrown, and counts nothing': (weir) => [
    [() => weir.check({ ...API, cost: 4 }), thrown('invalid_cost')],
    [() => weir.check({ ...API, cost: 0.5 }), thrown('invalid_request', '/cost')],
    [() => weir.check({ ...API, cost: untyped('1') }), thrown('invalid_request', '/cost')],
    [() => weir.check({ ...API, compare: untyped(429) }), thrown('invalid_request', '/compare')],
    [() => weir.check({ ...API, maxWaitMs: 60_001 }), thrown('invalid_request', '/maxWaitMs')],
    [() => weir.check(untyped({ key: 'a' })), thrown('invalid_request', '"rule" is missing')],
    [() => weir.check({ all: [] }), thrown('invalid_steps')],
    [() => weir.check({ all: [API, API] }), thrown('invalid_steps')],
    [() => weir.check({ ...API, all: [API] }), thrown('invalid_request', 'beside "all"')],
    [() => weir.check(API, { priority: untyped('top') }), { error: /use low, normal, high/ }],
    [() => weir.check(API, { onFailure: untyped('opne') }), { error: /"open" or "closed"/ }],
    [() => weir.reserve(API, untyped(60_000)), { error: /"forMs" belong in the first/ }],
    [() => weir.slot(untyped(API)), { error: /missing "maxWaitMs"/ }],
    [() => weir.check({ ...API, cost: 0 }), { remaining: 3 }],
    [() => weir.failureCount, 0],
  ],
  'a field is an error if the answer would be wrong without its effect': (weir) => {
    const descriptor = () => 'pro'
    const check = { rule: 'plans', key: 'a', descriptor }
    const wrong = thrown('invalid_request', 'use "descriptors"')
    return [
      [() => weir.check(check), wrong],
      [() => weir.check({ all: [check] }), wrong],
      [() => weir.checkAll([check]), wrong],
      [() => weir.checkKeys({ ...check, keys: ['a'] }), wrong],
      [() => weir.reserve(check), wrong],
      [() => weir.refund(check), wrong],
      [() => weir.usage({ ...check, keys: ['a'] }), wrong],
      [() => weir.usage({ rule: 'plans', keys: [check] }), wrong],
      [() => weir.check(untyped({ ...API, wait: true })), thrown('invalid_request', '`slot`')],
      [() => weir.check(untyped({ ...API, priority: 'low' })), thrown('invalid_request', 'second')],
      [() => weir.check(untyped({ ...API, priority: 5, account: {} })), { remaining: 2 }],
    ]
  },
  'all steps take their tokens, or none does': (weir) => {
    const all = [
      { ...API, cost: 2 },
      { ...API, rule: 'tokens', cost: 100 },
    ]
    return [
      [() => weir.check({ all }), { allowed: true, steps: [{ remaining: 1 }, { remaining: 900 }] }],
      [
        () => weir.check({ all, usage: true }),
        { allowed: false, usage: [{ used: 2 }, { used: 100 }] },
      ],
      [() => weir.check({ all: [API] }), { steps: [{ remaining: 0 }] }],
    ]
  },
  'the checks of a batch are independent': (weir) => [
    [
      () => weir.checkAll([API, { ...API, cost: 4 }, { ...API, rule: 'old' }, { all: [API] }]),
      [
        { remaining: 2 },
        { error: { code: 'invalid_cost' } },
        failed('unknown_rule'),
        { steps: [{ remaining: 1 }] },
      ],
    ],
    [() => weir.checkAll([]), thrown('invalid_request')],
    [() => weir.checkAll(Array(1_001).fill(API)), thrown('invalid_request', 'at most 1000')],
    [() => weir.checkAll([API, { ...API, cost: -1 }]), thrown('invalid_request', '/checks/1/cost')],
  ],
  'many keys are answered in columns': (weir) => [
    [
      () => weir.checkKeys({ rule: 'api', keys: ['a', 7, LONG, 'a'], cost: 2 }),
      { allowed: [true, true, true, false] },
    ],
    [() => weir.checkKeys({ rule: 'jobs', keys: ['a', 'a'] }), { permit: [true, false] }],
    [() => weir.checkKeys({ rule: 'api', keys: ['a'], cost: 4 }), thrown('invalid_cost')],
    [() => weir.checkKeys({ rule: 'api', keys: [] }), thrown('invalid_request')],
    [() => weir.checkKeys(untyped({ rule: 'api' })), thrown('invalid_request')],
    [
      () => weir.checkKeys({ rule: 'old', keys: ['a', 'b'] }),
      { allowed: [false, false], failure: { code: 'unknown_rule' } },
    ],
    [() => weir.failureCount, 2],
  ],
  'a reservation is settled once': (weir) => {
    const tokens = { rule: 'tokens', key: 'ann', cost: 400 }
    let reservation: string | undefined
    const reserve = async (check: Parameters<Client['reserve']>[0]) => {
      const answer = await weir.reserve(check)
      reservation = answer.reservation
      return { ...answer, reservation: typeof reservation }
    }
    return [
      [() => reserve({ ...tokens, forMs: 5_000 }), { reservation: 'string', expiresInMs: 5_000 }],
      [() => weir.settle({ reservation, cost: 100 }), { remaining: 900, again: false }],
      [() => weir.settle({ reservation, cost: 0 }), { remaining: 900, again: true }],
      [
        () => reserve({ all: [API, tokens], maxWaitMs: 1_000 }),
        { steps: [{}, { remaining: 500 }] },
      ],
      [() => weir.settle({ reservation, cost: -1 }), thrown('invalid_request', '/cost')],
      [
        () => weir.settle({ reservation, costs: { tokens: 1, api: untyped(undefined) } }),
        { steps: [{ remaining: 2 }, { remaining: 899 }] },
      ],
      [() => reserve({ ...tokens, cost: 1_000 }), { allowed: false, reservation: 'undefined' }],
      [() => weir.settle({ reservation, cost: 1 }), undefined],
      [() => weir.settle({ reservation: 'forged', cost: 1 }), thrown('invalid_reservation')],
      [() => weir.settle(untyped('id'), untyped(1)), { error: /pass one object/ }],
      [() => weir.reserve({ ...tokens, forMs: 0 }), thrown('invalid_request', '/forMs')],
    ]
  },
  'usage shows each key as it was given, and changes nothing': (weir) => [
    [() => weir.check({ rule: 'api', key: LONG, usage: true }), { used: 1, usage: [{ used: 1 }] }],
    [
      () => weir.usage({ rule: 'api', keys: [LONG, 7] }),
      {
        keys: [
          { key: LONG, usage: [{ used: 1 }] },
          { key: '7', usage: [{ used: 0 }] },
        ],
      },
    ],
    [
      () =>
        weir.usage({
          rule: 'plans',
          descriptors: { plan: 'pro' },
          keys: ['a', { key: 'b', descriptors: { plan: 'gold' } }],
        }),
      { keys: [{ tier: 'pro' }, { tier: 'free', unknownTier: { name: 'gold' } }] },
    ],
    [() => weir.usage({ rule: 'tokens', keys: ['a'] }), { keys: [{ usage: [{ limit: 1_000 }] }] }],
    [() => weir.usage({ rule: 'old', keys: ['a'] }), { failure: { code: 'unknown_rule' } }],
    [() => weir.usage({ rule: 'api', keys: Array(1_001).fill('a') }), thrown('invalid_request')],
    [() => weir.failureCount, 0],
  ],
  'a penalty takes tokens, and a refund returns them': (weir) => [
    [() => weir.penalty({ ...API, cost: 5 }), { remaining: 0 }],
    [() => weir.refund({ ...API, cost: 4, usage: true }), { remaining: 2 }],
    [() => weir.check(JOB), { permit: true }],
    [() => weir.refund({ ...JOB, ageMs: 0 }), { remaining: 1 }],
    [() => weir.refund({ ...API, ageMs: -1 }), thrown('invalid_request', '/ageMs')],
    [
      () => weir.penalty({ ...API, rule: 'old' }),
      { failure: { code: 'unknown_rule', mayBeCounted: false } },
    ],
  ],
  'a report needs an adaptive rule': (weir) => {
    const requests = [{ latencyMs: 20, count: 3, errors: undefined }]
    const check = () => weir.check({ ...API, rule: 'shop', cost: 0 })
    const untilAdaptive = () => expect.poll(check, { timeout: PATIENCE_MS }).toHaveProperty('adapt')
    return [
      [() => weir.report({ rule: 'shop', requests }), true],
      [() => untilAdaptive().then(check), { adapt: { percent: 100 } }],
      [() => weir.report({ rule: 'api', requests }), false],
      [
        () => weir.report({ rule: 'shop', requests: [{ latencyMs: 1, errors: 2 }] }),
        thrown('invalid_request', 'errors is above count'),
      ],
    ]
  },
  'onFailure decides the checks of an unknown rule, with one warning': (weir) => {
    const old = { ...API, rule: 'old' }
    return [
      [() => weir.check(old), { ...failed('unknown_rule'), reason: 'overloaded', rule: 'old' }],
      [() => weir.slot({ ...old, maxWaitMs: 1_000 }), failed('unknown_rule')],
      [() => weir.reserve(old), failed('unknown_rule')],
      [() => warnings.read(), [expect.stringContaining('fails closed for the rule "old"')]],
      [() => weir.check(old, { onFailure: 'open' }), failed('unknown_rule', true)],
      [() => weir.failureCount, 4],
    ]
  },
  'onFailure decides what an overloaded node rejects': (weir, { shedding }) => {
    const overload = () => {
      for (const atMs of [0, 1_000, 2_000]) shedding.observeLag(LOW_OVERLOAD_LAG_MS + 1, atMs)
      vi.spyOn(shedding, 'observeLag').mockReturnValue()
    }
    const bulk = { ...API, rule: 'bulk' }
    return [
      [overload, undefined],
      [() => weir.checkAll([bulk, API]), [failed('unavailable'), { allowed: true }]],
      [() => weir.check(bulk, { onFailure: 'open' }), failed('unavailable', true)],
      [() => weir.check(API), { remaining: 1 }],
    ]
  },
  'onFailure decides after a defect of the node, which is logged': (weir, { events }) => {
    const fail = (method: 'check' | 'adjust', how: () => Promise<never>) =>
      void vi.spyOn(Checks.prototype, method).mockImplementationOnce(how)
    const throwing = () => {
      throw new Error('broken')
    }
    return [
      [() => fail('check', throwing), undefined],
      [() => weir.check(API), failed('server_error')],
      [() => fail('check', async () => throwing()), undefined],
      [() => weir.check(API, { onFailure: 'open' }), failed('server_error', true)],
      [() => fail('adjust', throwing), undefined],
      [() => weir.refund(API), { failure: { code: 'server_error', mayBeCounted: true } }],
      [() => events.filter((event) => event === 'internal_error').length, 3],
      [() => weir.check(API), { remaining: 2 }],
    ]
  },
  'a slot comes when a permit returns, and an aborted call throws the reason': (weir, { node }) => {
    const { mock } = vi.spyOn(Checks.prototype, 'check')
    const waiting = () => mock.settledResults.filter(({ type }) => type === 'incomplete').length
    const untilWaiting = (count: number) =>
      expect.poll(waiting, { timeout: PATIENCE_MS }).toBe(count)
    const aborted = AbortSignal.abort(new Error('too late'))
    const whileWaiting = async (signal: AbortSignal | undefined, act: () => unknown) => {
      const slot = weir.slot({ ...JOB, maxWaitMs: 60_000 }, signal && { signal })
      await untilWaiting(1)
      const [answer] = await Promise.all([slot, act()])
      return answer
    }
    const caller = new AbortController()
    return [
      [() => weir.check(API, { signal: aborted }), { error: /too late/ }],
      [() => weir.check(API, { signal: caller.signal }), { remaining: 2 }],
      [() => weir.slot({ ...JOB, maxWaitMs: 0 }), { allowed: true, permit: true }],
      [() => whileWaiting(caller.signal, () => caller.abort(new Error('gone'))), { error: /gone/ }],
      [async () => void (await untilWaiting(0)), undefined],
      [() => whileWaiting(undefined, () => weir.refund(JOB)), { allowed: true, permit: true }],
      [
        async () => (await whileWaiting(undefined, () => node.close())).failure,
        { code: 'unavailable' },
      ],
    ]
  },
  'every call throws after close': (weir) => {
    const closed = { error: /is closed: create another one/ }
    return [
      [async () => (await Promise.all([weir.check(API), weir.close()]))[0], { allowed: true }],
      [() => weir.check(API), closed],
      [() => weir.slot({ ...API, maxWaitMs: 10 }), closed],
      [() => weir.checkAll([API]), closed],
      [() => weir.checkKeys({ rule: 'api', keys: ['a'] }), closed],
      [() => weir.reserve(API), closed],
      [() => weir.settle({ reservation: 'a', cost: 1 }), closed],
      [() => weir.usage({ rule: 'api', keys: ['a'] }), closed],
      [() => weir.refund(API), closed],
      [() => weir.penalty(API), closed],
      [() => weir.report({ rule: 'shop', requests: [] }), closed],
      [() => weir.close(), undefined],
    ]
  },
}

/** A call must not throw before it has returned its promise. */
async function resultOf(call: () => unknown): Promise<unknown> {
  return Promise.resolve(call()).catch((error: Error) => {
    if (!(error instanceof WeirRequestError)) return { error: error.message }
    const { code, detail, httpStatus } = error
    return { thrown: { code, detail, httpStatus } }
  })
}

async function play(calls: Case, form: 'sidecar' | 'embedded'): Promise<unknown[]> {
  const events: string[] = []
  const log = pino({}, { write: (line) => void events.push(JSON.parse(line).event) })
  const clock = { nowMs: () => Date.UTC(2026, 2, 5) }
  const runs = vi.spyOn(Shedding.prototype, 'countIn')
  const node = nodes.push(
    await createNode({ name: 'n1', rules: RULES, clock, log, cluster: false }),
  )
  const shedding = runs.mock.contexts.at(-1) as Shedding
  let weir: Client = node
  if (form === 'sidecar') {
    const url = await node.listen('127.0.0.1:0')
    weir = nodes.push(createClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS }))
  }
  const results: unknown[] = []
  for (const [call, expected] of calls(weir, { node, events, shedding })) {
    const result = await resultOf(call)
    const { error } = Object(expected)
    const part = error instanceof RegExp ? { error: expect.stringMatching(error) } : expected
    expect({ result }, `${form}: ${call}`).toMatchObject({ result: part })
    // Only the text of an ordinary error may name the client or the node.
    results.push(error instanceof RegExp ? undefined : result)
  }
  await warnings.read()
  return results
}

describe('a sidecar and an embedded node agree in every field', () => {
  test.for(Object.entries(CASES))('%s', async ([, calls]) => {
    const ofSidecar = await play(calls, 'sidecar')
    expect(await play(calls, 'embedded')).toStrictEqual(ofSidecar)
  })
})
