import { describe, expect, test, vi } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { factsFromDescriptors } from '../../../src/rules/matching/request-facts.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const HOUR_MS = 3_600_000

/** A rule that applies to the descriptor of its own name. */
function rule(name: string, rates: readonly (string | object)[], more: object = {}) {
  const limits = rates.map((rate) => (typeof rate === 'string' ? { rate } : rate))
  return {
    name,
    match: { descriptor: { [name]: '*' } },
    key: `{descriptor.${name}}`,
    limits,
    ...more,
  }
}

function factsOf(keys: Readonly<Record<string, string>>, more: object = {}) {
  return { facts: { ...factsFromDescriptors((name) => keys[name]), ...more } }
}

const CLUSTERS = [
  ['one node', 1],
  ['keys of different owners', 3],
] as const

/** Checks arrive at the first node. The second owns the key of `a`, the third that of `b`. */
async function start(count: number, ...rules: object[]) {
  const cluster = await MemoryCluster.start(count, rules)
  const a = { rule: 'a', key: cluster.keyOf('a', 1) }
  const b = { rule: 'b', key: rules.length > 1 ? cluster.keyOf('b', 2) : '' }
  const { checks } = cluster.node()
  const reserve = async (check: Parameters<typeof checks.reserve>[0]) => {
    const result = await cluster.until(checks.reserve(check))
    if (result.type === 'rejected') throw new Error(result.detail)
    return result
  }
  return {
    cluster,
    checks,
    a,
    b,
    reserve,
    settle: (id: string | undefined, used: Parameters<typeof checks.settle>[1]) => {
      return cluster.until(cluster.node(2).checks.settle(id ?? '', used))
    },
    stateOf: (step: typeof a) => cluster.check({ ...step, cost: 0 }),
  }
}

describe.each(CLUSTERS)('block and drain, with %s', (_, count) => {
  test.each([
    [{ block: '1d' }, {}],
    [{ drain_on_deny: true }, {}],
    [{ block: '1d' }, { block: '1s' }],
    [{ drain_on_deny: true }, { drain_on_deny: true }],
  ])('%j takes nothing if another rule with %j refuses many checks at once', async (own, other) => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['10/m', '1000/d'], own),
      rule('b', ['1/d'], other),
    )
    await cluster.check(b)
    const asked = Array.from({ length: 12 }, (_, at) => {
      return cluster.node(at % 3).checks.check(factsOf({ a: a.key, b: b.key }))
    })
    for (const answer of await cluster.until(Promise.all(asked))) {
      expect(answer).toMatchObject({ allowed: false, rule: 'b' })
    }
    await vi.advanceTimersByTimeAsync(20)
    expect(await stateOf(a)).toMatchObject({ allowed: true, remaining: 10 })
  })

  test('a stream of checks that a second rule with a drain refuses blocks no key', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['5/d'], { block: '1d' }),
      rule('b', ['1/d'], { drain_on_deny: true }),
    )
    await cluster.check(b)
    for (let ms = 0; ms < 8; ms++) {
      for (const at of [0, 1, 2, 0, 1, 2]) void cluster.node(at).checks.check({ all: [a, b] })
      await vi.advanceTimersByTimeAsync(1)
    }
    await vi.advanceTimersByTimeAsync(50)
    expect(await stateOf(a)).toMatchObject({ allowed: true, remaining: 5 })
  })
})

describe.each(CLUSTERS)('a block, with %s', (_, count) => {
  test('a rule that is exceeded blocks its key, even if another rule refuses, too', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['1/m'], { block: '1d' }),
      rule('b', ['1/h']),
    )
    await cluster.check({ all: [a, b] })
    const refusal = await cluster.check({ all: [a, b] })
    expect(refusal).toMatchObject({ allowed: false, rule: 'a' })
    expect(refusal.retryAfterMs).toBeGreaterThan(23 * HOUR_MS)
    expect((await stateOf(a)).retryAfterMs).toBeGreaterThan(23 * HOUR_MS)
  })

  test('a blocked key takes nothing from other rules, and waits for the longest of them', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['1/s'], { block: '1m' }),
      rule('b', ['2/d']),
    )
    await cluster.check(a)
    await cluster.check(a)
    await cluster.check(b)
    expect(await cluster.check({ all: [a, b] })).toMatchObject({ allowed: false, rule: 'a' })
    expect(await stateOf(b)).toMatchObject({ remaining: 1 })
    const refusal = await cluster.check({ all: [a, { ...b, cost: 2 }] })
    expect(refusal.retryAfterMs).toBeGreaterThan(11 * HOUR_MS)
  })

  test.each([{ block: '1h' }, { drain_on_deny: true }])(
    'a debt is only a debt, with %j',
    async (more) => {
      const limits = [{ rate: '10/s', burst: 5 }, '100/d']
      const { cluster, checks, a, reserve, settle, stateOf } = await start(
        count,
        rule('a', limits, more),
      )
      const { id } = await reserve({ ...a, cost: 3 })
      expect(await settle(id, 6)).toMatchObject({ type: 'settled', answer: { remaining: 0 } })
      await cluster.until(checks.adjust('penalise', { ...a, cost: 5 }))
      await cluster.until(checks.adjust('refund', { ...a, cost: 1 }))
      expect(await stateOf(a)).toMatchObject({ allowed: false })
      await vi.advanceTimersByTimeAsync(2_000)
      expect(await cluster.check({ ...a, cost: 5 })).toMatchObject({ allowed: true })
    },
  )

  test('a check that can wait for its tokens is refused, but not blocked', async () => {
    const { cluster, a } = await start(count, rule('a', ['1/2s', '5000/d'], { block: '10m' }))
    await cluster.check(a)
    const { retryAfterMs } = await cluster.check({ ...a, maxWaitMs: 10_000 })
    expect(retryAfterMs).toBeLessThanOrEqual(2_000)
    await vi.advanceTimersByTimeAsync(retryAfterMs)
    expect(await cluster.check(a)).toMatchObject({ allowed: true })
  })
})

describe.each(CLUSTERS)('a leaky bucket and a second rule, with %s', (_, count) => {
  const RULES = [
    rule('a', [{ rate: '1/s', burst: 50, algorithm: 'leaky-bucket' }]),
    rule('b', ['3/d']),
  ]

  test('have the longest delay and the fewest tokens', async () => {
    const { cluster, a, b } = await start(count, ...RULES)
    await cluster.check({ ...a, cost: 19 })
    const answer = await cluster.check(factsOf({ a: a.key, b: b.key }))
    expect(answer).toMatchObject({ allowed: true, rule: 'b', remaining: 2 })
    expect(answer.delayMs).toBeCloseTo(19_000, -2)
  })

  test('refuse a check that cannot wait so long, and take nothing', async () => {
    const { cluster, a, b, stateOf } = await start(count, ...RULES)
    await cluster.check({ ...a, cost: 19 })
    const answer = await cluster.check(factsOf({ a: a.key, b: b.key }, { maxWaitMs: 2_000 }))
    expect(answer).toMatchObject({ allowed: false, rule: 'a', delayMs: undefined })
    expect(answer.retryAfterMs).toBeCloseTo(17_000, -2)
    expect(await stateOf(a)).toMatchObject({ remaining: 31 })
    expect(await stateOf(b)).toMatchObject({ remaining: 3 })
  })
})

describe.each(CLUSTERS)('a rule in shadow mode, with %s', (_, count) => {
  const RULES = [rule('a', ['1/s']), rule('b', ['1/d'], { mode: 'shadow', block: '1h' })]

  test('leaves the numbers and the slot of another rule as they are', async () => {
    const { cluster, a, b } = await start(count, ...RULES)
    await cluster.check({ all: [a, b] })
    const answer = await cluster.check({ all: [a, b], maxWaitMs: 5_000 })
    expect(answer).toMatchObject({ allowed: true, reason: 'shadow', rule: 'b', retryAfterMs: 0 })
    expect(answer.delayMs).toBeCloseTo(1_000, -2)
    expect(answer.resetMs).toBeLessThanOrEqual(2_000)
  })

  test('does not reject a check in which its key is empty', async () => {
    const { cluster, a, b } = await start(count, ...RULES)
    const answer = await cluster.check({ all: [a, { ...b, key: '' }] })
    expect(answer).toMatchObject({ allowed: true, reason: 'shadow', remaining: 0, limit: 1 })
  })

  test('does not make one cost fit a reservation with different costs', async () => {
    const { a, b, reserve, settle } = await start(count, ...RULES)
    const { id } = await reserve({ all: [a, { ...b, cost: 800 }] })
    expect(await settle(id, 300)).toMatchObject({ code: 'invalid_cost' })
    expect(await settle(id, { b: 300 })).toMatchObject({ type: 'settled' })
  })

  test('does not reject a check whose cost is above its burst', async () => {
    const { cluster, a, b } = await start(count, ...RULES)
    const answer = await cluster.check({ all: [a, { ...b, cost: 5 }] })
    expect(answer).toMatchObject({ allowed: true, reason: 'shadow', shadowed: 'over_limit' })
  })
})

describe.each(CLUSTERS)('delays and consequences, with %s', (_, count) => {
  test('allows a cost above its limit, also if it is the only rule', async () => {
    const { cluster, a, reserve } = await start(count, rule('a', ['5/d'], { mode: 'shadow' }))
    const shadowed = { allowed: true, reason: 'shadow', shadowed: 'over_limit' }
    expect(await cluster.check({ ...a, cost: 6 })).toMatchObject(shadowed)
    expect((await reserve({ ...a, cost: 6 })).answer).toMatchObject(shadowed)
    await expect(cluster.check({ ...a, cost: -1 })).rejects.toThrow('whole number')
  })

  test('a cost above the limit of a rule in shadow mode shows the tokens that are left', async () => {
    const { cluster, a } = await start(count, rule('a', ['5/d'], { mode: 'shadow' }))
    await cluster.check({ ...a, cost: 2 })
    expect(await cluster.check({ ...a, cost: 6 })).toMatchObject({ reason: 'shadow', remaining: 3 })
  })

  test('a leaky bucket in shadow mode delays nothing, also if it is the only rule', async () => {
    const leaky = { algorithm: 'leaky-bucket', rate: '5/d' }
    const { cluster, a } = await start(count, rule('a', [leaky], { mode: 'shadow' }))
    await cluster.check(a)
    expect((await cluster.check(a)).delayMs).toBeUndefined()
  })

  test('a step with cost 0 does not delay a check for longer than it may wait', async () => {
    const leaky = { algorithm: 'leaky-bucket', rate: '5/d' }
    const { cluster, a, b, stateOf } = await start(count, rule('a', [leaky]), rule('b', ['5/d']))
    await cluster.check(a)
    const all = [{ ...a, cost: 0 }, b]
    expect(await cluster.check({ all, maxWaitMs: 1_000 })).toMatchObject({ allowed: false })
    expect(await stateOf(b)).toMatchObject({ remaining: 5 })
  })

  test('a check whose delay is too long also waits for the other limits of its rule', async () => {
    const { cluster, a } = await start(
      count,
      rule('a', [{ algorithm: 'leaky-bucket', rate: '2/8s' }, '2/d']),
    )
    await cluster.check({ ...a, cost: 2 })
    const { retryAfterMs } = await cluster.check({ ...a, maxWaitMs: 0 })
    expect(retryAfterMs).toBeCloseTo(12 * HOUR_MS, -3)
  })

  test('a rule in shadow mode that blocks does not take the slot of another rule away', async () => {
    const block = { block: '1m' }
    const { cluster, a, b } = await start(
      count,
      rule('a', ['1/2s'], block),
      rule('b', ['5/d'], { ...block, mode: 'shadow' }),
    )
    await cluster.check(a)
    expect(await cluster.check({ all: [a, b], maxWaitMs: 5_000 })).toMatchObject({ allowed: true })
  })

  test('a held check that cannot be allowed in time drains its key', async () => {
    const { cluster, a, stateOf } = await start(count, rule('a', ['4/d'], { drain_on_deny: true }))
    await cluster.check(a)
    await cluster.check({ ...a, cost: 4, maxWaitMs: 5_000, wait: true })
    expect(await stateOf(a)).toMatchObject({ remaining: 0 })
  })

  test('a rule that refuses a check of several rules drains its key', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['4/d'], { drain_on_deny: true }),
      rule('b', ['5/d']),
    )
    await cluster.check(a)
    await cluster.check({ all: [{ ...a, cost: 4 }, b] })
    expect(await stateOf(a)).toMatchObject({ remaining: 0 })
  })
})

describe.each(CLUSTERS)('hits that Envoy reports, with %s', (_, count) => {
  const call = (hitsAddend: number, keys: Readonly<Record<string, string>>) => {
    const entries = Object.entries(keys).map(([key, value]) => ({ key, value }))
    return { domain: 'shop', hitsAddend: 0, descriptors: [{ entries, hitsAddend }] }
  }

  test('count in full above the burst, under all rules', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['1000/d']),
      rule('b', ['5000/d']),
    )
    const { envoy } = cluster.node()
    const keys = { a: a.key, b: b.key }
    const over = { overallCode: 'OVER_LIMIT' }
    expect(await cluster.until(envoy.shouldRateLimit(call(1_001, keys)))).toMatchObject(over)
    expect(await cluster.until(envoy.shouldRateLimit(call(0, keys)))).toMatchObject(over)
    expect(await stateOf(a)).toMatchObject({ allowed: false, remaining: 0 })
    expect(await stateOf(b)).toMatchObject({ remaining: 3_999 })
  })

  test('count for a descriptor with room, although another one is over its limit', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['1000/d']),
      rule('b', ['5000/d']),
    )
    const reports = [call(1_001, { a: a.key }), call(1_001, { b: b.key })]
    const descriptors = reports.flatMap((one) => one.descriptors)
    const response = cluster.node().envoy.shouldRateLimit({ ...call(0, {}), descriptors })
    expect(await cluster.until(response)).toMatchObject({
      statuses: [{ code: 'OVER_LIMIT' }, { code: 'OK', limitRemaining: 3_999 }],
    })
    expect(await stateOf(b)).toMatchObject({ remaining: 3_999 })
  })

  test('are refunded under all rules, and a key that still owes some refuses the whole call', async () => {
    const rules = [rule('a', ['5000/d']), rule('b', ['1000/d']), rule('c', ['5/d'])]
    const { cluster, a, b, stateOf } = await start(count, ...rules)
    const { envoy } = cluster.node()
    const keys = { a: a.key, b: b.key }
    await cluster.until(envoy.shouldRateLimit(call(1_500, keys)))
    const refunds = call(100, keys).descriptors.map((one) => ({ ...one, isNegativeHits: true }))
    const descriptors = [...refunds, { entries: [{ key: 'c', value: 'k' }] }]
    expect(
      await cluster.until(envoy.shouldRateLimit({ ...call(0, {}), descriptors })),
    ).toMatchObject({
      statuses: [{ code: 'OVER_LIMIT' }, { code: 'OK' }],
    })
    expect(await stateOf(a)).toMatchObject({ remaining: 3_600 })
    expect(await stateOf({ rule: 'c', key: 'k' })).toMatchObject({ remaining: 5 })
  })

  test('count above the burst if the whole call has them', async () => {
    const { cluster, a, stateOf } = await start(count, rule('a', ['1000/d']))
    const descriptors = [{ entries: [{ key: 'a', value: a.key }] }]
    await cluster.until(
      cluster.node().envoy.shouldRateLimit({ domain: 'shop', hitsAddend: 1_001, descriptors }),
    )
    expect(await stateOf(a)).toMatchObject({ allowed: false, remaining: 0 })
  })

  test('leave nothing in the status if they are those of the call and above a burst', async () => {
    const { cluster, a, b } = await start(count, rule('a', ['4/d']), rule('b', ['6/h']))
    await cluster.check({ ...b, cost: 2 })
    const descriptors = call(0, { a: a.key, b: b.key }).descriptors.map(({ entries }) => ({
      entries,
    }))
    const response = cluster
      .node()
      .envoy.shouldRateLimit({ domain: 'shop', hitsAddend: 5, descriptors })
    expect(await cluster.until(response)).toMatchObject({
      statuses: [{ code: 'OVER_LIMIT', limitRemaining: 0 }],
    })
  })

  test('block no key if another descriptor refuses many calls at once', async () => {
    const { cluster, a, b, stateOf } = await start(
      count,
      rule('a', ['10/m'], { block: '1d' }),
      rule('b', ['1/d']),
    )
    await cluster.check(b)
    const descriptors = [a, b].map(({ rule: key, key: value }) => ({ entries: [{ key, value }] }))
    const asked = Array.from({ length: 12 }, (_, at) => {
      return cluster
        .node(at % 3)
        .envoy.shouldRateLimit({ domain: 'shop', hitsAddend: 0, descriptors })
    })
    await cluster.until(Promise.all(asked))
    expect(await stateOf(a)).toMatchObject({ allowed: true, remaining: 10 })
  })
})

describe.each(CLUSTERS)('a limit per region beside a global one, with %s', (_, count) => {
  const inRegion = (rate: string) => ({ rate, per: 'region' })

  test('keeps its tokens when a permit returns, and a penalty takes no permit', async () => {
    const permits = { algorithm: 'concurrency', count: 2, expires: '1m' }
    const { cluster, checks, a, reserve, settle, stateOf } = await start(
      count,
      rule('a', [permits, inRegion('6/d')]),
    )
    await settle((await reserve({ ...a, cost: 2 })).id, 0)
    await cluster.check(a)
    await cluster.until(checks.adjust('refund', a))
    await cluster.until(checks.adjust('penalise', a))
    expect(await stateOf(a)).toMatchObject({ remaining: 2 })
    await cluster.until(checks.adjust('penalise', a))
    expect(await stateOf(a)).toMatchObject({ limit: 6, remaining: 1 })
  })

  test('has the longest waiting time of both', async () => {
    const { cluster, a } = await start(count, rule('a', [inRegion('5/10s'), '5/d']))
    await cluster.check({ ...a, cost: 5 })
    expect((await cluster.check(a)).retryAfterMs).toBeCloseTo(4.8 * HOUR_MS, -3)
  })

  test('is settled, too, and the answer is the strictest of both', async () => {
    const { a, reserve, settle, stateOf } = await start(
      count,
      rule('a', [inRegion('100/d'), '1000/d']),
    )
    const first = await reserve({ ...a, cost: 50 })
    expect(await settle(first.id, 10)).toMatchObject({ answer: { limit: 100, remaining: 90 } })
    const second = await reserve({ ...a, cost: 50 })
    expect(await settle(second.id, 90)).toMatchObject({ answer: { limit: 100, remaining: 0 } })
    expect(await stateOf(a)).toMatchObject({ remaining: 0 })
  })
})

describe.each(CLUSTERS)('permits beside another limit, with %s', (_, count) => {
  test.each([0, 1])(
    'settling with %d returns the permit, and not the token of another limit',
    async (used) => {
      const permits = { algorithm: 'concurrency', count: 2, expires: '1m' }
      const { a, reserve, settle } = await start(count, rule('a', [permits, '5/d']))
      let jobs = 0
      for (let tries = 0; tries < 50; tries++) {
        const { id } = await reserve(a)
        if (id === undefined) continue
        jobs++
        await settle(id, used)
      }
      expect(jobs).toBe(5)
    },
  )
})

describe.each(CLUSTERS)('several named rules, with %s', (_, count) => {
  const RULES = [rule('a', ['5/d']), rule('b', ['1000/d'])]

  test('take their own costs, or nothing', async () => {
    const { cluster, a, b, stateOf } = await start(count, ...RULES)
    const all = [a, { ...b, cost: 600 }]
    expect(await cluster.check({ all })).toMatchObject({
      allowed: true,
      rule: 'a',
      each: [{ remaining: 4 }, { remaining: 400 }],
    })
    expect(await cluster.check({ all })).toMatchObject({
      allowed: false,
      rule: 'b',
      each: [
        { allowed: true, remaining: 4 },
        { allowed: false, remaining: 400 },
      ],
    })
    expect(await stateOf(a)).toMatchObject({ remaining: 4 })
  })

  test('are rejected with the place of an invalid step, and take nothing', async () => {
    const { checks, a, b, stateOf } = await start(count, ...RULES)
    const cases = [
      [[], 'invalid_steps', '1 to 8 steps'],
      [Array(9).fill(a), 'invalid_steps', '1 to 8 steps'],
      [[a, null], 'invalid_steps', 'all[1] must be an object'],
      [[a, { ...b, maxWaitMs: 5 }], 'invalid_steps', 'all[1].maxWaitMs applies to the whole check'],
      [[a, { ...b, descriptor: {} }], 'invalid_steps', 'all[1].descriptor must be a function'],
      [[a, { ...b, key: 5 }], 'invalid_key', 'all[1]: the key must be a string'],
      [[a, { ...b, key: '' }], 'invalid_key', 'all[1]: the key is empty'],
      [[a, b, a], 'invalid_steps', 'all[2] has the same rule and key as all[0]'],
      [[a, { ...b, rule: 'c' }], 'unknown_rule', 'all[1]: '],
      [[a, { ...b, cost: 1_001 }], 'invalid_cost', 'rule "b"'],
    ] as const
    for (const [all, code, detail] of cases) {
      expect(checks.check({ all: all as never })).toEqual({
        type: 'rejected',
        code,
        detail: expect.stringContaining(detail),
      })
    }
    expect(checks.check({ all: [a], cost: 5 })).toMatchObject({ code: 'invalid_steps' })
    expect(await stateOf(a)).toMatchObject({ remaining: 5 })
  })
})

describe.each(CLUSTERS)('reservations of several rules, with %s', (_, count) => {
  const RULES = [rule('a', ['5/d']), rule('b', ['1000/d'])]

  test('are settled once, with one id', async () => {
    const { a, b, reserve, settle } = await start(count, ...RULES)
    const { id } = await reserve({ all: [a, { ...b, cost: 600 }] })
    const answer = { each: [{ remaining: 4 }, { remaining: 900 }] }
    expect(await settle(id, { b: 100 })).toMatchObject({ again: false, answer })
    expect(await settle(id, 0)).toMatchObject({ again: true, answer })
  })

  test('are not settled with costs that do not fit them', async () => {
    const { a, b, reserve, settle } = await start(count, ...RULES)
    const { id } = await reserve({ all: [a, { ...b, cost: 600 }] })
    for (const used of [100, { c: 1 }, { b: -1 }, { b: 0.5 }]) {
      expect(await settle(id, used)).toMatchObject({ type: 'rejected', code: 'invalid_cost' })
    }
    const answer = { each: [{ remaining: 5 }, { remaining: 1_000 }] }
    expect(await settle(id, 0)).toMatchObject({ again: false, answer })
  })

  test('return their permits at the settlement', async () => {
    const permits = rule('a', [{ algorithm: 'concurrency', count: 1, expires: '10s' }])
    const { a, b, reserve, settle } = await start(count, permits, rule('b', ['1000/d']))
    const { id } = await reserve({ all: [a, { ...b, cost: 600 }] })
    const answer = { each: [{ remaining: 1 }, { remaining: 300 }] }
    expect(await settle(id, { b: 700 })).toMatchObject({ answer })
  })
})

test.each([
  ['beside a global one', [{ rate: '100/d', per: 'region' }, '1000/d']],
  ['alone', [{ rate: '100/d', per: 'region' }]],
])('a limit per region %s is settled in the region of the reservation', async (_, limits) => {
  const cluster = await MemoryCluster.start(2, [rule('a', limits)], (name) => `region-of-${name}`)
  const check = { rule: 'a', key: 'k', cost: 50 }
  await cluster.check(check, 1)
  const reserved = await cluster.until(cluster.node(0).checks.reserve(check))
  const settled = cluster.node(1).checks.settle('id' in reserved ? `${reserved.id}` : '', 20)
  expect(await cluster.until(settled)).toMatchObject({ answer: { limit: 100, remaining: 50 } })
  await vi.advanceTimersByTimeAsync(10)
  expect(await cluster.check({ ...check, cost: 0 })).toMatchObject({ limit: 100, remaining: 80 })
})

test('a settlement returns no used tokens if the permits of its key were removed since', async () => {
  const permits = { algorithm: 'concurrency', count: 3, expires: '1m' }
  const rules = [rule('a', ['5/d'])]
  const cluster = await MemoryCluster.start(1, rules)
  const { checks, driver } = cluster.node()
  const overrides = [{ rule: 'a', key: 'k', limits: [permits, { rate: '5/d' }] }]
  driver.changeRules(parseRulesValue({ version: 1, rules, overrides }))
  const reserved = await cluster.until(checks.reserve({ rule: 'a', key: 'k', cost: 2 }))
  driver.changeRules(parseRulesValue({ version: 1, rules }))
  const settled = checks.settle('id' in reserved ? `${reserved.id}` : '', 3)
  expect(await cluster.until(settled)).toMatchObject({ answer: { remaining: 2 } })
})
