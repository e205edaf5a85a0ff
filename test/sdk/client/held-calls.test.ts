import { expect, test, vi } from 'vitest'
import { countHeldRequests } from '../../support/http/held-requests.ts'
import { openClient, startScripted } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'

const nodes = nodesToClose()
const RULES = [
  { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '10m' }] },
  { name: 'tokens', limits: [{ rate: '100/d' }] },
]
const JOB = { rule: 'jobs', key: 'ann' }
const WAITING_JOB = { ...JOB, maxWaitMs: 60_000 }
const TURN = { allowed: true, reason: 'under_limit', retryAfterMs: 0 }
const PERMIT = { ...TURN, permit: true }

async function startNode() {
  const node = await nodes.create({ rules: RULES })
  const held = countHeldRequests(node)
  return { node, held, url: await node.listen('127.0.0.1:0') }
}

test('reservations of several rules wait in order, and are settled by rule', async () => {
  const { url, held } = await startNode()
  const client = openClient(url)
  const first = await client.reserve(JOB)
  const order: number[] = []
  const work = async (index: number) => {
    const all = [JOB, { rule: 'tokens', key: 'ann', cost: 30 }]
    const { reservation } = await client.reserve({ all, maxWaitMs: 60_000 })
    order.push(index)
    return client.settle({ reservation, costs: { tokens: 10 } })
  }
  const jobs = []
  for (const index of [1, 2, 3]) {
    jobs.push(work(index))
    await expect.poll(held).toBe(index)
  }
  await client.settle({ reservation: first.reservation, cost: 0 })
  await Promise.all(jobs)
  expect(order).toEqual([1, 2, 3])
  expect(await client.check({ all: [JOB, { rule: 'tokens', key: 'ann', cost: 0 }] })).toMatchObject(
    {
      allowed: true,
      steps: [{ remaining: 0 }, { remaining: 70 }],
    },
  )
})

test('more waiting calls than the pool has connections block no other call, and can be aborted', async () => {
  const { url, held } = await startNode()
  const client = openClient(url)
  const { reservation } = await client.reserve(JOB)
  const callers = Array.from({ length: 70 }, () => new AbortController())
  const calls = callers.map(({ signal }) => client.slot(WAITING_JOB, { signal }).catch(String))
  await expect.poll(held).toBe(70)
  expect(await client.check({ rule: 'tokens', key: 'ann' })).toMatchObject({ remaining: 99 })
  for (const caller of callers) caller.abort('gone')
  expect(new Set(await Promise.all(calls))).toEqual(new Set(['gone']))
  await expect.poll(held).toBe(0)
  await client.settle({ reservation, cost: 0 })
  expect(await client.check(JOB)).toMatchObject({ reason: 'under_limit' })
})

test.for([
  ['one rule', JOB, {}],
  ['several rules', { all: [{ rule: 'tokens', key: 'ann' }, JOB] }, { steps: [TURN, PERMIT] }],
] as const)('a slot of %s returns its permit if it is aborted in its delay', async (row) => {
  const [, check, fields] = row
  const caller = new AbortController()
  const { url, asked } = await startScripted(() => ({
    status: 200,
    body: { ...PERMIT, ...fields, delayMs: 50_000 },
  }))
  const { signal } = caller
  const listeners = vi.spyOn(signal, 'addEventListener')
  const call = openClient(url).slot({ ...check, maxWaitMs: 60_000 }, { signal })
  // The first listener is that of the held request, the second that of the delay.
  await expect.poll(() => listeners.mock.calls.length).toBe(2)
  caller.abort('gone')
  await expect(call).rejects.toBe('gone')
  await expect.poll(() => asked.slice(1)).toEqual([{ ...JOB, ageMs: expect.any(Number) }])
})

test('a silent node gets the whole wait, and no second node is asked meanwhile', async () => {
  const [silent, other] = [await startScripted(() => 'silence'), await startScripted(() => 'reset')]
  const client = openClient([silent.url, other.url], { deadlineMs: 500 })
  const { failure } = await client.slot({ ...JOB, maxWaitMs: 50 })
  expect(failure).toEqual({ code: 'deadline', detail: 'No response within 550 ms.' })
  expect(other.asked).toEqual([])
})

test('a reservation whose connection breaks waits at the next node for the rest of its time', async () => {
  const first = await startScripted(() => 'reset')
  const body = { allowed: true, reason: 'under_limit', retryAfterMs: 0 }
  const next = await startScripted(() => ({ status: 200, body }))
  expect(await openClient([first.url, next.url]).reserve(WAITING_JOB)).toMatchObject(body)
  const isRest = (ms: number) => ms > 0 && ms <= WAITING_JOB.maxWaitMs
  expect(next.asked).toEqual([{ ...JOB, maxWaitMs: expect.toSatisfy(isRest) }])
})

test.for(['slot', 'reserve'] as const)(
  '%s outlasts the pause of an overloaded node',
  async (call) => {
    const headers = { 'retry-after': '1', 'weir-priority': 'normal' }
    const replies = [
      { status: 503, headers, body: { status: 503, code: 'overloaded', detail: 'Busy.' } },
    ]
    const allowed = { allowed: true, reason: 'under_limit', retryAfterMs: 0 }
    const node = await startScripted(() => replies.shift() ?? { status: 200, body: allowed })
    const [client, check] = [openClient(node.url), { rule: 'api', key: 'a', maxWaitMs: 60_000 }]
    const answer = await (call === 'slot' ? client.slot(check) : client.reserve(check))
    expect([answer.reason, node.asked.length]).toEqual(['under_limit', 2])
  },
)

test('a call whose node shuts down goes on to the next node', async () => {
  const [closing, next] = [await startNode(), await startNode()]
  await closing.node.reserve(JOB)
  const answer = openClient([closing.url, next.url]).reserve(WAITING_JOB)
  await expect.poll(closing.held).toBe(1)
  void closing.node.close()
  expect(await answer).toMatchObject({ reason: 'under_limit' })
})

test.for([-1, 1.5, 60_001, Number.POSITIVE_INFINITY])(
  'a maxWaitMs of %d is an error of the caller',
  async (maxWaitMs) => {
    const client = openClient((await startNode()).url)
    await expect(client.reserve({ ...JOB, maxWaitMs })).rejects.toThrow('/maxWaitMs')
  },
)

test('the fallback of several rules names the first one', async () => {
  const client = openClient((await startScripted(() => 'reset')).url, { onFailure: 'closed' })
  const all = [JOB, { rule: 'tokens', key: 'ann' }]
  expect(await client.slot({ all, maxWaitMs: 60_000 })).toMatchObject({
    allowed: false,
    rule: 'jobs',
    failure: { code: 'unreachable' },
  })
})
