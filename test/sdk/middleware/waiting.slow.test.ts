import { expect, test } from 'vitest'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as plugin } from '../../../src/sdk/middleware/fastify.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { createFastify, serveFastify } from './apps.ts'

const RULES = [
  { name: 'bucket', limits: [{ rate: '10/s', burst: 1 }] },
  { name: 'window', limits: [{ rate: '1/200ms', algorithm: 'sliding-window' }] },
  { name: 'trial', limits: [{ rate: '2/m', burst: 1 }], mode: 'shadow' },
  { name: 'hourly', limits: [{ rate: '1/h' }] },
  { name: 'shop', limits: [{ rate: '30/h' }], adapt: { down_to: '50%', when: { errors: '5%' } } },
]

const nodes = nodesToClose()

function startNode(): Promise<TestNode> {
  return nodes.create({ rules: { version: 1, rules: RULES } })
}

async function startClient(node: TestNode) {
  return openClient(await node.listen('127.0.0.1:0'), { onFailure: 'closed' })
}

/** Returns a function that sends a request. The app answers with `status`. */
async function serve(framework: string, options: object, status = 200) {
  const limit = { key: () => 'ann', ...options } as never
  if (framework === 'fastify') {
    const app = createFastify()
    await app.register(plugin, limit)
    app.get('/', (_request, reply) => reply.code(status).send())
    const url = await serveFastify(app)
    return async () => (await fetch(url)).status
  }
  const middleware = rateLimit(limit)
  const url = await serveHttp((request, response) => {
    middleware(request, response, () => response.writeHead(status).end())
  })
  return async () => (await fetch(url)).status
}

function times<Result>(count: number, run: () => Promise<Result>): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, run))
}

test.for([
  ['bucket', 200],
  ['window', 400],
] as const)('client.slot resolves when the work may start: %s', async ([rule, lastMs]) => {
  const client = await startClient(await startNode())
  const startMs = performance.now()
  const answers = await times(3, () => client.slot({ rule, key: 'ann', maxWaitMs: 20_000 }))
  expect(answers.filter((one) => !one.allowed || ('delayMs' in one && one.delayMs))).toEqual([])
  expect(performance.now() - startMs).toBeGreaterThan(lastMs - 5)
})

test('a rule in shadow mode delays nothing, and reports only what could not wait', async () => {
  const client = await startClient(await startNode())
  const check = { rule: 'trial', key: 'ann', maxWaitMs: 40_000 }
  const answers = [await client.slot(check), await client.slot(check), await client.slot(check)]
  expect(answers.map(({ reason }) => reason)).toEqual(['under_limit', 'under_limit', 'shadow'])
})

test('client.slot is denied at once if its turn is too late, and can be aborted', async () => {
  const client = await startClient(await startNode())
  const hourly = { rule: 'hourly', key: 'ann', maxWaitMs: 60_000 }
  expect((await client.slot(hourly)).allowed).toBe(true)
  expect((await client.slot(hourly)).allowed).toBe(false)
  const check = { rule: 'bucket', key: 'ann', maxWaitMs: 60_000 }
  await client.checkAll(Array.from({ length: 500 }, () => check))
  const signal = AbortSignal.timeout(200)
  await expect(client.slot(check, { signal })).rejects.toMatchObject({ name: 'TimeoutError' })
})

test.for(['fastify', 'express'])('%s delays requests, up to maxWaiting', async (framework) => {
  const node = await startNode()
  const request = await serve(framework, {
    node: node.client,
    rule: 'bucket',
    maxWaitMs: 20_000,
    maxWaiting: 2,
  })
  const ahead = { rule: 'bucket', key: 'ann', maxWaitMs: 20_000 }
  const startMs = performance.now()
  for (let check = 0; check < 15; check++) await node.check(ahead)
  expect((await times(4, request)).sort()).toEqual([200, 200, 429, 429])
  expect(performance.now() - startMs).toBeGreaterThan(1_590)
})

test.for([
  ['fastify', 'client'],
  ['express', 'node'],
] as const)('%s reports errors to a %s, without denied requests', async ([framework, source]) => {
  const node = await startNode()
  const limiter = source === 'node' ? { node: node.client } : { client: await startClient(node) }
  const request = await serve(framework, { ...limiter, rule: 'shop' }, 500)
  await times(60, request)
  const metrics = async () => (await node.admin.inject('/metrics')).body
  await within(PATIENCE_MS, async () =>
    /adaptive_ratio\{rule="shop",mode="applied"\} 0\./.test(await metrics()),
  )
  const answer = await node.check({ rule: 'shop', key: 'bob' })
  expect(answer).toMatchObject({ adapt: { text: expect.stringContaining('errors are 100 %') } })
})
