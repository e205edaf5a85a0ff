import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createClient, rateLimit } from '../../../src/sdk/fetch/index.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { apps, statuses, trust } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const nodes = nodesToClose()
const warnings = collectWarnings()
afterEach(async () => {
  trust.proxy = false
})

const FORWARDED = { 'x-forwarded-for': '203.0.113.7' }

async function startNode() {
  const { url, data } = await startServers()
  const reported = async () =>
    /^rate_limiter_untrusted_proxy_requests_total (.*)$/m.exec(
      (await data.inject('/metrics')).body,
    )?.[1]
  return { url, reported }
}

describe.each(apps)('%s', (framework, start) => {
  function appWith(options: { readonly allowList?: readonly string[] }): Promise<string> {
    return start({ node: buildServers().library, rule: 'per-user', ...options })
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

  test('a node counts a request from an untrusted proxy, once for all limits', async () => {
    const { url, reported } = await startNode()
    const client = openClient(url)
    await statuses(
      await start({ client, rule: 'per-user' }, { client, rule: 'login' }),
      1,
      FORWARDED,
    )
    await expect.poll(reported).toBe('1')
    expect(await warnings.read()).toContainEqual(expect.stringContaining('"trustProxy" in Fastify'))
  })

  test('a node in the process counts such a request, too', async () => {
    const node = await nodes.create({
      rules: [{ name: 'api', limits: [{ rate: '5/h' }] }],
    })
    await statuses(await start({ node: node.client, rule: 'api' }), 1, FORWARDED)
    const metrics = await fetch(`${await node.listen('127.0.0.1:0')}/metrics`)
    expect(await metrics.text()).toMatch(/^rate_limiter_untrusted_proxy_requests_total 1$/m)
    expect(await warnings.read()).toHaveLength(1)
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

describe('weir/fetch', () => {
  async function start(options: object = {}) {
    const warn = vi.spyOn(console, 'warn').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    const { url, reported } = await startNode()
    const client = createClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS })
    const limit = rateLimit({ client, rule: 'per-user', ...options })
    const send = (address: string, headers: Record<string, string> = FORWARDED) =>
      limit(new Request('http://api.test', { headers }), () => new Response(), { address })
    return { client, send, reported, logged: () => warn.mock.calls.flat() }
  }

  test('names the choice for an untrusted proxy in the log, and a node counts it', async () => {
    const { send, reported, logged } = await start()
    await send('10.0.0.1')
    expect(logged()).toEqual([expect.stringMatching(/share one limit.*\{ address \}/)])
    await expect.poll(reported).toBe('1')
  })

  test('reports only private addresses that no header names', async () => {
    const { client, send } = await start()
    const note = vi.spyOn(client, 'noteUntrustedProxy')
    for (const address of ['198.51.100.1', '172.32.0.1', '100.128.0.1', '2001:db8::1'])
      await send(address)
    await send('10.0.0.1', {})
    await send('10.0.0.1', { 'x-forwarded-for': '203.0.113.7, 10.0.0.1' })
    await send('fd00::1', { forwarded: 'for="[fd00::1]:443";proto=https' })
    expect(note).not.toHaveBeenCalled()
    const proxies = [
      '::ffff:127.0.0.1',
      '172.31.0.1',
      '192.168.0.1',
      '100.64.0.1',
      '::1',
      'fd00::1',
      'fe80::1',
    ]
    for (const address of proxies) await send(address)
    expect(note).toHaveBeenCalledTimes(proxies.length)
  })

  test.each([
    ['alice', 0],
    ['login:10.0.0.1', 1],
  ])('the key %s causes %i warnings', async (key, count) => {
    const { send, logged } = await start({ key: () => key })
    await send('10.0.0.1')
    expect(logged()).toHaveLength(count)
  })
})
