import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { listenLocally } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

// `npm run bench:scenarios -- --only adaptive` measures how well the limit fits a service in trouble.

const RULES = `version: 1
rules:
  - name: shop
    limits: [{ rate: 1000/s }]
    adapt: { down_to: 80%, when: { errors: 5% } }
`

test('errors behind the middleware lower the limit on all nodes, until they end', async () => {
  const cluster = await clusterOfTest(3, RULES)
  const client = createClient({
    url: cluster.named('n1').url,
    onFailure: 'closed',
    deadlineMs: PATIENCE_MS,
  })
  onTestFinished(() => client.close())
  const limit = rateLimit({ client, rule: 'shop', key: () => 'all' })
  let status = 500
  const server = createServer((request, response) => {
    limit(request, response, () => response.writeHead(status).end())
  })
  const shop = `http://127.0.0.1:${await listenLocally(server)}`
  let probes = 0
  /** Sends traffic, and returns the tokens that each node has for a new key. */
  const bursts = async () => {
    for (let sent = 0; sent < 10; sent++) await (await fetch(shop)).arrayBuffer()
    const answers = cluster.nodes.map(({ url }) => {
      const check = { rule: 'shop', key: `new-${probes++}`, cost: 0 }
      return fetchJson<{ remaining: number }>(`${url}/v1/check`, check)
    })
    return (await Promise.all(answers)).map(({ remaining }) => remaining)
  }
  await expect.poll(bursts, { interval: 200 }).toEqual([800, 800, 800])
  status = 200
  await expect.poll(bursts, { interval: 200 }).toEqual([1_000, 1_000, 1_000])
})
