import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Client, FallbackAnswer } from '../../../src/sdk/client/index.ts'
import { createGuard } from '../../../src/sdk/fetch/rate-limit.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { clientWithoutNode, openClient, startServers } from '../../support/http/test-servers.ts'
import { apps, statuses } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()
const rule = 'per-user'
const REPORT = 'Requests pass without a limit, because the limiter fails (unreachable): No route.'

function failingClient(): Client {
  const failure = { code: 'unreachable', detail: 'No route.' } as const
  const answer: FallbackAnswer = {
    allowed: true,
    rule,
    reason: 'fallback_open',
    retryAfterMs: 0,
    failure,
  }
  return { check: async () => answer } as unknown as Client
}

describe.each(apps)('%s', (_framework, start) => {
  test('reports once that a client of the app fails, however many limits use it', async () => {
    const client = failingClient()
    const url = await start({ client, rule }, { client, rule })
    expect(await statuses(url, 2)).toEqual([200, 200])
    expect(await warnings.read()).toEqual([REPORT])
  })

  test('leaves the report to a client of Weir, also behind a wrapper', async () => {
    const inner = await clientWithoutNode()
    const check: Client['check'] = async (one) => ({ ...(await inner.check(one)) })
    const url = await start({ client: { check } as Client, rule })
    expect(await statuses(url, 2)).toEqual([200, 200])
    expect(await warnings.read()).not.toContainEqual(expect.stringContaining('Requests pass'))
  })

  test('leaves the methods of the client as they are', async () => {
    const client = openClient((await startServers()).url)
    const { check, refund } = client
    expect(await statuses(await start({ client, rule }), 4)).toEqual([200, 200, 200, 429])
    expect(client.check).toBe(check)
    expect(client.refund).toBe(refund)
  })
})

test('weir/fetch reports that a client of the app fails', async () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  const guard = createGuard({ client: failingClient(), rule, key: () => 'a' })
  await guard(new Request('http://app.test/'), () => new Response())
  expect(warn.mock.calls).toEqual([[`WeirWarning: ${REPORT}`]])
})

test('a store reports that a client of the app fails', async () => {
  const store = new WeirStore({ client: failingClient() as never })
  store.init({ windowMs: 1_000, limit: 1 } as never)
  await store.increment('a')
  expect(await warnings.read()).toEqual([REPORT])
})
