import { afterEach, describe, expect, test } from 'vitest'
import { buildServers } from '../../support/http/http-servers.ts'
import { apps, statuses, trust } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()
afterEach(async () => {
  trust.proxy = false
})

describe.each(apps)('%s', (framework, start) => {
  function appWith(options: { readonly allowList?: readonly string[] }): Promise<string> {
    return start({ node: buildServers().node, rule: 'per-user', ...options })
  }

  test('does not limit addresses in the allow list', async () => {
    const allowed = await appWith({ allowList: ['192.0.2.0/24', '127.0.0.0/8'] })
    expect(await statuses(allowed, 5)).toEqual([200, 200, 200, 200, 200])
    const others = await appWith({ allowList: ['192.0.2.0/24', '::1'] })
    expect(await statuses(others, 4)).toEqual([200, 200, 200, 429])
  })

  test.each(['x-forwarded-for', 'forwarded', 'x-real-ip', 'x-forwarded-proto', 'via'])(
    'limits clients of an untrusted proxy that sends %s, although the allow list has its address',
    async (name) => {
      const url = await appWith({ allowList: ['127.0.0.0/8'] })
      expect(await statuses(url, 4, { [name]: '203.0.113.7' })).toEqual([200, 200, 200, 429])
    },
  )

  test('warns once if the app does not trust its proxy', async () => {
    const url = await appWith({})
    await statuses(url, 1)
    expect(await warnings.read()).toEqual([])
    await statuses(url, 2, { 'x-forwarded-for': '203.0.113.7' })
    expect(await warnings.read()).toEqual([expect.stringContaining('set "trust proxy" in Express')])
  })

  test('warns once if the app trusts every address, and ignores the allow list', async () => {
    trust.proxy = true
    const url = await appWith({ allowList: ['10.0.0.0/8'] })
    await statuses(url, 1)
    expect(await warnings.read()).toEqual([])
    expect(await statuses(url, 4, { 'x-forwarded-for': '10.0.0.1' })).toEqual([200, 200, 200, 429])
    expect(await warnings.read()).toEqual([expect.stringContaining('trusts every address')])
  })

  test('accepts a number of trusted proxies', async ({ skip }) => {
    if (framework === 'Fastify') skip('Fastify trusts addresses, not a number of proxies')
    trust.proxy = 1
    const url = await appWith({})
    await statuses(url, 1, { 'x-forwarded-for': '10.0.0.1, 203.0.113.7' })
    expect(await warnings.read()).toEqual([])
  })

  test('accepts the addresses that a trusted proxy sends', async () => {
    trust.proxy = '127.0.0.1'
    const url = await appWith({ allowList: ['10.0.0.0/8'] })
    expect(await statuses(url, 4, { 'x-forwarded-for': '10.0.0.1' })).toEqual([200, 200, 200, 200])
    const others = { 'x-forwarded-for': '10.0.0.1, 203.0.113.7' }
    expect(await statuses(url, 4, others)).toEqual([200, 200, 200, 429])
    expect(await warnings.read()).toEqual([])
  })
})
