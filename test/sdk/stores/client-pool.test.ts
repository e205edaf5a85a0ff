import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ClientOptions } from '../../../src/sdk/client/index.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { startScripted, startServers } from '../../support/http/test-servers.ts'
import { RULES } from './documented-rules.ts'

function openLimiter(options: ClientOptions) {
  const limiter = new RateLimiterWeir({ ...options, keyPrefix: 'api', points: 100, duration: 60 })
  onTestFinished(() => limiter.close())
  return limiter
}

const STORES = Object.entries({
  RateLimiterWeir(options: ClientOptions) {
    const limiter = openLimiter(options)
    return { hit: () => limiter.consume('ann'), close: () => limiter.close() }
  },
  WeirStore(options: ClientOptions) {
    const store = new WeirStore({ ...options, prefix: 'api:' })
    store.init({ windowMs: 60_000 })
    return { hit: () => store.increment('ann'), close: () => store.shutdown() }
  },
  WeirThrottlerStorage(options: ClientOptions) {
    const storage = new WeirThrottlerStorage(options)
    const hit = () => storage.increment('ann', 60_000, 100, 0, 'default')
    return { hit, close: () => storage.onApplicationShutdown() }
  },
})

async function start() {
  const { url } = await startServers({ rules: RULES })
  const sockets: Socket[] = []
  const record = (message: unknown) => sockets.push((message as { socket: Socket }).socket)
  subscribe('net.server.socket', record)
  onTestFinished(() => void unsubscribe('net.server.socket', record))
  return { sockets, options: { url, onFailure: 'closed', deadlineMs: 10_000 } as const }
}

test.each(STORES)('a %s for each request shares connections', async (_, open) => {
  const { sockets, options } = await start()
  const stores = Array.from({ length: 20 }, () => open({ ...options, url: [options.url] }))
  for (const store of stores) await store.hit()
  expect(sockets.length).toBeLessThanOrEqual(3)
  for (const store of stores) await store.close()
  await vi.waitFor(() => expect(sockets.every(({ destroyed }) => destroyed)).toBe(true), 4_000)
})

test.each(STORES)('closing a %s, even twice, closes no other', async (_, open) => {
  const { options } = await start()
  const [first, second] = [open(options), open(options)]
  await Promise.all([first.close(), first.close()])
  await expect(first.hit()).rejects.toThrow()
  await second.hit()
  await second.close()
  const later = open(options)
  await later.hit()
  await later.close()
})

test('stores with different options keep them', async () => {
  const { url } = await startScripted(() => 'reset')
  await openLimiter({ url, onFailure: 'open' }).consume('ann')
  await expect(openLimiter({ url, onFailure: 'closed' }).consume('ann')).rejects.toThrow()
  expect(() => new WeirStore({ url, tokn: 'a' } as never)).toThrow('unknown option')
})

test('calls keep their order with a store for each call', async () => {
  const { options } = await start()
  void openLimiter(options).set('ann', 7, 5)
  expect(await openLimiter(options).consume('ann')).toMatchObject({ consumedPoints: 8 })
})
