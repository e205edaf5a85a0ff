import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import express from 'express'
import { describe, expect, test, vi } from 'vitest'
import { rateLimit as limitExpress } from '../../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../../src/sdk/middleware/fastify.ts'
import { openClient, serveHttp, startServers } from '../../../support/http/test-servers.ts'
import { createFastify, serveFastify } from '../apps.ts'

const RULES = { rules: [{ name: 'tokens', limits: [{ rate: '100000/month' }] }] }

async function stream(response: ServerResponse): Promise<void> {
  response.write('Once upon')
  await once(response, 'close')
  response.end()
}

async function serve(framework: string, options: object): Promise<string> {
  if (framework === 'Express') {
    return serveHttp(
      express().use(limitExpress(options as never), (_, response) => stream(response)),
    )
  }
  const app = createFastify()
  await app.register(limitFastify, options as never)
  return serveFastify(app.get('/', (_, reply) => stream(reply.hijack().raw)))
}

describe.for(['Express', 'Fastify'])('if a user stops a stream of %s', (framework) => {
  test.for<[string, () => unknown, number]>([
    ['the estimate stays', () => 0, 4_000],
    ['the estimate of a named rule stays', () => ({ tokens: 0 }), 4_000],
    ['the estimate stays if the usage is not known yet', () => undefined, 4_000],
    ['a higher usage counts', () => 5_000, 5_000],
    ['a promise has the exact usage', async () => 300, 300],
  ])('%s', async ([, given, used]) => {
    const client = openClient((await startServers({ rules: RULES })).url)
    const count = vi.fn<() => unknown>(given)
    const settle = vi.spyOn(client, 'settle')
    const url = await serve(framework, {
      client,
      rule: 'tokens',
      key: () => 'a',
      cost: 4_000,
      count,
    })
    await (await fetch(url)).body?.cancel()
    await expect.poll(() => count.mock.calls.length).toBe(1)
    await Promise.all(settle.mock.results.map(({ value }) => value))
    expect(await client.check({ rule: 'tokens', key: 'a', cost: 0 })).toMatchObject({
      remaining: 100_000 - used,
    })
  })
})
