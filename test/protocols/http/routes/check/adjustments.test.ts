import { afterEach, describe, expect, test } from 'vitest'
import { RESERVATION_MS_MAX } from '../../../../../src/core/limiter/adjustments/settlement.ts'
import { nodesToClose } from '../../../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../../../support/in-process/test-node.ts'

const START_MS = 1_700_000_000_000

const nodes = nodesToClose()
let nowMs = START_MS

afterEach(() => {
  nowMs = START_MS
})

function start(limits: readonly object[] = [{ rate: '10/h', burst: 10 }]) {
  return startWith({ version: 1, rules: [{ name: 'jobs', limits }] })
}

async function startWith(rules: TestNodeSettings['rules']) {
  const { app, admin } = await nodes.create({
    rules,
    clock: { nowMs: () => nowMs },
    keysMax: 1_000,
    cluster: false,
  })
  const post = async (url: string, body: object, door = app) => {
    const response = await door.inject({ method: 'POST', url, body })
    return { status: response.statusCode, ...response.json() }
  }
  return { post, admin }
}

const JOB = { rule: 'jobs', key: 'acme' }

describe('POST /v1/refund', () => {
  test('gives tokens back, up to the burst', async () => {
    const { post } = await start()
    await post('/v1/check', { ...JOB, cost: 9 })
    expect(await post('/v1/refund', { ...JOB, cost: 4 })).toMatchObject({ remaining: 5 })
    expect(await post('/v1/refund', { ...JOB, cost: 100 })).toMatchObject({
      status: 200,
      remaining: 10,
    })
  })

  test('of all tokens closes a window that opens with its first hit', async () => {
    const { post } = await start([{ algorithm: 'fixed-window', opens: 'first-hit', rate: '10/h' }])
    await post('/v1/check', { ...JOB, cost: 2 })
    nowMs += 600_000
    expect(await post('/v1/refund', { ...JOB, cost: 1 })).toMatchObject({ resetMs: 3_000_000 })
    expect(await post('/v1/refund', { ...JOB, cost: 1 })).toMatchObject({ resetMs: 0 })
    nowMs += 600_000
    expect(await post('/v1/check', JOB)).toMatchObject({ remaining: 9, resetMs: 3_600_000 })
  })

  test.each([
    [{ ...JOB, cost: -1 }, 'invalid_request'],
    [{ ...JOB, cost: 2 ** 32 }, 'invalid_cost'],
    [{ rule: 'jobs', key: '' }, 'invalid_key'],
    [{ rule: 'nope', key: 'k' }, 'unknown_rule'],
    [{ rule: '~settled', key: 'k' }, 'unknown_rule'],
    [{ ...JOB, cost: 1, why: 'x' }, 'invalid_request'],
    [{ ...JOB, ageMs: -1 }, 'invalid_request'],
  ])('%j is rejected and changes nothing', async (body, code) => {
    const { post } = await start()
    await post('/v1/check', { ...JOB, cost: 9 })
    expect(await post('/v1/refund', body)).toMatchObject({ status: 400, code })
    expect(await post('/v1/check', { ...JOB, cost: 0 })).toMatchObject({ remaining: 1 })
  })
})

test('POST /v1/penalty takes tokens, even above the limit', async () => {
  const { post } = await start()
  expect(await post('/v1/penalty', { ...JOB, cost: 12 })).toMatchObject({ remaining: 0 })
  await post('/v1/refund', { ...JOB, cost: 2 })
  expect(await post('/v1/check', JOB)).toMatchObject({ allowed: false })
})

test('POST /v1/reset resets a key, on the admin server only', async () => {
  const { post, admin } = await start()
  await post('/v1/check', { ...JOB, cost: 10 })
  expect(await post('/v1/reset', JOB)).toMatchObject({ status: 404 })
  const reset = { status: 200, remaining: 10, counted: true }
  expect(await post('/v1/reset', JOB, admin)).toMatchObject(reset)
  expect(await post('/v1/reset', JOB, admin)).toMatchObject({ ...reset, counted: false })
})

describe('a reservation', () => {
  test('is settled once, for the actual cost', async () => {
    const { post } = await start()
    const reserved = await post('/v1/reserve', { ...JOB, cost: 8 })
    expect(reserved).toMatchObject({ allowed: true, remaining: 2, expiresInMs: 3_600_000 })
    const settle = { reservation: reserved.reservation, cost: 3 }
    expect(await post('/v1/settle', settle)).toMatchObject({ again: false, remaining: 7 })
    expect(await post('/v1/settle', { ...settle, cost: 0 })).toMatchObject({
      again: true,
      remaining: 7,
    })
  })

  test('with a higher actual cost takes the difference', async () => {
    const { post } = await start()
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 6 })
    expect(await post('/v1/settle', { reservation, cost: 12 })).toMatchObject({ remaining: 0 })
    await post('/v1/refund', { ...JOB, cost: 2 })
    expect(await post('/v1/check', JOB)).toMatchObject({ allowed: false })
    await post('/v1/refund', { ...JOB, cost: 1 })
    expect(await post('/v1/check', JOB)).toMatchObject({ allowed: true })
  })

  test.each([
    ['aligned', { algorithm: 'fixed-window', rate: '10/m' }],
    ['opened by its first hit', { algorithm: 'fixed-window', opens: 'first-hit', rate: '10/m' }],
    ['sliding', { algorithm: 'sliding-window', rate: '10/m' }],
    ['of a calendar', { rate: '10/minute' }],
  ])('of a window, %s, gives no tokens to the next window', async (_, limit) => {
    const { post } = await start([limit])
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 10, forMs: 600_000 })
    nowMs += 62_000
    await post('/v1/check', { ...JOB, cost: 9 })
    expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject({ remaining: 1 })
  })

  test('that was denied has no id', async () => {
    const { post } = await start()
    await post('/v1/check', { ...JOB, cost: 5 })
    const refused = await post('/v1/reserve', { ...JOB, cost: 6 })
    expect(refused).toMatchObject({ status: 200, allowed: false, remaining: 5 })
    expect(refused).not.toHaveProperty('reservation')
  })

  test('that has expired keeps its tokens', async () => {
    const { post } = await start()
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 6, forMs: 1_000 })
    nowMs += 1_001
    expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject({
      status: 410,
      code: 'reservation_expired',
    })
    expect(await post('/v1/check', { ...JOB, cost: 0 })).toMatchObject({ remaining: 4 })
  })

  test('can be settled once until it expires', async () => {
    const { post } = await start()
    const forMs = RESERVATION_MS_MAX
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 6, forMs })
    expect(await post('/v1/settle', { reservation, cost: 6 })).toMatchObject({ again: false })
    nowMs += forMs
    expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject({ again: true })
  })

  test('from another cluster, or a modified one, is rejected', async () => {
    const { post } = await start()
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 6 })
    const changed = `${reservation.slice(0, 20)}${reservation[20] === 'A' ? 'B' : 'A'}${reservation.slice(21)}`
    for (const id of [changed, `${reservation}A`, reservation.slice(0, -2), '', '%%%']) {
      expect(await post('/v1/settle', { reservation: id, cost: 0 })).toMatchObject({
        status: 400,
        code: 'invalid_reservation',
      })
    }
    expect(await post('/v1/check', { ...JOB, cost: 0 })).toMatchObject({ remaining: 4 })
  })
})

describe('a settlement', () => {
  test('returns only tokens that were taken after the last reset of the key', async () => {
    const { post, admin } = await start()
    const before = await post('/v1/reserve', { ...JOB, cost: 10 })
    await post('/v1/reset', JOB, admin)
    const after = await post('/v1/reserve', { ...JOB, cost: 6 })
    const settle = (reservation: string) => post('/v1/settle', { reservation, cost: 0 })
    expect(await settle(before.reservation)).toMatchObject({ again: false, remaining: 4 })
    expect(await settle(after.reservation)).toMatchObject({ again: false, remaining: 10 })
  })

  test('lasts an hour', async () => {
    const { post } = await start([{ rate: '100000/month' }])
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 4_000 })
    nowMs += 120_000
    const settled = await post('/v1/settle', { reservation, cost: 30_000 })
    expect(settled).toMatchObject({ status: 200, remaining: 70_000 })
  })

  test('outlasts its permit', async () => {
    const { post } = await startWith({
      rules: [
        { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '30s' }] },
        { name: 'tokens', limits: [{ rate: '100000/month' }] },
      ],
    })
    const all = [JOB, { ...JOB, rule: 'tokens', cost: 4_000 }]
    const { reservation } = await post('/v1/reserve', { all })
    nowMs += 120_000
    await post('/v1/check', JOB)
    expect(await post('/v1/settle', { reservation, costs: { tokens: 30_000 } })).toMatchObject({
      steps: [{ remaining: 0 }, { remaining: 70_000 }],
    })
  })

  describe.each(['token-bucket', 'sliding-window', 'fixed-window'])('of a %s', (algorithm) => {
    async function settleLate(cost: number, takenSince: number) {
      const { post } = await start([{ rate: '100/m', algorithm }, { rate: '1000/month' }])
      const { reservation } = await post('/v1/reserve', { ...JOB, cost: 40, forMs: 180_000 })
      nowMs += 120_000
      await post('/v1/check', { ...JOB, cost: takenSince })
      await post('/v1/settle', { reservation, cost })
      const { usage } = await post('/v1/check', { ...JOB, cost: 0, usage: true })
      return usage.map(({ used }: { readonly used: number }) => used)
    }

    test('returns no tokens of a past minute to the present one', async () => {
      expect(await settleLate(10, 100)).toEqual([100, 110])
    })

    test('takes its missing tokens from the present minute', async () => {
      expect(await settleLate(70, 5)).toEqual([35, 75])
    })
  })

  test('after a reset still takes tokens that are missing', async () => {
    const { post, admin } = await start()
    const { reservation } = await post('/v1/reserve', { ...JOB, cost: 6 })
    await post('/v1/reset', JOB, admin)
    expect(await post('/v1/settle', { reservation, cost: 8 })).toMatchObject({ remaining: 8 })
  })
})

describe('concurrency', () => {
  const limits = [{ algorithm: 'concurrency', count: 2, expires: '30s' }]

  test('limits permits that are given back', async () => {
    const { post } = await start(limits)
    const first = await post('/v1/reserve', JOB)
    await post('/v1/reserve', JOB)
    expect(await post('/v1/reserve', JOB)).toMatchObject({ allowed: false })
    await post('/v1/settle', { reservation: first.reservation, cost: 0 })
    expect(await post('/v1/reserve', JOB)).toMatchObject({ allowed: true })
  })

  test.each([31_000, 600_000])('gives back no other permit after %i ms', async (ageMs) => {
    const { post } = await start([{ ...limits[0], count: 1 }])
    const { reservation } = await post('/v1/reserve', JOB)
    nowMs += ageMs
    expect(await post('/v1/reserve', JOB)).toMatchObject({ allowed: true })
    const unchanged = { status: 200, remaining: 0 }
    expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject(unchanged)
    expect(await post('/v1/refund', { ...JOB, ageMs })).toMatchObject(unchanged)
  })

  test('the permits of crashed jobs expire while other jobs come and go', async () => {
    const { post } = await start([{ algorithm: 'concurrency', count: 3, expires: '2s' }])
    await post('/v1/check', JOB)
    await post('/v1/check', JOB)
    const free: number[] = []
    for (let job = 0; job < 8; job++) {
      await post('/v1/check', JOB)
      nowMs += 300
      free.push((await post('/v1/refund', JOB)).remaining)
    }
    expect(free).toEqual([1, 1, 1, 1, 1, 1, 3, 3])
  })

  test('a refund with ageMs returns its own permit, and no token of another limit', async () => {
    const { post } = await start([{ ...limits[0], count: 3 }, { rate: '9/month' }])
    const used = async (afterMs: number) => {
      nowMs += afterMs
      const { usage } = await post('/v1/check', { ...JOB, cost: 0, usage: true })
      return usage.map((one: { readonly used: number }) => one.used)
    }
    for (let job = 0; job < 3; job++) {
      nowMs += 10_000
      await post('/v1/check', JOB)
    }
    await post('/v1/refund', { ...JOB, ageMs: 10_000 })
    expect(await used(0)).toEqual([2, 3])
    expect(await used(11_000)).toEqual([1, 3])
    expect(await used(18_000)).toEqual([1, 3])
  })

  test('takes back expired permits, independent of other permits', async () => {
    const { post } = await start(limits)
    await post('/v1/reserve', JOB)
    for (let second = 0; second < 40; second++) {
      nowMs += 1_000
      const { reservation } = await post('/v1/reserve', JOB)
      await post('/v1/settle', { reservation, cost: 0 })
    }
    expect(await post('/v1/reserve', { ...JOB, cost: 2 })).toMatchObject({ allowed: true })
  })

  test('keeps long permits until they are given back', async () => {
    const { post } = await start(limits)
    const long = await post('/v1/reserve', JOB)
    nowMs += 20_000
    await post('/v1/reserve', JOB)
    await post('/v1/settle', { reservation: long.reservation, cost: 0 })
    nowMs += 20_000
    expect(await post('/v1/check', { ...JOB, cost: 0 })).toMatchObject({ remaining: 1 })
  })

  test('accepts the return of a permit for as long as it is held', async () => {
    const { post } = await start([{ ...limits[0], count: 1, expires: '10m' }])
    const { reservation } = await post('/v1/reserve', JOB)
    nowMs += 600_000
    expect(await post('/v1/settle', { reservation, cost: 0 })).toMatchObject({ remaining: 1 })
  })

  test('never holds a permit longer than its expiry', async () => {
    const { post } = await start(limits)
    await post('/v1/reserve', { ...JOB, cost: 2 })
    const refused = await post('/v1/reserve', JOB)
    expect(refused).toMatchObject({ allowed: false })
    expect(refused.retryAfterMs).toBeGreaterThanOrEqual(30_000)
    expect(refused.retryAfterMs).toBeLessThan(31_000)
    nowMs += refused.retryAfterMs
    expect(await post('/v1/reserve', JOB)).toMatchObject({ allowed: true })
  })
})

test('tokens are given back to the tier from which they were taken', async () => {
  const tiers = { free: { limits: [{ rate: '10/h' }] }, premium: { limits: [{ rate: '99/h' }] } }
  const rules = [{ name: 'jobs', tier: '{descriptor.plan}', tier_default: 'free' }]
  const { post, admin } = await startWith({ tiers, rules })
  const premium = { ...JOB, descriptors: { plan: 'premium' } }
  const spend = (url: string, cost: number) => post(url, { ...premium, cost })
  expect(await spend('/v1/check', 9)).toMatchObject({ rule: 'jobs', remaining: 90 })
  expect(await spend('/v1/refund', 4)).toMatchObject({ rule: 'jobs', remaining: 94 })
  expect(await spend('/v1/penalty', 5)).toMatchObject({ remaining: 89 })
  expect(await spend('/v1/reserve', 9)).toMatchObject({ remaining: 80 })
  const reset = await post('/v1/reset', premium, admin)
  expect(reset).toMatchObject({ rule: 'jobs', limit: 99, remaining: 99 })
})
