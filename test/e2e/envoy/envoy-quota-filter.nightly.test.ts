import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import type { TokenBucket } from '../../../src/protocols/envoy/quota-protocol.ts'
import { envoyPackage } from '../../support/envoy/envoy.ts'
import { bucketOf } from '../../support/envoy/quotas/quota-client.ts'
import { QuotaEnvoy } from '../../support/envoy/quotas/quota-envoy.ts'
import { RecordingQuotas } from '../../support/envoy/quotas/recording-quotas.ts'
import { startRateLimitServer } from '../../support/envoy/rate-limit-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'

// Envoy confirms no assignment and has its own clock, so these tests wait for fixed times.
const DELIVERY_MS = 200
const WAITING = { timeout: 15_000 }

const found = envoyPackage.install()
const { folder } = temporaryFolder()
const quotas = new RecordingQuotas()
const otherQuotas = new RecordingQuotas()
const node = await startRateLimitServer(undefined, undefined, quotas)
const other = await startRateLimitServer(undefined, undefined, otherQuotas)
let envoy: QuotaEnvoy

beforeAll(async () => {
  if (found !== true) return
  envoy = await QuotaEnvoy.start(folder, { nodes: [other.url, node.url], preferred: 1 })
})
beforeEach(({ skip }) => {
  if (found !== true) skip(found)
})
afterAll(async () => {
  await envoy?.kill()
  await Promise.all([node.server.close(), other.server.close()])
})

/** A bucket that gains no whole token during a test. */
function slow(burst: number): TokenBucket {
  return { burst, tokensPerFill: 1, fillSeconds: 10_000 }
}

function hasReport({ reports }: RecordingQuotas, user: string): boolean {
  return reports.some(({ usages }) => usages.some(({ bucket }) => bucket[0]?.value === user))
}

/** Sends the first request of a user, and waits for its report. */
async function newUser(user: string, through = envoy) {
  await through.admitted(user)
  await expect.poll(() => hasReport(quotas, user), WAITING).toBe(true)
  const stream = quotas.streams.at(-1)
  return {
    admitted: (requests: number) => through.admitted(user, requests),
    stream,
    assign: (limit: TokenBucket | 'deny', forSeconds = 60) => {
      stream?.send([{ type: 'assign', bucket: bucketOf(user), forSeconds, limit }])
      return delay(DELIVERY_MS)
    },
  }
}

test('the recipe sends the access token', async () => {
  const token = 'a'.repeat(32)
  const rules = `version: 1
rules:
  - name: per-user
    match: { domain: shop, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 2/m }]`
  const access = ['--data-token-file', folderOfTest().write('data.token', token)]
  const cluster = await clusterOfTest(1, rules, ['--rls', '127.0.0.1:0', ...access])
  const own = await QuotaEnvoy.start(folder, { nodes: [cluster.named('n1').rls ?? ''], token })
  onTestFinished(() => own.kill())
  // Without an assignment, Envoy admits all requests.
  await expect.poll(() => own.admitted('ada'), { timeout: PATIENCE_MS }).toBe(0)
})

describe('the recipe encodes what is not UTF-8, and', () => {
  // `fetch` sends each character as one byte.
  test.each([
    ['j\xf6rg%', '~bytes:j%F6rg%25'],
    ['\xff', '~bytes:%FF'],
    ['\xed\xa0\x80', '~bytes:%ED%A0%80'],
    ['\xe2\xc3\xb6\x82\xac', '~bytes:%E2%C3%B6%82%AC'],
    ['~bytes:%FF', '~bytes:~bytes:%25FF'],
    [Buffer.from('jörg 100% € 🚦').toString('latin1'), 'jörg 100% € 🚦'],
  ])('limits the user %j in the bucket %j', async (sent, user) => {
    await envoy.admitted(sent)
    await expect.poll(() => hasReport(quotas, user), WAITING).toBe(true)
    const bucket = bucketOf(user)
    quotas.streams.at(-1)?.send([{ type: 'assign', bucket, forSeconds: 60, limit: slow(5) }])
    await delay(DELIVERY_MS)
    expect(await envoy.admitted(sent, 60)).toBe(5)
  })
})

describe("Envoy's quota filter", () => {
  test('admits everything before the first assignment, which starts full', async () => {
    const user = await newUser('first')
    expect(await user.admitted(20)).toBe(20)
    await user.assign(slow(5))
    expect(await user.admitted(8)).toBe(5)
  })

  test('keeps the ratio of remaining tokens when a bucket changes', async () => {
    const user = await newUser('ratio')
    await user.assign(slow(10))
    expect(await user.admitted(6)).toBe(6)
    await user.assign(slow(20))
    expect(await user.admitted(12)).toBe(8)
  })

  test('fills a bucket that follows a denial, also in one message', async () => {
    const user = await newUser('refilled')
    await user.assign(slow(10))
    expect(await user.admitted(12)).toBe(10)
    const action = { type: 'assign', bucket: bucketOf('refilled'), forSeconds: 60 } as const
    user.stream?.send([
      { ...action, limit: 'deny' },
      { ...action, limit: slow(7) },
    ])
    await delay(DELIVERY_MS)
    expect(await user.admitted(12)).toBe(7)
  })

  test('forgets an abandoned bucket, and reports its next request at once', async () => {
    const user = await newUser('abandoned')
    await user.assign(slow(10))
    expect(await user.admitted(12)).toBe(10)
    user.stream?.send([{ type: 'abandon', bucket: bucketOf('abandoned') }])
    await delay(DELIVERY_MS)
    const known = quotas.reports.length
    expect(await user.admitted(1)).toBe(1)
    await delay(DELIVERY_MS)
    const usages = quotas.reports.slice(known).flatMap((report) => report.usages)
    expect(usages).toContainEqual({
      bucket: bucketOf('abandoned'),
      elapsedMs: 0,
      allowed: 1,
      denied: 0,
    })
    await user.assign(slow(10))
    expect(await user.admitted(12)).toBe(10)
  })

  test('loses the fraction of a token at each change', async () => {
    const user = await newUser('fraction')
    await user.assign(slow(10))
    await user.admitted(10)
    for (let change = 0; change < 15; change++)
      await user.assign({ burst: 10, tokensPerFill: 10_000 + change, fillSeconds: 10_000 })
    expect(await user.admitted(3)).toBe(0)
  })

  test.each([10_000, 30_000_000])('refills continuously in %i s', async (fillSeconds) => {
    const user = await newUser(`refill-${fillSeconds}`)
    await user.assign({ burst: 10, tokensPerFill: 4 * fillSeconds, fillSeconds })
    const startMs = performance.now()
    let admitted = await user.admitted(12)
    await delay(1_100)
    admitted += await user.admitted(12)
    expect(admitted).toBeGreaterThanOrEqual(14)
    expect(admitted).toBeLessThanOrEqual(10 + (4 * (performance.now() - startMs)) / 1_000)
  })

  test('extends an assignment that is sent again, and keeps its tokens', async () => {
    const user = await newUser('again')
    const admitted: number[] = []
    for (let second = 0; second < 6; second++) {
      await user.assign(slow(5), 3)
      admitted.push(await user.admitted(2))
      await delay(1_000 - DELIVERY_MS)
    }
    expect(admitted).toEqual([2, 2, 1, 0, 0, 0])
  })

  test("limits with the recipe's bucket after the expiry, and keeps the ratio", async () => {
    const user = await newUser('fallback')
    await user.assign(slow(100), 1)
    expect(await user.admitted(50)).toBe(50)
    await delay(1_000)
    // Half of 10 tokens, and 1 each second.
    expect(await user.admitted(10)).toBeOneOf([5, 6])
    await user.assign(slow(100))
    expect(await user.admitted(30)).toBeLessThanOrEqual(15)
  })

  test('starts full after an expiry if the fallback is no bucket', async ({ onTestFinished }) => {
    const strict = await QuotaEnvoy.start(folder, { nodes: [node.url], afterExpiry: 'deny' })
    onTestFinished(() => strict.kill())
    const user = await newUser('expiry', strict)
    await user.assign(slow(10), 1)
    expect(await user.admitted(12)).toBe(10)
    await delay(1_000)
    await user.assign(slow(10))
    expect(await user.admitted(12)).toBe(10)
  })

  test('forgets its buckets in a restart, and leaves a node that stops', async () => {
    await envoy.restart()
    const user = await newUser('moved')
    expect(await envoy.admitted('first', 8)).toBe(8)
    await user.assign('deny')
    expect(otherQuotas.streams).toEqual([])
    await node.server.close()
    await expect.poll(() => hasReport(otherQuotas, 'moved'), WAITING).toBe(true)
    expect(await user.admitted(1)).toBe(0)
  })
})
