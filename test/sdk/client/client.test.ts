import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type ClientOptions,
  createClient,
  WeirRequestError,
} from '../../../src/sdk/client/index.ts'
import { CIRCUIT_FAILURES } from '../../../src/sdk/client/routing/circuit-breaker.ts'
import type { Script } from '../../support/http/scripted-server.ts'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { usePatientTimers } from '../../support/patient-clock.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { CHECK, DEADLINE_MS, DECISION } from './sample-check.ts'

describe('a check', () => {
  test('returns the decision of the node with its header fields', async () => {
    const { url } = await startServers()
    const answer = await openClient(url).check({ ...CHECK, cost: 2 })
    expect(answer).toEqual({
      allowed: true,
      rule: 'per-user',
      limit: 3,
      remaining: 1,
      retryAfterMs: 0,
      resetMs: 1_200,
      reason: 'under_limit',
      decidedBy: 'owner',
      consistency: 'exact',
      overshootBound: 0,
      weight: 1,
      owner: 'n1',
      node: 'n1',
      headers: { 'ratelimit-policy': '"per-user";q=100;w=60', ratelimit: '"per-user";r=1;t=1' },
    })
  })

  test('is denied above the limit', async () => {
    const { url } = await startServers()
    const asking = openClient(url)
    for (let taken = 0; taken < 3; taken++) expect((await asking.check(CHECK)).allowed).toBe(true)
    expect(await asking.check(CHECK)).toMatchObject({
      allowed: false,
      reason: 'over_limit',
      retryAfterMs: 600,
      headers: { 'retry-after': '1' },
    })
  })

  test('takes the default cost of the rule unless it has a cost, alone or in a batch', async () => {
    const rules = { rules: [{ name: 'dear', cost: 3, limits: [{ rate: '10/m' }] }] }
    const { url } = await startServers({ rules })
    const asking = openClient(url)
    expect(await asking.check({ rule: 'dear', key: 'a' })).toMatchObject({ remaining: 7 })
    expect(await asking.check({ rule: 'dear', key: 'a', cost: 1 })).toMatchObject({ remaining: 6 })
    expect(await asking.checkAll([{ rule: 'dear', key: 'a' }])).toMatchObject([{ remaining: 3 }])
  })

  test('uses the tier that its descriptors choose, alone or in a batch', async () => {
    const tiers = { free: { limits: [{ rate: '5/m' }] }, paid: { limits: [{ rate: '50/m' }] } }
    const rules = [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free' }]
    const { url } = await startServers({ rules: { tiers, rules } })
    const asking = openClient(url)
    const paid = { rule: 'api', key: 'a', descriptors: { plan: 'paid' } }
    expect(await asking.check(paid)).toMatchObject({ limit: 50, remaining: 49 })
    expect(await asking.checkAll([paid])).toMatchObject([{ limit: 50, remaining: 48 }])
  })

  test('can have the limits of its key, alone, in a batch and for many keys', async () => {
    const rules = [{ name: 'plan', limits: [{ rate: '5/m' }], limits_from_request: true }]
    const { url } = await startServers({ rules: { rules } })
    const asking = openClient(url)
    const check = { rule: 'plan', key: 'a', limits: [{ rate: '0/s' }] }
    expect(await asking.check(check)).toMatchObject({ reason: 'blocked' })
    expect(await asking.checkAll([check])).toMatchObject([{ reason: 'blocked' }])
    const keys = { rule: 'plan', keys: ['a', 'b'], limits: check.limits }
    expect(await asking.checkKeys(keys)).toMatchObject({ reason: ['blocked', 'blocked'] })
  })

  test('works over a Unix socket', async () => {
    const { folder } = folderOfTest()
    const { url } = await startServers({}, `unix:${join(folder, 'weir.sock')}`)
    expect(await openClient(url).check(CHECK)).toMatchObject({ allowed: true, remaining: 2 })
  })

  test('can run concurrently: exactly the burst is allowed', async () => {
    const { url } = await startServers()
    const asking = openClient(url)
    const answers = await Promise.all(Array.from({ length: 200 }, () => asking.check(CHECK)))
    expect(answers.filter(({ allowed }) => allowed)).toHaveLength(3)
  })
})

describe('a batch', () => {
  test('returns answers in order, with errors in their place', async () => {
    const { url } = await startServers()
    const answers = await openClient(url).checkAll([
      { ...CHECK, cost: 3 },
      CHECK,
      { ...CHECK, cost: 4 },
      { rule: 'nobody', key: 'a' },
    ])
    expect(answers).toMatchObject([
      { allowed: true },
      { allowed: false },
      { error: { code: 'invalid_cost' } },
      { allowed: true, failure: { code: 'unknown_rule' } },
    ])
  })

  test('uses onFailure for all its checks', async () => {
    const server = await startScripted(() => 'reset')
    const answers = await openClient(server.url).checkAll([CHECK, { rule: 'login', key: 'b' }])
    expect(answers).toMatchObject([
      { allowed: true, rule: 'per-user', reason: 'fallback_open' },
      { allowed: true, rule: 'login', reason: 'fallback_open' },
    ])
  })
})

describe('an error of the caller is thrown, independent of onFailure', () => {
  test.each([
    ['invalid_cost', { ...CHECK, cost: 4 }],
    ['invalid_request', { ...CHECK, cost: 0.5 }],
  ])('%s', async (code, check) => {
    const { url } = await startServers()
    const promise = openClient(url).check(check)
    await expect(promise).rejects.toThrow(WeirRequestError)
    await expect(promise).rejects.toMatchObject({
      code,
      httpStatus: 400,
      detail: expect.any(String),
    })
  })

  test('and does not open the circuit', async () => {
    const { url } = await startServers()
    const asking = openClient(url)
    for (let wrong = 0; wrong < 2 * CIRCUIT_FAILURES; wrong++) {
      await expect(asking.check({ ...CHECK, cost: 4 })).rejects.toThrow('invalid_cost')
    }
    expect(await asking.check(CHECK)).toMatchObject({ reason: 'under_limit' })
  })
})

test('a check that the node has no time for gets the fallback, also in a batch', async () => {
  const decided = { allowed: true, reason: 'under_limit' }
  const error = { code: 'overloaded', detail: 'Too busy.' }
  const server = await startScripted(() => ({
    status: 200,
    body: { answers: [decided, { error }] },
  }))
  const failure = { code: 'unavailable', detail: 'Too busy.' }
  expect(await openClient(server.url).checkAll([CHECK, CHECK])).toMatchObject([
    decided,
    { allowed: true, reason: 'fallback_open', failure },
  ])
})

test('a rule that the node does not have yet leaves the circuit closed, also in a batch', async () => {
  const missing = { code: 'rule_not_loaded', detail: 'Other nodes have it.' }
  const decided = { allowed: true, reason: 'under_limit' }
  const server = await startScripted((body) =>
    JSON.stringify(body).includes('checks')
      ? { status: 200, body: { answers: [decided, { error: missing }] } }
      : { status: 503, body: missing },
  )
  const asking = openClient(server.url)
  const fallback = { allowed: true, reason: 'fallback_open', failure: missing }
  for (let call = 0; call < 2 * CIRCUIT_FAILURES; call++) {
    expect(await asking.check(CHECK)).toMatchObject(fallback)
  }
  expect(await asking.checkAll([CHECK, CHECK])).toMatchObject([decided, fallback])
})

describe.each([
  ['unreachable', () => 'reset'],
  ['unavailable', () => ({ status: 503, body: { code: 'draining', detail: 'Leaving.' } })],
  [
    'rule_not_loaded',
    () => ({ status: 503, body: { code: 'rule_not_loaded', detail: 'Other nodes have it.' } }),
  ],
  ['server_error', () => ({ status: 500, body: { code: 'internal', detail: 'A bug.' } })],
  ['server_error', () => ({ status: 429, body: '' })],
  ['bad_answer', () => ({ status: 200, body: '<h1>Welcome</h1>' })],
  ['bad_answer', () => ({ status: 404, body: '<h1>Not here</h1>' })],
  ['bad_answer', () => ({ status: 401, body: { code: 'no_session' } })],
  ['bad_answer', () => ({ status: 302, headers: { location: '/' }, body: '' })],
] satisfies [string, Script][])('a limiter that fails (%s)', (code, script) => {
  test('allows all checks with onFailure open', async () => {
    const server = await startScripted(script)
    expect(await openClient(server.url).check(CHECK)).toEqual({
      allowed: true,
      rule: 'per-user',
      reason: 'fallback_open',
      retryAfterMs: 0,
      failure: { code, detail: expect.any(String) },
    })
  })

  test('denies all checks with onFailure closed', async () => {
    const server = await startScripted(script)
    expect(await openClient(server.url, { onFailure: 'closed' }).check(CHECK)).toEqual({
      allowed: false,
      rule: 'per-user',
      reason: 'overloaded',
      retryAfterMs: 1_000,
      failure: { code, detail: expect.any(String) },
    })
  })
})

test('an address without a server is a failure of the limiter', async () => {
  const server = await startScripted(() => 'reset')
  const { url } = server
  await server.stop()
  // A program that another test starts at this moment can keep the port open for an instant.
  await expect
    .poll(() => openClient(url).check(CHECK))
    .toMatchObject({
      reason: 'fallback_open',
      failure: { code: 'unreachable', detail: expect.stringContaining('ECONNREFUSED') },
    })
})

describe('a deadline', () => {
  test('ends the wait for a node that does not respond', async () => {
    usePatientTimers()
    const server = await startScripted(() => 'silence')
    const startMs = performance.now()
    const answer = await openClient(server.url, { deadlineMs: DEADLINE_MS }).check(CHECK)
    expect(answer).toMatchObject({ reason: 'fallback_open', failure: { code: 'deadline' } })
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(DEADLINE_MS - 1)
    expect(performance.now() - startMs).toBeLessThan(2_000)
  })

  test('accepts a response that arrived in time while this program was busy', async () => {
    const responses = new Int32Array(new SharedArrayBuffer(4))
    const url = await otherThread(DECISION, responses)
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const asking = openClient(url, { deadlineMs: 200 })
    await asking.check(CHECK)
    // Real timers run in this phase of the event loop, before sockets are read.
    await delay(0)
    const answer = asking.check(CHECK)
    // The deadline passes after the second response is sent, and before this thread reads it.
    for (const sent of [0, 1]) Atomics.wait(responses, 0, sent, PATIENCE_MS)
    vi.advanceTimersByTime(300)
    expect(await answer).toMatchObject({ reason: 'under_limit' })
  })
})

/** A server that responds while this thread is busy, and counts its `responses`. */
async function otherThread(answer: object, responses: Int32Array): Promise<string> {
  const program = `
    const { parentPort, workerData: { body, responses } } = require('node:worker_threads')
    const count = () => { Atomics.add(responses, 0, 1); Atomics.notify(responses, 0) }
    require('node:http')
      .createServer((request, response) => request.resume().on('end', () => response.end(body, count)))
      .listen(0, '127.0.0.1', function () { parentPort.postMessage(this.address().port) })`
  const workerData = { body: JSON.stringify(answer), responses }
  const worker = new Worker(program, { eval: true, workerData })
  onTestFinished(() => void worker.terminate())
  const [port] = await once(worker, 'message')
  return `http://127.0.0.1:${port}`
}

describe('a limiter that keeps failing', () => {
  test('delays only the first checks by their deadline', async () => {
    usePatientTimers()
    const server = await startScripted(() => 'silence')
    const asking = openClient(server.url, { deadlineMs: DEADLINE_MS })
    for (let failed = 0; failed < CIRCUIT_FAILURES; failed++) {
      expect(await asking.check(CHECK)).toMatchObject({ failure: { code: 'deadline' } })
    }
    for (let checks = 0; checks < 100; checks++) {
      expect(await asking.check(CHECK)).toMatchObject({ failure: { code: 'circuit_open' } })
    }
    expect(server.asked.length).toBe(CIRCUIT_FAILURES)
  })

  test('is probed with checks of cost 0, and used again when it responds', async () => {
    const server = await startScripted(() => 'reset')
    const asking = openClient(server.url)
    for (let failed = 0; failed < CIRCUIT_FAILURES; failed++) await asking.check(CHECK)
    server.script = () => ({ status: 200, body: DECISION })
    await expect.poll(async () => (await asking.check(CHECK)).reason).toBe('under_limit')
    expect(server.asked[CIRCUIT_FAILURES]).toEqual({ ...CHECK, cost: 0 })
  })
})

describe('a node that responds with Retry-After', () => {
  test('gets no request before that time', async () => {
    usePatientTimers()
    const server = await startScripted((_body, asked) =>
      asked === 1
        ? { status: 503, headers: { 'retry-after': '1' }, body: { code: 'overloaded' } }
        : { status: 200, body: DECISION },
    )
    const asking = openClient(server.url, { onFailure: 'closed' })
    const startMs = performance.now()
    expect(await asking.check(CHECK)).toMatchObject({ failure: { code: 'unavailable' } })
    const paused = await asking.check(CHECK)
    expect(paused).toMatchObject({ allowed: false, failure: { code: 'circuit_open' } })
    expect(paused.retryAfterMs).toBeGreaterThan(0)
    expect(paused.retryAfterMs).toBeLessThanOrEqual(1_000)
    expect(server.asked.length).toBe(1)
    await expect.poll(async () => (await asking.check(CHECK)).allowed).toBe(true)
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(999)
    expect(server.asked.length).toBe(2)
  })
})

describe('a signal', () => {
  test('ends the wait, and is not a failure of the limiter', async () => {
    usePatientTimers()
    const controller = new AbortController()
    const server = await startScripted(() => {
      controller.abort(new Error('the user left'))
      return 'silence'
    })
    const asking = openClient(server.url, { deadlineMs: DEADLINE_MS })
    const answer = asking.check(CHECK, { signal: controller.signal })
    await expect(answer).rejects.toThrow('the user left')
  })

  test('that is already aborted sends no request', async () => {
    const server = await startScripted(() => 'silence')
    const signal = AbortSignal.abort(new Error('too late'))
    await expect(openClient(server.url).check(CHECK, { signal })).rejects.toThrow('too late')
    expect(server.asked).toEqual([])
  })
})

describe('close', () => {
  test('waits for calls in progress, rejects new ones, and can be called twice', async () => {
    const { url, node: limiter } = await startServers()
    limiter.remote.add('far')
    const asking = openClient(url)
    const far = asking.check({ rule: 'per-user', key: 'far' })
    await expect.poll(() => limiter.waiting).toBe(1)
    const closed = Promise.all([asking.close(), asking.close()])
    await expect(asking.check(CHECK)).rejects.toThrow('closed')
    limiter.deliver()
    expect(await far).toMatchObject({ allowed: true, owner: 'n2' })
    await closed
  })
})

describe('an invalid option throws an error that says how to fix it', () => {
  const good = { url: 'http://127.0.0.1:1', onFailure: 'open' } as const
  test.each([
    [{ ...good, url: '127.0.0.1:8080' }, 'write http://host:port, https://host:port or unix:/path'],
    [{ ...good, url: 'http://127.0.0.1:1/v1/check' }, 'without a user, path or query'],
    [{ ...good, url: 'http://me:secret@127.0.0.1:1' }, 'without a user, path or query'],
    [{ ...good, url: 'unix:' }, 'write http://host:port, https://host:port or unix:/path'],
    [{ ...good, deadlineMs: 0 }, 'whole number from 1 to 60000'],
    [{ ...good, deadlineMs: Number.NaN }, 'whole number from 1 to 60000'],
    [{ ...good, onFailure: 'opne' }, 'must be "open" or "closed"'],
    [{ ...good, deadline: 50 }, 'unknown option "deadline" (did you mean "deadlineMs"?)'],
    [{ url: good.url }, 'missing option "onFailure": set "open" or "closed"'],
    [undefined, 'missing option "url": write http://host:port, https://host:port or unix:/path'],
  ])('%j', (options, message) => {
    expect(() => createClient(options as ClientOptions)).toThrow(message)
  })
})
