import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import express, { type Request, type RequestHandler } from 'express'
import { parseList } from 'structured-headers'
import { Agent, RetryAgent, request } from 'undici'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { type Client, createClient } from '../../../src/sdk/client/index.ts'
import { answerOf, rateLimit } from '../../../src/sdk/middleware/express.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import { seededFractions } from '../../support/seeded-fractions.ts'

// Customers that behave well call an Express application with ten sidecars. They run side by side, each
// with its own key. Each calls as fast as it may, until it has had to wait a few times.

const NODES = 10
const RULES = `version: 1
defaults: { on_partition: fair }
rules:
  - { name: bucket, limits: [{ rate: 60/m, burst: 40 }], overshoot: 25% }
  - { name: costly-bucket, limits: [{ rate: 120/m, burst: 120 }], overshoot: 25% }
  - { name: window, limits: [{ rate: 40/10s, algorithm: fixed-window }], overshoot: 25% }
  - { name: costly-window, limits: [{ rate: 120/10s, algorithm: fixed-window }], overshoot: 25% }
  - { name: per-node, limits: [{ rate: 20/m, burst: 5 }], overshoot: 1/node }
`
/** No cost is above a node's cap, so any node can admit a call at once. */
const QUARTER = [
  { rule: 'bucket', costs: [1], waits: 3 },
  { rule: 'costly-bucket', costs: [3], waits: 3 },
  { rule: 'costly-bucket', costs: [3, 1, 2], waits: 3 },
  { rule: 'window', costs: [1], waits: 2 },
  { rule: 'costly-window', costs: [3, 3, 2], waits: 2 },
]
const PER_NODE = { rule: 'per-node', costs: [1], waits: 1 }
/** A caller starts again with a new key if an owner was late. */
const ATTEMPTS_MAX = 6

interface Plan {
  readonly rule: string
  /** Repeated in turn. */
  readonly costs: readonly number[]
  readonly waits: number
}

type Order = 'in turn' | 'at random'

/** What the application has answered to one key. */
interface Visit {
  readonly nextNode: () => number
  readonly answers: { isRefused: boolean; isAtOnce: boolean; isHealthy: boolean; text: string }[]
}

type Caller = (plan: Plan, url: (call: number) => string, visit: Visit) => Promise<void>

const cluster = new RealCluster()
const clients: Client[] = []
const visits = new Map<string, Visit>()
const agent = new Agent()
let server: Server | undefined

beforeAll(async () => {
  await cluster.startNodes(NODES, RULES, PATIENT_FORWARDS)
  let probes = 0
  for (const node of cluster.nodes) {
    clients.push(createClient({ url: node.url, onFailure: 'closed', deadlineMs: PATIENCE_MS }))
    // Owners decide until the nodes have their caps.
    for (const { rule, costs } of [...QUARTER, PER_NODE])
      await within(PATIENCE_MS, async () => {
        const probe = { rule, key: `probe-${probes++}`, cost: Math.max(...costs) }
        return (await checkAt(node, probe)).decidedBy === 'at_once'
      })
  }
  server = application().listen(0, '127.0.0.1')
  await once(server, 'listening')
})

afterAll(async () => {
  await agent.destroy()
  server?.close()
  await Promise.all(clients.map((client) => client.close()))
  await cluster.stop()
})

/** The load balancer and all pods in one: each request passes the middleware of one sidecar. */
function application() {
  const key = ({ query }: Request) => `${query.key}`
  const cost = ({ query }: Request) => Number(query.cost)
  const app = express()
  for (const rule of new Set([...QUARTER, PER_NODE].map((plan) => plan.rule))) {
    const pods = clients.map((client) => rateLimit({ client, rule, key, cost }))
    const balance: RequestHandler = (request, response, next) => {
      const visit = visits.get(key(request)) as Visit
      response.on('finish', () => {
        const { statusCode } = response
        const { decidedBy, consistency } = (answerOf(request) ?? {}) as Partial<Answer>
        visit.answers.push({
          isRefused: statusCode !== 200,
          isAtOnce: decidedBy === 'at_once',
          isHealthy: consistency === 'bounded' || consistency === 'exact',
          text: `${statusCode} ${decidedBy} ${response.getHeader('ratelimit')}`,
        })
      })
      return (pods[visit.nextNode()] as RequestHandler)(request, response, next)
    }
    app.get(`/${rule}`, balance, (_request, response) => response.send('hello'))
  }
  return app
}

/** Reads `RateLimit`, and waits until its next call fits. */
const reader: Caller = async ({ rule, costs, waits }, url) => {
  for (let call = 0, waited = 0; ; call++) {
    const { headers, body } = await request(url(call), { dispatcher: agent })
    await body.dump()
    if (waited === waits) return
    const parameter = (field: string, name: string) =>
      parseList(`${headers[field]}`)[0]?.[1].get(name) as number
    const lacking = (costs[(call + 1) % costs.length] as number) - parameter('ratelimit', 'r')
    if (lacking <= 0) continue
    // After `t`, a window has all its tokens, and a bucket has one more.
    const tokenS = parameter('ratelimit-policy', 'w') / parameter('ratelimit-policy', 'q')
    const refillS = rule.endsWith('window') ? 0 : (lacking - 1) * tokenS
    await delay(1_000 * (parameter('ratelimit', 't') + refillS))
    waited += 1
  }
}

/** The retries of undici obey `Retry-After`. By default they wait at most 30 s. */
const library: Caller = async ({ waits }, url, { answers }) => {
  const dispatcher = new RetryAgent(agent, { maxTimeout: 60_000 })
  for (let call = 0; answers.filter(({ isRefused }) => isRefused).length < waits; call++)
    await (await request(url(call), { dispatcher })).body.dump()
}

/** Returns the answers of a run in a healthy cluster. */
async function run(caller: Caller, plan: Plan, order: Order): Promise<Visit['answers']> {
  const { port } = (server as Server).address() as AddressInfo
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    let turn = visits.size
    const key = `customer-${turn}`
    const random = seededFractions(turn + 1)
    const nextNode = () => (order === 'in turn' ? turn++ % NODES : Math.floor(random() * NODES))
    const visit: Visit = { nextNode, answers: [] }
    visits.set(key, visit)
    const { rule, costs } = plan
    const url = (call: number) =>
      `http://127.0.0.1:${port}/${rule}?key=${key}&cost=${costs[call % costs.length]}`
    await caller(plan, url, visit)
    if (visit.answers.every(({ isHealthy }) => isHealthy)) return visit.answers
  }
  throw new Error(`an owner was late in each of ${ATTEMPTS_MAX} runs of ${plan.rule}`)
}

/** A reader is wronged by each refusal, and the library by one that follows its wait. */
async function outcomeOf(caller: Caller, plans: readonly Plan[], order: Order) {
  const runs = await Promise.all(plans.map((plan) => run(caller, plan, order)))
  const wrongs = runs.flatMap((answers, number) =>
    answers.flatMap(({ isRefused, text }, at) => {
      const before = answers[at - 1]
      const isWrong = isRefused && (caller === reader || before?.isRefused)
      return isWrong ? [`${plans[number]?.rule}: ${before?.text}, then ${text}`] : []
    }),
  )
  const all = runs.flat()
  const atOnce = all.filter(({ isAtOnce }) => isAtOnce).length
  const what = caller === reader ? 'refusals of readers' : 'waits that were too short'
  const bound = plans[0] === PER_NODE ? '1/node' : '25%'
  console.log(
    `${bound}, ${order}: ${wrongs.length} ${what}; ${plans.length} callers, ${all.length} calls, ${atOnce} at once`,
  )
  // Owners that decide everything would pass, too.
  expect(atOnce).toBeGreaterThanOrEqual(plans.length)
  return wrongs
}

test.concurrent('with 25%, a caller that reads RateLimit is never refused', async () => {
  expect(await outcomeOf(reader, QUARTER, 'in turn')).toEqual([])
})

test.concurrent('with 25%, one wait for Retry-After suffices', async () => {
  expect(await outcomeOf(library, QUARTER, 'in turn')).toEqual([])
})

test.concurrent('with 1/node, the first Retry-After holds', async () => {
  expect(await outcomeOf(library, [PER_NODE, PER_NODE, PER_NODE], 'in turn')).toEqual([])
})

// Nothing promises true headers here, so this only prints how often they are wrong.
test.concurrent('with 25%, callers that reach random nodes are admitted at once, too', async () => {
  await Promise.all([reader, library].map((caller) => outcomeOf(caller, QUARTER, 'at random')))
})
