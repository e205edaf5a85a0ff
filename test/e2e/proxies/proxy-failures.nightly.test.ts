import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { setTimeout as after } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { KEEP_ALIVE_MS } from '../../../src/protocols/server/resource-limits.ts'
import { BlackHole } from '../../support/network/black-hole.ts'
import { endNode, within } from '../../support/processes/real-node.ts'
import { PROXIES, type ProxyProgram } from '../../support/proxies/proxies.ts'
import { type Choice, ProxyStand } from '../../support/proxies/proxy-stand.ts'

// Real proxies whose node fails: clients are answered within a second, by the choice of the recipe.

const RULES = `version: 1
rules:
  - name: per-user
    match: { path: /api/** }
    key: "{header.x-user}"
    limits: [{ rate: 1000/m }]
  - name: once
    match: { path: /once }
    key: "{ip}"
    limits: [{ rate: 1/h }]
`

const ANSWER_MS_MAX = 1_000
const SLOW_NODE_MS = 5_000
/** A connection that closes sooner may still get a request from the other side. */
const REACTION_MS = 10_000

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

async function startStand(proxy: ProxyProgram, choice?: Choice): Promise<ProxyStand> {
  const stand = new ProxyStand(proxy)
  cleanups.push(() => stand.stop())
  await stand.start(RULES, choice)
  return stand
}

async function ask({ url }: ProxyStand, body = ''): Promise<{ status: number; text: string }> {
  const reply = await fetch(`${url}/api/items`, {
    method: 'PUT',
    headers: { 'x-user': 'ada' },
    body,
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
  })
  return { status: reply.status, text: await reply.text() }
}

/** Several requests, because a proxy may treat the first failures differently. */
async function expectUnavailable(stand: ProxyStand, proxy: ProxyProgram, choice: Choice) {
  const passes = proxy.passesByDefault === (choice === 'as written')
  const body = 'x'.repeat(50_000)
  for (let time = 0; time < 4; time++) {
    stand.reached.length = 0
    const { status, text } = await ask(stand, body)
    expect(passes ? [200] : proxy.unavailableStatuses).toContain(status)
    if (passes) expect(text).toBe(`PUT /api/items ${body}`)
    expect(stand.reached.length).toBe(passes ? 1 : 0)
  }
}

describe.each(PROXIES)('$name answers within a second', (proxy) => {
  const found = proxy.find()

  describe.each<Choice>(['as written', 'alternative'])('with the recipe %s', (choice) => {
    test('while the node is dead, and limits again when it is back', async ({ skip }) => {
      if (found !== true) return skip(found)
      const stand = await startStand(proxy, choice)
      const node = await stand.startNode()
      expect((await ask(stand)).status).toBe(200)
      await endNode(node, 'SIGKILL')
      await expectUnavailable(stand, proxy, choice)
      await stand.startNode()
      await expectLimited(stand)
    })

    test('while the node is unresponsive', async ({ skip }) => {
      if (found !== true) return skip(found)
      const stand = await startStand(proxy, choice)
      const node = await stand.startNode()
      expect((await ask(stand)).status).toBe(200)
      node.process.kill('SIGSTOP')
      await expectUnavailable(stand, proxy, choice)
      node.process.kill('SIGCONT')
      await expectLimited(stand)
    })

    test('while connecting to the node gets no answer', async ({ skip }) => {
      if (found !== true) return skip(found)
      const stand = await startStand(proxy, choice)
      const blackHole = new BlackHole()
      cleanups.push(() => blackHole.close())
      await blackHole.open(stand.nodePort)
      await expectUnavailable(stand, proxy, choice)
    })

    test('while the node is slow', async ({ skip }) => {
      if (found !== true) return skip(found)
      const stand = await startStand(proxy, choice)
      await startMockNode(stand.nodePort, { delayMs: SLOW_NODE_MS })
      await expectUnavailable(stand, proxy, choice)
    })

    test('while the node is overloaded or shuts down', async ({ skip }) => {
      if (found !== true) return skip(found)
      const stand = await startStand(proxy, choice)
      await startMockNode(stand.nodePort, { status: 503 })
      await expectUnavailable(stand, proxy, choice)
    })
  })

  test('and sends a request once to an app that fails', async ({ skip }) => {
    if (found !== true) return skip(found)
    const stand = await startStand(proxy, 'alternative')
    await stand.startNode()
    const { status } = await fetch(`${stand.url}/broken`, { method: 'POST', body: 'x' })
    expect([502, 503]).toContain(status)
    expect(stand.reached).toEqual(['POST /broken x'])
  })

  test('while the node restarts', async ({ skip }) => {
    if (found !== true) return skip(found)
    const stand = await startStand(proxy)
    const node = await stand.startNode()
    const statuses = new Set<number>()
    let restarted = false
    const asking = (async () => {
      while (!restarted) {
        statuses.add((await ask(stand)).status)
        await after(10)
      }
    })()
    await endNode(node, 'SIGTERM')
    await stand.startNode()
    restarted = true
    await asking
    expect([200, ...proxy.unavailableStatuses]).toEqual(expect.arrayContaining([...statuses]))
    await expectLimited(stand)
  })
})

test('proxies close idle connections before the node does', async () => {
  const found = PROXIES.filter((proxy) => proxy.find() === true)
  const idleMs = await Promise.all(found.map(measureIdleConnection))
  expect(Math.max(...idleMs)).toBeLessThan(KEEP_ALIVE_MS - REACTION_MS)
})

/** How long a proxy keeps a connection to a node that never closes it. */
async function measureIdleConnection(proxy: ProxyProgram): Promise<number> {
  const stand = await startStand(proxy)
  const node = await startMockNode(stand.nodePort)
  node.keepAliveTimeout = 0
  const closed = new Promise((resolve) => {
    node.once('connection', (socket) => socket.once('close', resolve))
  })
  expect((await ask(stand)).status).toBe(200)
  const startMs = performance.now()
  await closed
  return performance.now() - startMs
}

/** Resolves when the node decides again. */
async function expectLimited({ url }: ProxyStand): Promise<void> {
  await within(3_000, async () => (await fetch(`${url}/once`)).status === 429)
}

/** Gives every request the same answer. */
async function startMockNode(port: number, { delayMs = 0, status = 200 } = {}): Promise<Server> {
  const server = createServer((_request, response) => {
    setTimeout(() => response.writeHead(status).end(), delayMs)
  })
  server.listen(port, '127.0.0.1')
  await once(server, 'listening')
  cleanups.push(() => {
    server.close()
    server.closeAllConnections()
  })
  return server
}
