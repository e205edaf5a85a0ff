import { describe, expect, test, vi } from 'vitest'
import type { JointCheck, RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { KEY_WAITERS_MAX } from '../../../src/runtime/checks/waiting/waiting-room.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const rule = (name: string, rates: readonly (string | object)[], more: object = {}) => {
  return {
    name,
    limits: rates.map((rate) => (typeof rate === 'string' ? { rate } : rate)),
    ...more,
  }
}

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

/** Starts a cluster in which the second node owns the key of `a`, and the third that of `b`. */
async function start(count: number, ...rules: object[]) {
  const cluster = await MemoryCluster.start(count, rules)
  const startMs = Date.now()
  /** When each job has ended its wait, earliest first. */
  const ends: { name: string; allowed: boolean; atMs: number }[] = []
  const job = async (name: string, check: RuleCheck | JointCheck, index = 0) => {
    const held = { maxWaitMs: 10_000, wait: true, ...check }
    const answer = await cluster.node(index).checks.check(held)
    if (answer.type === 'rejected') throw new Error(answer.detail)
    ends.push({ name, allowed: answer.allowed, atMs: Date.now() + (answer.delayMs ?? 0) - startMs })
    return answer
  }
  return {
    cluster,
    a: { rule: 'a', key: cluster.keyOf('a', 1) },
    b: { rule: 'b', key: rules.length > 1 ? cluster.keyOf('b', 2) : '' },
    ends,
    job,
    /** The jobs that were allowed, each with its time in seconds, to a tenth. */
    starts: () => {
      const allowed = ends.filter((end) => end.allowed)
      return allowed.map(({ name, atMs }) => `${name} ${Math.floor((atMs + 10) / 100) / 10}`)
    },
  }
}

const CLUSTERS = [
  ['one node', 1],
  ['keys of different owners', 3],
] as const

describe.each(CLUSTERS)('with %s, held checks', (_, count) => {
  test.each([
    ['a token bucket', ['1/2s']],
    ['two limits', ['1/2s', '5000/d']],
    ['a leaky bucket', [{ rate: '1/2s', burst: 9, algorithm: 'leaky-bucket' }]],
    ['a window', [{ rate: '1/2s', algorithm: 'fixed-window', opens: 'first-hit' }]],
  ])('pass in order under %s, and waiting blocks no key', async (_, limits) => {
    const { cluster, a, job, starts } = await start(count, rule('a', limits, { block: '10m' }))
    await cluster.until(Promise.all(['x', 'y', 'z'].map((name) => job(name, a))))
    expect(starts()).toEqual(['x 0', 'y 2', 'z 4'])
    expect(cluster.node().observed.map(({ allowed }) => allowed)).toEqual([true, true, true])
  })

  test('of a small cost do not overtake a large one, from any node', async () => {
    const { cluster, a, job, ends } = await start(count, rule('a', ['100/s', '500000/d']))
    await cluster.check({ ...a, cost: 100 })
    const jobs = [job('large', { ...a, cost: 60 })]
    for (let number = 0; number < 12; number++) {
      await pass(150)
      jobs.push(job(`small ${number}`, { ...a, cost: 20 }, number % 3))
    }
    await cluster.until(Promise.all(jobs))
    const small = Array.from({ length: 12 }, (_, number) => `small ${number}`)
    expect(ends.map(({ name }) => name)).toEqual(['large', ...small])
    expect(ends.every(({ allowed }) => allowed)).toBe(true)
    // 300 tokens at 100 a second: the order costs no tokens.
    expect(ends.at(-1)?.atMs).toBeLessThan(3_100)
  })

  test('get a permit as soon as it returns, also as a reservation', async () => {
    const permits = { algorithm: 'concurrency', count: 1, expires: '1m' }
    const { cluster, a } = await start(count, rule('a', [permits]))
    const { checks } = cluster.node()
    const startMs = Date.now()
    const work = async () => {
      const reserved = await checks.reserve({ ...a, maxWaitMs: 10_000, wait: true })
      if (!('id' in reserved)) return 'refused'
      const atMs = Date.now() - startMs
      await new Promise((resolve) => setTimeout(resolve, 500))
      await checks.settle(`${reserved.id}`, 0)
      return Math.floor(atMs / 100) / 10
    }
    expect(await cluster.until(Promise.all([work(), work(), work()]))).toEqual([0, 0.5, 1])
  })

  test('wait for a permit although another limit of their rule has fewer tokens', async () => {
    const permits = { algorithm: 'concurrency', count: 3, expires: '1m' }
    const { cluster, a, job, starts } = await start(count, rule('a', [permits, '2/s']))
    await cluster.check({ ...a, cost: 2 })
    const waiting = job('second', { ...a, cost: 2 })
    await pass(2_000)
    await cluster.until(cluster.node().checks.adjust('refund', a))
    await cluster.until(waiting)
    expect(starts()).toEqual(['second 2'])
  })

  test('wait for all their rules, and hold no tokens meanwhile', async () => {
    const { cluster, a, b, job, starts } = await start(
      count,
      rule('a', ['5/d']),
      rule('b', ['100/s']),
    )
    const all = [a, { ...b, cost: 100 }]
    const jobs = Promise.all(['x', 'y', 'z'].map((name) => job(name, { all })))
    await pass(500)
    expect(await cluster.check({ ...a, cost: 0 })).toMatchObject({ remaining: 4 })
    await cluster.until(jobs)
    expect(starts()).toEqual(['x 0', 'y 1', 'z 2'])
  })

  test('do not keep others from a key that has room', async () => {
    const { cluster, a, b, job, starts } = await start(
      count,
      rule('a', ['1/5s']),
      rule('b', ['100/s']),
    )
    await cluster.check(a)
    const slow = job('ann', { all: [a, b] })
    await pass(200)
    await cluster.until(Promise.all([slow, job('bob', { all: [{ ...a, key: 'bob' }, b] })]))
    expect(starts()).toEqual(['bob 0.2', 'ann 5'])
  })
})

describe.each(CLUSTERS)('with %s, held checks that cannot pass at once', (_, count) => {
  test('free their place when their caller gives up', async () => {
    const { cluster, a, job, starts } = await start(count, rule('a', ['1/2s']))
    const leaving = new AbortController()
    const jobs = [job('x', a), job('y', { ...a, signal: leaving.signal }), job('z', a)]
    await pass(500)
    leaving.abort()
    expect(await cluster.until(jobs[1])).toMatchObject({ allowed: false })
    await cluster.until(Promise.all(jobs))
    expect(starts()).toEqual(['x 0', 'z 2'])
    expect(cluster.node().observed).toHaveLength(2)
  })

  test.each([
    ['a token bucket', '1/s'],
    ['a window', { rate: '1/s', algorithm: 'fixed-window', opens: 'first-hit' }],
  ])('are refused at once if the queue of %s is too long for them', async (_, limit) => {
    const { cluster, a, job, ends, starts } = await start(count, rule('a', [limit]))
    const jobs: Promise<unknown>[] = []
    for (const name of 'uvwxyz') {
      jobs.push(job(name, { ...a, maxWaitMs: 2_500 }))
      await pass(10)
    }
    const answers = await cluster.until(Promise.all(jobs))
    expect(starts()).toEqual(['u 0', 'v 1', 'w 2'])
    expect(ends.filter(({ allowed, atMs }) => !allowed && atMs < 100)).toHaveLength(3)
    expect(answers[3]).toMatchObject({
      reason: 'over_limit',
      retryAfterMs: expect.closeTo(3_000, -3),
    })
  })

  test('are refused when their time ends, once', async () => {
    const permits = { algorithm: 'concurrency', count: 1, expires: '1m' }
    const { cluster, a, job, ends } = await start(count, rule('a', [permits]))
    await cluster.until(
      Promise.all(['x', 'y', 'z'].map((name) => job(name, { ...a, maxWaitMs: 1_000 }))),
    )
    expect(ends.map(({ allowed }) => allowed)).toEqual([true, false, false])
    expect(ends.at(-1)?.atMs).toBeCloseTo(1_000, -2)
    expect(cluster.node().observed).toHaveLength(3)
  })

  test('block their key only if they are refused in the end', async () => {
    const { cluster, a, job } = await start(count, rule('a', ['1/m'], { block: '10m' }))
    await cluster.check(a)
    const { retryAfterMs } = await cluster.until(job('x', a))
    expect(retryAfterMs).toBeCloseTo(600_000, -3)
  })

  test('pass soon when their limit is raised', async () => {
    const { cluster, a, job, ends } = await start(count, rule('a', ['1/s']))
    const jobs = Promise.all(Array.from({ length: 9 }, () => job('x', a)))
    await pass(100)
    for (const { driver } of cluster.nodes)
      driver.changeRules(parseRulesValue([rule('a', ['1000/s'])]))
    await cluster.until(jobs)
    expect(ends.filter(({ allowed, atMs }) => allowed && atMs < 500)).toHaveLength(9)
  })

  test('pass together when a window opens, and are refused above their maximum number', async () => {
    const limit = { rate: '1500/2s', algorithm: 'fixed-window', opens: 'first-hit' }
    const { cluster, a, job, ends } = await start(count, rule('a', [limit]))
    await cluster.check({ ...a, cost: 1_500 })
    await cluster.until(Promise.all(Array.from({ length: KEY_WAITERS_MAX + 5 }, () => job('x', a))))
    expect(ends.filter(({ allowed, atMs }) => !allowed && atMs < 100)).toHaveLength(5)
    expect(ends.filter(({ allowed, atMs }) => allowed && atMs < 2_100)).toHaveLength(
      KEY_WAITERS_MAX,
    )
  })

  test('that find their queue full learn when the checks in it have passed', async () => {
    const { cluster, a, job } = await start(count, rule('a', [{ rate: '200/s', burst: 200 }]))
    await cluster.check({ ...a, cost: 200 })
    const jobs = [job('first', { ...a, cost: 200 })]
    await pass(50)
    for (let number = 1; number < KEY_WAITERS_MAX; number++) jobs.push(job('held', a))
    const { allowed, retryAfterMs } = await cluster.until(job('refused', a))
    expect(allowed).toBe(false)
    // One second for the first check, and 5 ms for each other one.
    expect(retryAfterMs).toBeGreaterThan(5_800)
    expect(retryAfterMs).toBeLessThanOrEqual(6_000)
    await cluster.until(Promise.all(jobs))
  })

  test('are refused when their node closes, without a block', async () => {
    const { cluster, a, job, ends } = await start(count, rule('a', ['1/2s'], { block: '10m' }))
    const jobs = Promise.all(['x', 'y', 'z'].map((name) => job(name, a)))
    await pass(100)
    cluster.node().checks.endWaiting()
    const answers = await cluster.until(jobs)
    expect(ends.map(({ allowed }) => allowed)).toEqual([true, false, false])
    expect(ends.at(-1)?.atMs).toBeLessThan(200)
    expect(cluster.node().observed).toHaveLength(1)
    for (const { retryAfterMs } of answers) expect(retryAfterMs).toBeLessThanOrEqual(4_000)
  })
})

describe.each(CLUSTERS)('with %s, held checks in a shared queue', (_, count) => {
  test.each([{ block: '10m' }, { drain_on_deny: true }])(
    'are not thrown out by one check too many, with %j',
    async (more) => {
      const { cluster, a, job, starts } = await start(count, rule('a', ['1/2s', '5000/d'], more))
      await cluster.until(
        Promise.all([...'wxyz'].map((name) => job(name, { ...a, maxWaitMs: 5_000 }))),
      )
      expect(starts()).toEqual(['w 0', 'x 2', 'y 4'])
    },
  )

  test('do not block under a rule that they could have waited for', async () => {
    const { cluster, a, b, job } = await start(
      count,
      rule('a', ['1/2s'], { block: '10m' }),
      rule('b', ['1/d']),
    )
    await cluster.check({ all: [a, b] })
    expect(await cluster.until(job('x', { all: [a, b] }))).toMatchObject({
      allowed: false,
      rule: 'b',
    })
    expect(await cluster.check({ ...a, cost: 0 })).toMatchObject({ allowed: true })
  })

  test('of two rules do not starve between later checks of one rule', async () => {
    const { cluster, a, b, job, ends } = await start(
      count,
      rule('a', ['1/4s']),
      rule('b', ['1/4s']),
    )
    await cluster.check(a)
    await pass(2_000)
    await cluster.check(b)
    const both = job('both', { all: [a, b], maxWaitMs: 30_000 })
    const loop = async (step: RuleCheck) => {
      while (!ends.some(({ name }) => name === 'both'))
        await job(step.rule, { ...step, maxWaitMs: 30_000 })
    }
    await cluster.until(Promise.all([loop(a), loop(b)]))
    expect(await both).toMatchObject({ allowed: true })
  })

  test('leave the tokens to an older one that is being decided', async () => {
    const window = { algorithm: 'fixed-window', opens: 'first-hit' }
    const { cluster, a, b, job, starts } = await start(
      count,
      rule('a', [{ rate: '4/2s', ...window }]),
      rule('b', [{ rate: '3/2s', ...window }], { block: '10m' }),
    )
    const both = (cost: number) => ({ all: [a, b].map((step) => ({ ...step, cost })) })
    await cluster.check({ ...a, cost: 4 })
    await cluster.check({ ...b, cost: 3 })
    const jobs = [job('x', both(2)), job('y', b), job('z', both(1))]
    await cluster.until(Promise.all(jobs))
    expect(starts()).toEqual(['x 2', 'y 2', 'z 4'])
  })

  test('that arrive together keep their order', async () => {
    const { cluster, a, job, starts } = await start(count, rule('a', ['100/10s', '5000/d']))
    await cluster.check({ ...a, cost: 50 })
    const jobs = [job('large', { ...a, cost: 60 }), job('small', { ...a, cost: 20 })]
    await cluster.until(Promise.all(jobs))
    expect(starts()).toEqual(['large 1', 'small 3'])
  })

  test("do not keep a team waiting behind one user's queue", async () => {
    const { cluster, a, b, job, ends } = await start(
      count,
      rule('a', ['1/20s']),
      rule('b', ['10/s', '9999/d']),
    )
    const as = (key: string, cost = 1) => ({
      all: [
        { ...a, key },
        { ...b, cost },
      ],
      maxWaitMs: 60_000,
    })
    await cluster.check(as('ann', 10))
    void job('ann', as('ann'))
    void job('carl', as('carl', 5))
    await pass(50)
    void job('ann', as('ann'))
    await pass(2_000)
    await cluster.until(job('bob', as('bob')))
    expect(ends.map(({ name }) => name)).toEqual(['carl', 'bob'])
    cluster.node().checks.endWaiting()
  })
})

describe.each(CLUSTERS)('with %s, held checks that end early', (_, count) => {
  test('name the rule whose queue has kept them waiting, although it has room', async () => {
    const { cluster, a, b, job } = await start(count, rule('a', ['100/10s']), rule('b', ['2/d']))
    await cluster.check({ ...a, cost: 60 })
    const large = job('large', { ...a, cost: 100 })
    await pass(300)
    const answer = await cluster.until(job('small', { all: [a, b], maxWaitMs: 1_000 }))
    expect(answer).toMatchObject({ allowed: false, rule: 'a' })
    await cluster.until(large)
  })

  test('are refused behind others if another of their rules can never have room in time', async () => {
    const { cluster, a, b, job, ends } = await start(count, rule('a', ['1/5s']), rule('b', ['1/d']))
    await cluster.check({ all: [a, b] })
    await cluster.until(Promise.all([job('x', a), job('hopeless', { all: [a, b] })]))
    expect(ends[0]).toEqual({ name: 'hopeless', allowed: false, atMs: expect.closeTo(50, -2) })
  })

  test('wait in order for the end of a block, and not beyond the end of their node', async () => {
    const { cluster, a, job, ends } = await start(count, rule('a', ['2/s'], { block: '3s' }))
    await cluster.check({ ...a, cost: 2 })
    await cluster.check(a)
    const jobs = Promise.all([...'wxyz'].map((name) => job(name, a)))
    await pass(3_200)
    cluster.node().checks.endWaiting()
    await cluster.until(jobs)
    expect(ends.map(({ name, allowed }) => `${name} ${allowed}`)).toEqual([
      'w true',
      'x true',
      'y false',
      'z false',
    ])
  })

  test('take no permit for a caller that gives up while they are decided', async () => {
    const permits = { algorithm: 'concurrency', count: 1, expires: '1m' }
    const { cluster, a } = await start(count, rule('a', [permits]))
    for (const afterMs of count === 1 ? [] : [1, 2, 3]) {
      const leaving = new AbortController()
      const held = { ...a, wait: true, maxWaitMs: 5_000, signal: leaving.signal }
      const reserving = cluster.node().checks.reserve(held)
      await pass(afterMs)
      leaving.abort()
      expect(await cluster.until(reserving)).toMatchObject({ answer: { allowed: false } })
    }
    const held = { ...a, wait: true, maxWaitMs: 5_000, signal: AbortSignal.abort() }
    expect(await cluster.check(held)).toMatchObject({ allowed: false })
    expect(await cluster.check(a)).toMatchObject({ allowed: true })
  })

  test('are rejected at once if they are invalid', async () => {
    const { cluster, a } = await start(count, rule('a', ['1/s']))
    const held = { ...a, wait: true, maxWaitMs: 1_000 }
    const { checks } = cluster.node()
    expect(checks.check({ ...held, maxWaitMs: 60_001 })).toMatchObject({ code: 'invalid_wait' })
    expect(checks.check({ ...held, cost: 2 })).toMatchObject({ code: 'invalid_cost' })
  })
})

test('a dead node keeps no place', async () => {
  const { cluster, a, job, ends } = await start(3, rule('a', ['100/10s', '500000/d']))
  await cluster.check({ ...a, cost: 100 })
  void job('large', { ...a, cost: 90 }, 2)
  await pass(500)
  const small = job('small', { ...a, cost: 1 })
  await pass(500)
  expect(ends).toEqual([])
  cluster.kill(2)
  await cluster.until(small)
  expect(ends.find(({ name }) => name === 'small')?.atMs).toBeLessThan(2_200)
})

test('held checks go on when the owner of their key dies', async () => {
  const { cluster, a, job, ends } = await start(3, rule('a', ['1/s', '5000/d']))
  const jobs = Promise.all([0, 2, 0, 2, 0, 2].map((index) => job('x', a, index)))
  await pass(1_700)
  cluster.kill(1)
  await cluster.until(jobs)
  expect(ends.map(({ allowed }) => allowed)).toEqual(Array(6).fill(true))
  expect(ends.at(-1)?.atMs).toBeGreaterThan(4_000)
})
