import { expect, onTestFinished, test } from 'vitest'
import { bucketOf } from '../../support/envoy/quotas/quota-client.ts'
import { exchange, limitOf, SOON, startQuotaNode } from '../../support/envoy/quotas/quota-node.ts'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../support/in-process/test-node.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// Envoy sees the same counts as every other client, and its quotas end with their reason.

const nodes = nodesToClose()
const { write, folder } = temporaryFolder()
const ann = { bucket: bucketOf('ann') }

function rulesWith(limit: { readonly rate: string }) {
  const match = { domain: 'shop', descriptor: { user: '*' } }
  return { version: 1, rules: [{ name: 'api', match, key: '{descriptor.user}', limits: [limit] }] }
}

async function start(options: TestNodeSettings) {
  const started = await startQuotaNode(options)
  nodes.push(started.node)
  const client = new RateLimitClient(started.rls)
  onTestFinished(() => client.close())
  const call = async (hitsAddend: number, limit?: object) => {
    const descriptor = { entries: ann.bucket, hitsAddend: { value: hitsAddend }, limit }
    const { statuses } = await client.call({ domain: 'shop', descriptors: [descriptor] })
    return (statuses as Record<string, unknown>[])[0]
  }
  return { ...started, call }
}

test.each(['in the call', 'at run time'])(
  '0 hits are refused after 50 if the limit is set to 40 %s',
  async (source) => {
    const descriptors = [{ key: 'user', rate_limit: { unit: 'day', requests_per_unit: 100 } }]
    const rlsConfig = write('shop.yaml', JSON.stringify({ domain: 'shop', descriptors }))
    const { call, weir } = await start({ rules: [], rlsConfig })
    expect(await call(50)).toMatchObject({ code: 'OK', limitRemaining: 50 })
    const low = { rate: '40/d', algorithm: 'fixed-window' }
    const change = ['--rule', 'shop.user.day', '--key', 'ann', '--limits', JSON.stringify([low])]
    if (source === 'at run time') expect(await weir('limits', 'set', ...change)).toContain('ok')
    const limit = source === 'in the call' ? { requestsPerUnit: 40, unit: 'DAY' } : undefined
    expect(await call(0, limit)).toMatchObject({ code: 'OVER_LIMIT' })
  },
)

test('the call that makes a debt says when it is paid', async () => {
  const { call } = await start({ rules: rulesWith({ rate: '100/h' }) })
  expect(await call(250)).toMatchObject({ durationUntilReset: { seconds: 5_400 } })
})

/** An Envoy that has reported the whole of 100/d, and 7 denied requests. */
async function usedUp(options: Partial<TestNodeSettings> = {}) {
  const started = await start({ rules: rulesWith({ rate: '100/d' }), ...options })
  const envoy = started.connect()
  expect(await exchange(envoy, ann)).toMatchObject({ burst: 100 })
  envoy.report([{ ...ann, allowed: 100, denied: 7, elapsedMs: 5_000 }])
  const explain = async () =>
    (await started.weir('explain', '--rule', 'api', '--key', 'ann')).join()
  await expect.poll(explain, SOON).toContain('in use 100')
  return { ...started, envoy }
}

test('an Envoy gets a full bucket and the whole rate when its key is reset', async () => {
  const { envoy, weir, clock } = await usedUp()
  expect(await weir('reset', '--rule', 'api', '--key', 'ann')).toContain('ok')
  // Envoy fills a bucket only when it starts.
  await expect.poll(() => envoy.actions.map(limitOf), SOON).toContain('abandon')
  const whole = { burst: 99, rate: expect.closeTo(100 / 86_400, 6) }
  expect(await exchange(envoy, { ...ann, allowed: 1 })).toEqual(whole)
  for (let second = 0; second < 6; second++) {
    clock.skip(1_000)
    expect(await exchange(envoy, { ...ann, elapsedMs: 1_000 })).toEqual(whole)
  }
})

test('weir top and weir usage show what Envoys admit and refuse', async () => {
  const { weir, clock } = await usedUp({ usageFolder: folder })
  const top = async (...order: string[]) => (await weir('top', ...order)).join('\n')
  expect(await top('--used')).toMatch(/ann +100\b/)
  expect(await top()).toMatch(/ann +7\b/)
  clock.skip(60_000)
  const usage = async () => (await weir('usage', '--rule', 'api', '--key', 'ann')).join('\n')
  await expect.poll(usage).toMatch(/ 100 +7\b/)
})
