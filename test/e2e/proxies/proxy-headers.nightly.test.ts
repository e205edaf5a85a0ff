import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { describe, expect, onTestFinished, test } from 'vitest'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { NGINX_TRIAL, PROXIES } from '../../support/proxies/proxies.ts'
import { ProxyStand } from '../../support/proxies/proxy-stand.ts'

const RULES = 'version: 1\nrules: [{ name: per-client, key: "{ip}", limits: [{ rate: 9/s }] }]\n'

const CLAIMED = { 'weir-priority': 'high', 'weir-compare': 'denied' }

describe('a client cannot choose its priority, nor distort a trial', () => {
  test.for([...PROXIES, NGINX_TRIAL])('$name', async (proxy, { skip }) => {
    const found = proxy.find()
    if (found !== true) return skip(found)
    const stand = new ProxyStand(proxy)
    onTestFinished(() => stand.stop())
    await stand.start(RULES)
    const asked: IncomingHttpHeaders[] = []
    const node = createServer(({ headers }, response) => {
      if (headers['x-test'] !== undefined) asked.push(headers)
      response.writeHead(204).end()
    })
    onTestFinished(() => node.close().closeAllConnections())
    await once(node.listen(stand.nodePort, '127.0.0.1'), 'listening')
    await fetch(stand.url, { headers: { ...CLAIMED, 'x-test': 'yes', connection: 'close' } })
    await within(PATIENCE_MS, async () => asked.length > 0)
    expect(asked[0]?.['weir-priority']).toBeUndefined()
    expect(asked[0]?.['weir-compare']).toBe(proxy === NGINX_TRIAL ? 'allowed' : undefined)
  })
})
