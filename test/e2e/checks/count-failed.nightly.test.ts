import express from 'express'
import { expect, test } from 'vitest'
import type { ReserveCheck } from '../../../src/sdk/client/client.ts'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import type { Source } from '../../../src/sdk/middleware/limiter-adapter.ts'
import { createFastify } from '../../sdk/middleware/apps.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - name: login
    limits: [{ rate: 1/h }]
`
const USERS = 10
const REQUESTS = 5
/** A request waits 500 ms at most for the settlement before it. */
const LATE_SETTLEMENT_MS = 450

const cluster = temporaryCluster(3, RULES, PATIENT_FORWARDS)

const key = ({ headers }: { headers: NodeJS.Dict<unknown> }) => `${headers['x-user']}`
const OPTIONS = { rule: 'login', key, count: 'failed' } as const

async function startFastify(source: Source): Promise<string> {
  const app = createFastify()
  await app.register(limitFastify, { ...source, ...OPTIONS })
  app.get('/', () => 'welcome')
  return app.listen({ host: '127.0.0.1', port: 0 })
}

async function startExpress(source: Source): Promise<string> {
  const app = express().use(limitExpress({ ...source, ...OPTIONS }))
  app.get('/', (_request, response) => {
    response.send('welcome')
  })
  return serveHttp(app)
}

/**
 * A client that notes the keys which another node than the owner has decided, or none. On a busy
 * machine an owner or a settlement may be late, and the tokens come back later.
 */
function watchedClient(url: string | string[], lateKeys: Set<string>): Source {
  const client = openClient(url)
  const keys = new Map<string | undefined, string>()
  const settlingSinceMs = new Map<string, number>()
  const note = (user: string, answer: { failure?: unknown; decidedBy?: string } | undefined) => {
    if (answer?.failure !== undefined || answer?.decidedBy === 'replica') lateKeys.add(user)
  }
  return {
    client: {
      check: (check) => client.check(check),
      async reserve(check: ReserveCheck & { key: string }) {
        const waitedMs = performance.now() - (settlingSinceMs.get(check.key) ?? Infinity)
        if (waitedMs >= LATE_SETTLEMENT_MS) lateKeys.add(check.key)
        const answer = await client.reserve(check)
        keys.set(answer.reservation, check.key)
        note(check.key, answer)
        return answer
      },
      async settle(settlement) {
        const user = keys.get(settlement.reservation) ?? ''
        settlingSinceMs.set(user, performance.now())
        const answer = await client.settle(settlement)
        settlingSinceMs.delete(user)
        note(user, answer)
        return answer
      },
    },
  }
}

test.each([
  ['Fastify and a client of one node', startFastify, 1],
  ['Express and a client of one node', startExpress, 1],
  ['Fastify and a client of all nodes', startFastify, 3],
  ['Express and a client of all nodes', startExpress, 3],
])('%s admit successful requests one after another', async (name, start, nodes) => {
  const lateKeys = new Set<string>()
  const urls = cluster.nodes.slice(0, nodes).map((node) => node.url)
  const url = await start(watchedClient(urls, lateKeys))
  const statuses = new Map<string, number[]>()
  for (let request = 0; request < USERS * REQUESTS; request++) {
    const user = `${name} ${Math.floor(request / REQUESTS)}`
    const { status } = await fetch(url, { headers: { 'x-user': user } })
    statuses.set(user, [...(statuses.get(user) ?? []), status])
  }
  for (const user of lateKeys) statuses.delete(user)
  expect(statuses.size).toBeGreaterThan(0)
  expect([...statuses.values()]).toEqual(Array(statuses.size).fill(Array(REQUESTS).fill(200)))
})

test('a client is not refused from memory after a refund, even if both were requested at once', async () => {
  const client = openClient(cluster.nodes[0]?.url ?? '')
  const deciders: (string | undefined)[] = []
  for (let user = 0; user < 30; user++) {
    const check = { rule: 'login', key: `refunded ${user}` }
    await client.check(check)
    await Promise.all([client.check(check), client.refund(check)])
    const answer = await client.check(check)
    deciders.push(answer.failure === undefined ? answer.decidedBy : answer.failure.code)
  }
  expect(deciders).toContain('owner')
  expect(deciders).not.toContain('cache')
})
