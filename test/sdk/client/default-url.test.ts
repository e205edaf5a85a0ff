import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { createClient as createFetchClient } from '../../../src/sdk/fetch/index.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { serveHttp, startServers } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

const OPTIONS = { onFailure: 'closed', deadlineMs: PATIENCE_MS } as const

afterEach(() => void vi.unstubAllEnvs())

// test/clients/failure-scenarios.ts has what all clients do.

test('the stores ask the node that WEIR_URL names when they are created', async () => {
  const rules = { rules: [{ name: 'limits', limits: 'unlimited', limits_from_request: true }] }
  for (const { url } of [await startServers({ rules }), await startServers({ rules })]) {
    vi.stubEnv('WEIR_URL', url)
    const store = new WeirStore({ deadlineMs: PATIENCE_MS })
    const storage = new WeirThrottlerStorage(OPTIONS)
    const limiter = new RateLimiterWeir({ points: 5, duration: 60, deadlineMs: PATIENCE_MS })
    onTestFinished(() => store.shutdown())
    onTestFinished(() => storage.onApplicationShutdown())
    onTestFinished(() => limiter.close())
    store.init({ windowMs: 60_000 })
    expect(await store.increment('a')).toMatchObject({ totalHits: 1 })
    expect(await storage.increment('a', 60_000, 5, 60_000, 'api')).toMatchObject({ totalHits: 1 })
    expect(await limiter.consume('a')).toMatchObject({ consumedPoints: 1 })
  }
})

test.for([createClient, createFetchClient])(
  'client %# sends WEIR_TOKEN, and no error shows it',
  async (create) => {
    const url = await serveHttp((request, response) => {
      sent.add(request.headers.authorization)
      response.writeHead(401).end(JSON.stringify({ code: 'unauthorized', detail: 'Wrong.' }))
    })
    const sent = new Set<unknown>()
    vi.stubEnv('WEIR_TOKEN', 'secret-1\n')
    for (const token of [undefined, 'secret-2']) {
      const client = create({ ...OPTIONS, url, token, onFailure: 'open' })
      onTestFinished(() => client.close())
      await expect(client.check({ rule: 'api', key: 'a' })).rejects.toThrow(
        /^unauthorized: [^\d]*WEIR_TOKEN[^\d]*$/,
      )
    }
    expect([...sent]).toEqual(['Bearer secret-1', 'Bearer secret-2'])
    vi.stubEnv('WEIR_TOKEN', 'secret-3 name')
    expect(() => create({ ...OPTIONS, url })).toThrow(/^WEIR_TOKEN is not valid[^\d]*$/)
  },
)
