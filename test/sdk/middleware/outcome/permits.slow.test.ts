import { describe, expect, test, vi } from 'vitest'
import { rateLimit as limitFetch } from '../../../../src/sdk/fetch/index.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'
import { collectWarnings } from '../warnings.ts'
import { startApp } from './controlled-app.ts'

const permits = (count: number, expires = '10m') => ({ algorithm: 'concurrency', count, expires })
const RULES = [
  { name: 'jobs', limits: [permits(3)] },
  { name: 'minute', limits: [permits(3, '1m')] },
  { name: 'long', limits: [permits(3, '2h')] },
  { name: 'window', limits: [{ algorithm: 'sliding-window', rate: '3/h' }] },
  { name: 'daily', limits: [{ rate: '3/d' }] },
  { name: 'login', limits: [{ rate: '3/d' }, permits(5)] },
  { name: 'model', limits: [{ rate: '100/d' }, permits(50)] },
]

const warnings = collectWarnings()
/** Requests that a test has left open end after its client. */
const readWarnings = async () =>
  (await warnings.read()).filter((text) => !text.includes('is closed'))

async function repeat<Result>(times: number, run: () => Promise<Result>): Promise<Result[]> {
  const results: Result[] = []
  while (results.length < times) results.push(await run())
  return results
}

async function connect() {
  return openClient((await startServers({ rules: { rules: RULES } })).url)
}

async function start(options: object) {
  const client = await connect()
  const app = await startApp('Express 5', { client, rule: 'jobs', ...options })
  const send = async (status: number) => {
    const { handler, reply } = app.call()
    void handler.then((one) => one?.respond(status))
    return (await reply).status
  }
  return { ...app, client, send }
}

async function startFetch(options: { rule: string; count?: 'failed' }) {
  const limit = limitFetch({ client: await connect(), key: () => 'ann', ...options })
  return async () => (await limit(new Request('http://a.test'), () => new Response())).status
}

describe('permits', () => {
  test.for([{}, { rule: 'minute' }, { rule: 'long' }, { count: 'successful' }, { maxWaitMs: 9 }])(
    'return when their request ends, with %j',
    async (options) => {
      const app = await start(options)
      expect(await repeat(5, app.status)).toEqual([200, 200, 200, 200, 200])
      await repeat(3, app.begin)
      expect([await app.status(), await readWarnings()]).toEqual([429, []])
    },
  )

  test('return in weir/fetch', async () => {
    expect(await repeat(5, await startFetch({ rule: 'jobs' }))).toEqual([200, 200, 200, 200, 200])
  })

  test('are not suspected in a sliding window, whose requests need no reservation', async () => {
    const app = await start({ rule: 'window' })
    const reserve = vi.spyOn(app.client, 'reserve')
    expect(await repeat(4, app.status)).toEqual([200, 200, 200, 429])
    expect(reserve).not.toHaveBeenCalled()
  })
})

describe('`count` beside permits', () => {
  test('failed logins count, and successful ones do not', async () => {
    const app = await start({ rule: 'login', count: 'failed' })
    expect(await repeat(8, () => app.send(200))).toEqual(Array(8).fill(200))
    expect(await repeat(4, () => app.send(401))).toEqual([401, 401, 401, 429])
  })

  test('a number returns the unused tokens and all permits', async () => {
    const app = await start({ rule: 'model', cost: 40, count: () => 15 })
    expect(await repeat(6, app.status)).toEqual([200, 200, 200, 200, 200, 429])
  })

  test('successful logins do not count with `all`', async () => {
    const all = [{ rule: 'login' }, { rule: 'daily' }]
    const app = await start({ rule: undefined, all, count: 'failed' })
    expect(await repeat(8, app.status)).toEqual(Array(8).fill(200))
  })

  test('successful logins do not count in weir/fetch', async () => {
    const send = await startFetch({ rule: 'login', count: 'failed' })
    expect(await repeat(8, send)).toEqual(Array(8).fill(200))
  })
})
