import type { IncomingMessage } from 'node:http'
import { describe, expect, test } from 'vitest'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as plugin } from '../../../src/sdk/middleware/fastify.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { createFastify, serveFastify, statuses } from './apps.ts'

const nodes = nodesToClose()
const RULES = [
  { name: 'user', limits: [{ rate: '5/d' }] },
  { name: 'team', limits: [{ rate: '100/d' }] },
  { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '10m' }] },
]
const teamOf = ({ headers }: Pick<IncomingMessage, 'headers'>) => headers.team as string | undefined
const all = [{ rule: 'user' }, { rule: 'team', key: teamOf, cost: 40 }]
const TEAM = { team: 'acme' }

const startNode = () => nodes.create({ rules: RULES })

describe.for([
  ['Fastify', 'client'],
  ['Fastify', 'node'],
  ['Express', 'client'],
  ['Express', 'node'],
] as const)('%s with a %s', ([framework, source]) => {
  /** `handle` gets the path of each request that passes, and ends it by resolving. */
  async function startApp(
    options: object,
    handle = async (_path?: string): Promise<unknown> => '',
  ) {
    const node = await startNode()
    const limiter =
      source === 'node'
        ? { node: node.client }
        : { client: openClient(await node.listen('127.0.0.1:0')) }
    const open = new Set<IncomingMessage>()
    const skip = (request: IncomingMessage & { raw?: IncomingMessage }) => {
      const raw = request.raw ?? request
      open.add(raw)
      raw.socket.once('close', () => open.delete(raw))
      return false
    }
    const limit = { ...limiter, key: () => 'ann', skip, ...options } as never
    const remaining = async () => {
      const steps = [
        { rule: 'user', key: 'ann', cost: 0 },
        { rule: 'team', key: 'acme', cost: 0 },
      ]
      const answer = await node.check({ all: steps })
      return answer.type === 'answer' && answer.each?.map((step) => step.remaining)
    }
    const arrived = () => open.size
    if (framework === 'Fastify') {
      const app = createFastify()
      await app.register(plugin, limit)
      app.get('/*', (request) => handle(request.url).then(() => ''))
      return { url: await serveFastify(app), remaining, arrived }
    }
    const middleware = rateLimit(limit)
    const url = await serveHttp((request, response) => {
      middleware(request, response, () => handle(request.url).then(() => response.end()))
    })
    return { url, remaining, arrived }
  }

  test('a request takes its tokens under all rules, or under none', async () => {
    const { url, remaining } = await startApp({ all })
    expect(await statuses(url, 2, TEAM)).toEqual([200, 200])
    const denied = await fetch(url, { headers: TEAM })
    expect(await denied.json()).toMatchObject({ status: 429, 'violated-policies': ['team'] })
    expect(denied.headers.get('ratelimit-policy')).toBe('"user";q=5;w=86400, "team";q=100;w=86400')
    expect(await statuses(url, 1)).toEqual([400])
    expect(await remaining()).toEqual([3, 20])
  })

  test('`count` returns tokens by rule, also if a step without a key is left out', async () => {
    const count = () => ({ user: 2, team: 7 })
    const { url, remaining } = await startApp({ all, count, onMissingKey: 'skip' })
    expect([await statuses(url, 1, TEAM), await statuses(url, 1)]).toEqual([[200], [200]])
    await expect.poll(remaining).toEqual([1, 93])
  })

  test('requests wait for a permit, and one whose client hangs up is not handled', async () => {
    const handled: unknown[] = []
    let finishFirst = (): void => undefined
    const firstIsDone = new Promise<void>((resolve) => {
      finishFirst = resolve
    })
    const options = { rule: 'jobs', count: () => false, maxWaitMs: 60_000 }
    const { url, arrived } = await startApp(options, (path) => {
      handled.push(path)
      return firstIsDone
    })
    const first = fetch(`${url}/first`)
    await expect.poll(() => handled).toEqual(['/first'])
    const impatient = new AbortController()
    fetch(`${url}/impatient`, impatient).catch(() => undefined)
    await expect.poll(arrived).toBe(2)
    const last = fetch(`${url}/last`)
    await expect.poll(arrived).toBe(3)
    impatient.abort()
    await expect.poll(arrived).toBe(2)
    finishFirst()
    expect([(await first).status, (await last).status]).toEqual([200, 200])
    expect(handled).toEqual(['/first', '/last'])
  })
})

test('the rules of a route replace those of the plugin', async () => {
  const app = createFastify()
  await app.register(plugin, {
    node: (await startNode()).client,
    all: [{ rule: 'user' }, { rule: 'team' }],
  })
  app.get('/one', { config: { weir: { rule: 'team' } } }, () => '')
  app.get('/dear', { config: { weir: { cost: 3 } } }, () => '')
  expect((await app.inject('/one')).headers['ratelimit-policy']).toBe('"team";q=100;w=86400')
  expect((await app.inject('/dear')).headers.ratelimit).toMatch(/^"user";r=2;/)
})

test.for([
  [{ all: [] }, 'the option "all" must be a list of 1 to 8 steps'],
  [{ all: ['user'] }, 'the option "all" must be a list of 1 to 8 steps'],
  [{ all: [{ rule: 'user' }, { cost: 1 }] }, 'all[1]: missing option "rule"'],
  [{ all: [{ rule: 'user', key: 'ann' }] }, 'all[0]: the option "key" must be a function'],
  [{ all, rule: 'user' }, 'move the rule into "all"'],
  [{ all, compare: 429 }, '"compare" needs a single rule'],
] as const)('the options %j are an error', ([options, message]) => {
  const client = openClient('unix:/nowhere')
  expect(() => rateLimit({ client, ...options } as never)).toThrow(message)
})
