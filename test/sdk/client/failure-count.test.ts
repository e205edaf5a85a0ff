import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import type { ScriptedReply } from '../../support/http/scripted-server.ts'
import { startScripted, startServers } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { CHECK, DECISION } from './sample-check.ts'

// test/clients/failure-scenarios.ts has what all clients do.

const NO_RULE = { status: 503, body: { code: 'rule_not_loaded', detail: 'Other nodes have it.' } }

/** The node gives its next checks the `replies`, and then decides. */
async function start(replies: ScriptedReply[]) {
  const reports: number[] = []
  const { url } = await startScripted((body) => {
    const { count } = body as { count?: number }
    if (count === undefined) return replies.shift() ?? { status: 200, body: DECISION }
    reports.push(count)
    return { status: 204 }
  })
  const client = createClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS })
  onTestFinished(() => client.close())
  return { client, reports }
}

test('each check of a batch counts, and calls that onFailure does not decide do not', async () => {
  const { client, reports } = await start(Array(6).fill(NO_RULE))
  await client.checkAll([CHECK, CHECK])
  await client.checkKeys({ rule: CHECK.rule, keys: ['a', 'b', 'c'] })
  await client.slot({ ...CHECK, maxWaitMs: 10 })
  await client.reserve({ ...CHECK, maxWaitMs: 10 })
  await client.refund(CHECK)
  await client.usage({ rule: CHECK.rule, keys: ['a'] })
  await client.check(CHECK)
  expect(client.failureCount).toBe(7)
  await expect
    .poll(async () => {
      await client.check(CHECK)
      return reports.reduce((sum, count) => sum + count, 0)
    })
    .toBe(7)
})

test('a call that waits out an overload does not count', async () => {
  const headers = { 'retry-after': '1', 'weir-priority': 'normal' }
  const { client } = await start([
    { status: 503, headers, body: { code: 'overloaded', detail: '' } },
  ])
  expect(await client.slot({ ...CHECK, maxWaitMs: 60_000 })).toMatchObject(DECISION)
  expect(client.failureCount).toBe(0)
})

test('a report that gets no response does not keep the program running', async () => {
  let isReported = false
  const { url } = await startScripted((body, asked) => {
    if (asked === 1) return NO_RULE
    isReported ||= 'count' in (body as object)
    return 'count' in (body as object) ? 'silence' : { status: 200, body: DECISION }
  })
  const client = createClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS })
  onTestFinished(() => client.close())
  const timers = vi.spyOn(globalThis, 'setTimeout')
  const cleared = vi.spyOn(globalThis, 'clearTimeout')
  onTestFinished(() => void vi.restoreAllMocks())
  await client.check(CHECK)
  await client.check(CHECK)
  while (!isReported) await setImmediate()
  const running = timers.mock.results
    .map(({ value }) => value as NodeJS.Timeout)
    .filter((timer) => !cleared.mock.calls.some(([one]) => one === timer))
  expect(new Set(running.map((timer) => timer.hasRef()))).toEqual(new Set([false]))
})

test('a node adds only valid reports to its metric, which begins at 0', async () => {
  const { data } = await startServers()
  const metric = async () =>
    /^rate_limiter_client_failures_total (.*)$/m.exec((await data.inject('/metrics')).body)?.[1]
  const post = async (url: string, count: unknown) =>
    (await data.inject({ method: 'POST', url, payload: { count } })).statusCode
  for (const count of [-1, 1.5, '2', 1e9 + 1, null, undefined]) {
    expect(await post('/v1/failures', count), `${count}`).toBe(400)
  }
  for (const url of ['/v1/forward-auth', '/v1/ext-authz/v1/failures']) await post(url, 1)
  expect(await metric()).toBe('0')
  for (const count of [2, 3]) expect(await post('/v1/failures', count)).toBe(204)
  expect(await metric()).toBe('5')
})
