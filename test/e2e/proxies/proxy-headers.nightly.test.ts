import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http'
import { describe, expect, onTestFinished, test } from 'vitest'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { NGINX_TRIAL, PROXIES } from '../../support/proxies/proxies.ts'
import { ProxyStand } from '../../support/proxies/proxy-stand.ts'

const RULES = 'version: 1\nrules: [{ name: per-client, key: "{ip}", limits: [{ rate: 9/s }] }]\n'

const TOKEN = 'of-the-proxy'.repeat(3)
const CLAIMED = {
  'weir-priority': 'high',
  'weir-compare': 'denied',
  'weir-token': 'of-the-visitor',
  'x-forwarded-for': '192.0.2.1',
}

describe.each([
  ['with', TOKEN],
  ['without', undefined],
])('%s an access token, a client chooses no token, address or priority', (_, token) => {
  test.for([...PROXIES, NGINX_TRIAL])('$name', async (proxy, { skip }) => {
    const found = proxy.find()
    if (found !== true) return skip(found)
    const [asked, reached]: [IncomingHttpHeaders[], IncomingHttpHeaders[]] = [[], []]
    const stand = new ProxyStand(proxy, recordingTo(reached))
    onTestFinished(() => stand.stop())
    await stand.start(RULES, 'as written', token)
    const node = createServer(recordingTo(asked))
    onTestFinished(() => node.close().closeAllConnections())
    await once(node.listen(stand.nodePort, '127.0.0.1'), 'listening')
    await within(PATIENCE_MS, async () => {
      await fetch(stand.url, { headers: { ...CLAIMED, 'x-test': 'yes', connection: 'close' } })
      return asked.length > 0 && reached.length > 0
    })
    const [toNode, toApp] = [JSON.stringify(asked[0]), JSON.stringify(reached[0])]
    expect(asked[0]?.['weir-priority']).toBeUndefined()
    expect(asked[0]?.['weir-compare']).toBe(proxy === NGINX_TRIAL ? 'allowed' : undefined)
    if (token !== undefined) expect(asked[0]?.['weir-token']).toBe(token)
    expect(toNode).not.toContain(CLAIMED['weir-token'])
    expect(toNode + toApp).not.toContain(CLAIMED['x-forwarded-for'])
    expect(toApp).not.toContain(TOKEN)
  })
})

function recordingTo(requests: IncomingHttpHeaders[]): RequestListener {
  return ({ headers }, response) => {
    if (headers['x-test'] !== undefined) requests.push(headers)
    // Envoy takes only 200 for an admission.
    response.writeHead(200).end()
  }
}
