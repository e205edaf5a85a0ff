import type { Page } from 'playwright-core'
import { expect, onTestFinished, type TestContext, test } from 'vitest'
import { browserOfTest } from '../../support/http/browser.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PROXIES } from '../../support/proxies/proxies.ts'
import { ProxyStand } from '../../support/proxies/proxy-stand.ts'

// A real browser, in which every name under `.example` leads to this machine.

const nodes = nodesToClose()
const CHECK = { rule: 'login', key: 'login' }

async function newPage(skip: TestContext['skip']): Promise<Page> {
  const browser = await browserOfTest(skip, ['--host-resolver-rules=MAP *.example 127.0.0.1'])
  return browser.newPage()
}

/** A node whose key `login` has used 1 of 50. The rule also counts all that proxies and gateways ask. */
async function startNode() {
  const limits = [{ rate: '50/d' }]
  const rules = [
    { name: 'login', key: '{rule}', limits, limits_from_request: true },
    { name: 'user', match: { descriptor: { user: '*' } }, key: '{descriptor.user}', limits },
  ]
  const node = await nodes.create({ rules })
  await node.check(CHECK)
  const stateOf = (rule: string) => node.check({ ...CHECK, rule, cost: 0 })
  return { node, url: await node.listen('127.0.0.1:0'), stateOf }
}

test.for(['127.0.0.1', 'foreign.example'])(
  'a page of another site uses up no key at %s',
  async (host, { skip }) => {
    const { node, url, stateOf } = await startNode()
    const named = (address: string) => `http://${host}:${new URL(address).port}`
    const targets = {
      data: named(url),
      rls: named(await node.listenRls('127.0.0.1:0')),
      redis: named(await node.listenRedis('127.0.0.1:0')),
    }
    let arrived = 0
    node.app.server.prependListener('request', () => arrived++)
    const page = await newPage(skip)
    const site = new URL(await node.listen('127.0.0.1:0'))
    await page.goto(`http://localhost:${site.port}/livez`)

    await page.evaluate(`(async ({ data, rls, redis }) => {
      const post = (url, body) => fetch(url, { method: 'POST', mode: 'no-cors', body }).catch(String)
      const ended = (source) => new Promise((resolve) => (source.onerror = source.onload = resolve))
      for (const path of ['/v1/gate?rule=login&key=login', '/v1/forward-auth', '/v1/ext-authz/a']) {
        await post(data + path, '')
        await ended(Object.assign(new Image(), { src: data + path, referrerPolicy: 'no-referrer' }))
        await ended(new WebSocket(data.replace('http', 'ws') + path))
      }
      await post(rls + '/json', '{"domain":"a","descriptors":[{"entries":[{"key":"user","value":"login"}]}]}')
      await post(redis, 'CL.THROTTLE login 49 50 86400\\r\\n')
    })(${JSON.stringify(targets)})`)
    const followed = page.waitForResponse(/gate/)
    await page.evaluate(`location.href = '${targets.data}/v1/gate?rule=login&key=login'`)

    expect((await followed).status()).toBe(403)
    expect(arrived).toBeGreaterThanOrEqual(10)
    expect(await stateOf('login')).toMatchObject({ remaining: 49 })
    expect(await stateOf('user')).toMatchObject({ remaining: 50 })
  },
)

test('a page whose name leads to the node neither refunds nor reads', async ({ skip }) => {
  const { url, stateOf } = await startNode()
  const page = await newPage(skip)
  await page.goto(`${url.replace('127.0.0.1', 'foreign.example')}/livez`)

  const statuses = await page.evaluate(`(() => {
    const headers = { 'content-type': 'application/json', 'x-forwarded-for': '192.0.2.1', 'accept-language': '*' }
    const body = '${JSON.stringify(CHECK)}'
    return Promise.all([
      fetch('/v1/refund', { method: 'POST', headers, body }),
      fetch('/v1/usage', { method: 'POST', headers, body }),
      fetch('/v1/gate?rule=login&key=login&cost=0', { headers }),
      fetch('/v1/gate?rule=login&key=login', { headers: { 'accept-language': '' } }),
      fetch('/v1/forward-auth', { headers }),
    ].map(async (response) => (await response).status))
  })()`)

  expect(statuses).toEqual([403, 403, 403, 403, 403])
  expect(await stateOf('login')).toMatchObject({ remaining: 49 })
})

test.for(PROXIES)('$name passes on the requests of a browser', async (proxy, { skip }) => {
  const found = proxy.find()
  if (found !== true) return skip(found)
  const stand = new ProxyStand(proxy)
  onTestFinished(() => stand.stop())
  const rule = '{ name: shop, match: { path: /shop }, key: "{ip}", limits: [{ rate: 2/d }] }'
  await stand.start(`version: 1\nrules: [${rule}]\n`)
  await stand.startNode()
  const page = await newPage(skip)

  expect((await page.goto(`${stand.url}/shop`))?.status()).toBe(200)
  const post = () =>
    page.evaluate(`fetch('/shop', { method: 'POST' }).then(({ status }) => status)`)
  expect([await post(), await post()]).toEqual([200, 429])
})
