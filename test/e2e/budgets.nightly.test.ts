import { setTimeout as after } from 'node:timers/promises'
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest'
import { envoyPackage } from '../support/envoy/envoy.ts'
import { GatewayCluster } from '../support/envoy/gateway-cluster.ts'
import { within } from '../support/real-node.ts'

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
afterAll(() => envoyPackage.remove())

let cluster: GatewayCluster
beforeEach(() => {
  cluster = new GatewayCluster()
})
afterEach(() => cluster.stop())

async function request(user: string, cost: number): Promise<number> {
  const headers = { 'x-user': user, 'x-cost': `${cost}` }
  const { status } = await fetch(`${cluster.envoy.url}/budget`, { headers })
  await after(REPORT_MS)
  return status
}

test('a budget ends when it is exceeded, also for the next owner', async ({ skip }) => {
  if (found !== true) return skip(found)
  await cluster.start(RULES, 'loopback', '1s')
  const statuses: number[] = []
  for (const cost of [40, 50, 10, 0, 30, 5, 200, 1]) statuses.push(await request('zoe', cost))
  expect(statuses).toEqual([200, 200, 200, 200, 200, 429, 429, 429])

  for (const cost of [70, 60]) await Promise.all(USERS.map((user) => request(user, cost)))
  expect(await Promise.all(USERS.map((user) => request(user, 1)))).toEqual(USERS.map(() => 429))
  await cluster.end('n1', 'SIGKILL')
  // A new owner knows that the budget is used up, and not by how much it is exceeded. Reports to the
  // dead node are lost.
  await within(10_000, async () => {
    const statuses = await Promise.all(USERS.map((user) => request(user, 1)))
    return statuses.every((status) => status === 429)
  })
})
