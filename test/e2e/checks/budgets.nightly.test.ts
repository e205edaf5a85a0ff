import { setTimeout as after } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { envoyPackage } from '../../support/envoy/envoy.ts'
import { GatewayCluster } from '../../support/envoy/gateway-cluster.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { endNode, within } from '../../support/processes/real-node.ts'

// A real Envoy asks without hits before each request, and reports its cost afterwards.

const RULES = `version: 1
rules:
  - name: tokens
    match: { domain: budgets, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 100/h, algorithm: fixed-window }]
`
/** Envoy reports a cost after the client has the answer. */
const REPORT_MS = 500
const USERS = ['ann', 'bob', 'eve', 'joe', 'kim', 'lee']

const found = envoyPackage.install()

let cluster: GatewayCluster
beforeEach(() => {
  cluster = new GatewayCluster()
})
afterEach(() => cluster.stop())

/** Resolves when Envoy asks the node no more. */
async function end(name: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
  await endNode(cluster.named(name), signal)
  await within(PATIENCE_MS, async () => !(await cluster.endpoint(name)).isHealthy)
}

async function request(user: string, cost: number): Promise<number> {
  const headers = { 'x-user': user, 'x-cost': `${cost}` }
  const { status } = await fetch(`${cluster.envoy.url}/budget`, { headers })
  await after(REPORT_MS)
  return status
}

test.for([1, 3])(
  'a budget ends when it is exceeded, with %i of three nodes',
  async (count, { skip }) => {
    if (found !== true) return skip(found)
    await cluster.open(RULES, 'loopback', '1s')
    for (const name of cluster.names.slice(count)) await end(name, 'SIGTERM')
    const statuses: number[] = []
    for (const cost of [40, 50, 10, 0, 30, 5, 200, 1]) statuses.push(await request('zoe', cost))
    expect(statuses).toEqual([200, 200, 200, 200, 200, 429, 429, 429])
  },
)

test('the next owner knows that a budget is exceeded', async ({ skip }) => {
  if (found !== true) return skip(found)
  await cluster.open(RULES, 'loopback', '1s')
  const requests = (cost: number) => Promise.all(USERS.map((user) => request(user, cost)))
  for (const cost of [70, 60]) expect(await requests(cost)).toEqual(USERS.map(() => 200))
  for (const name of ['n1', 'n2']) {
    await end(name, 'SIGKILL')
    expect(await requests(0)).toEqual(USERS.map(() => 429))
  }
})
