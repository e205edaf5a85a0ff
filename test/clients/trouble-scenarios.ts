// The node is healthy, and the trouble is in the program or in its connections. The limit must hold.
// If it does not, the client says so.

import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { fetchJson } from '../support/http/json-requests.ts'
import type { Player, Result } from './player.ts'
import { RecordingProxy } from './recording-proxy.ts'
import { failedOpen, hang, scenario } from './scenario.ts'
import { TcpRelay } from './tcp-relay.ts'

/** No client keeps a connection for new calls longer than this. */
const CONNECTION_AGE_MS_MAX = 15_000

function checkOf(key: string) {
  return { op: 'check', rule: 'many', key } as const
}

/** What went wrong, for each call that no node has decided. */
function troubleOf(results: readonly Result[], count: number): unknown[] {
  expect(results).toHaveLength(count)
  return results.flatMap(({ failure, error }) => failure ?? error ?? [])
}

/** Makes the client open about 30 connections, and a stream if it has one. */
async function fillPool(player: Player, relay: TcpRelay, key: string): Promise<void> {
  relay.delayMs = 100
  for (const op of ['reserve', 'check', 'check', 'check'] as const) {
    expect(troubleOf(await player.many(30, { ...checkOf(key), op }), 30)).toEqual([])
  }
  relay.delayMs = 0
}

// Connections

for (const [fate, count] of [
  ['silence', 1],
  ['silence', 10],
  ['a reset', 10],
] as const) {
  scenario(
    `replaces all kept connections when ${count} of them meet ${fate}`,
    async ({ player, node, key }) => {
      const relay = await TcpRelay.start(node.url)
      await player.create({ urls: [relay.url], deadlineMs: 1_500 })
      await fillPool(player, relay, key)
      expect(relay.peak).toBeGreaterThanOrEqual(20)
      relay.forgetConnections(fate)
      await player.many(count, checkOf(key))
      for (const op of ['check', 'reserve', 'check'] as const) {
        expect(troubleOf(await player.many(30, { ...checkOf(key), op }), 30)).toEqual([])
      }
    },
  )
}

scenario(
  'replaces busy connections after some time, and loses no check',
  async ({ player, nodes, node, key }) => {
    const removed = await nodes.victim()
    const relay = await TcpRelay.start(removed.url)
    await player.create({ urls: [relay.url] })
    await fillPool(player, relay, key)
    relay.target = node.url
    let sent = 120
    const send = async (count: number) => {
      for (const op of ['check', 'reserve'] as const) {
        expect(troubleOf(await player.many(count, { ...checkOf(key), op }), count)).toEqual([])
        sent += count
      }
    }
    const endMs = performance.now() + CONNECTION_AGE_MS_MAX
    for (; performance.now() < endMs; await delay(100)) await send(8)
    await send(8)
    const usedAt = async (url: string) => {
      const { keys }: Result = await fetchJson(`${url}/v1/usage`, { rule: 'many', keys: [key] })
      return keys?.[0]?.usage?.[0]?.used ?? 0
    }
    const before = await usedAt(removed.url)
    await send(30)
    expect(await usedAt(removed.url)).toBe(before)
    expect(before + (await usedAt(node.url))).toBe(sent)
  },
  'own connections',
)

scenario('keeps the pace of 1,500 calls that wait at once', async ({ player, node, key }) => {
  const relay = await TcpRelay.start(node.url)
  // Half of the time that all calls take, so the wait for a turn must not count against the deadline.
  await player.create({ urls: [relay.url], deadlineMs: 7_500 })
  const startMs = performance.now()
  const results = await player.many(1_500, { op: 'wait', rule: 'quick', key, maxWaitMs: 60_000 })
  expect(troubleOf(results, 1_500)).toEqual([])
  expect(results.filter(({ allowed }) => !allowed)).toEqual([])
  // 100 a second, after the first five.
  expect(performance.now() - startMs).toBeGreaterThan(14_900)
  // The program needs files, too.
  expect(relay.peak).toBeLessThanOrEqual(512)
})

for (const lost of ['request', 'response'] as const) {
  scenario(`counts a check once if a proxy loses its ${lost}`, async ({ player, node, key }) => {
    const relay = await TcpRelay.start(node.url)
    relay.isProxy = true
    await player.create({ urls: [relay.url] })
    for (let used = 1; used <= 42; used++) {
      // The first loss meets a stream, if the client has one, and the second one a request.
      if (used > 40) relay.losesNext = lost
      expect(await player.check({ rule: 'hundred', key })).toMatchObject({ remaining: 100 - used })
    }
  })
}

scenario('gives the same answers after many checks', async ({ player, node, key }) => {
  await player.create({ urls: [node.url] })
  const answersOf = async (key: string) => {
    const answers: Result[] = []
    for (const rule of ['three', 'three', 'none', 'three', 'three', 'three']) {
      answers.push(await player.check({ rule, key }))
    }
    answers.push(await player.check({ rule: 'hundred', key, usage: true }))
    return answers.map(({ reason, remaining, used, error, headers = {} }) => {
      return [
        reason,
        remaining,
        used,
        error,
        Object.keys(headers).sort(),
        headers.ratelimit?.split(';t=')[0],
      ]
    })
  }
  const first = await answersOf(key)
  // By then, a client with streams uses one.
  for (let call = 0; call < 40; call++) await player.check(checkOf(key))
  expect(await answersOf(`${key}-later`)).toEqual(first)
  expect(await player.reserve({ rule: 'hundred', key })).toMatchObject({ remaining: 98 })
})

// The program

scenario(
  'limits the first calls of a program that was frozen while the node came back',
  async ({ player, node, key }) => {
    const proxy = await RecordingProxy.start(node.url, { status: 502 })
    await player.create({ urls: [proxy.url] })
    await player.many(5, checkOf(key))
    await expect.poll(() => player.check(checkOf(key))).toMatchObject(failedOpen('circuit_open'))
    await player.whileBusy(() => {
      proxy.behaviour = 'forward'
      return delay(1_100)
    })
    expect(troubleOf(await player.many(8, checkOf(key)), 8)).toEqual([])
  },
)

scenario('a new client loses no check while its program is busy', async ({ player, node, key }) => {
  for (const op of ['check', 'reserve'] as const) {
    await player.create({ urls: [node.url], deadlineMs: 1_000 })
    const results = await player.manyAndFreeze(8, { ...checkOf(key), op }, 1_600)
    expect(troubleOf(results, 8)).toEqual([])
    expect(troubleOf(await player.many(19, checkOf(key)), 19)).toEqual([])
  }
})

scenario(
  'reads the answers that came while its program was busy',
  async ({ player, node, key }) => {
    const relay = await TcpRelay.start(node.url)
    await player.create({ urls: [relay.url], deadlineMs: 1_000 })
    relay.delayMs = 200
    const isSent = new Promise<void>((resolve) => {
      relay.onRequest = resolve
    })
    const results = player.many(8, checkOf(key))
    await isSent
    await player.whileBusy(() => delay(1_600))
    expect(troubleOf(await results, 8)).toEqual([])
  },
)

scenario('asks again as soon as its program has files again', async ({ player, node, key }) => {
  await player.create({ urls: [node.url], deadlineMs: 1_000 })
  await player.play({ op: 'exhaust' })
  try {
    for (const result of await player.many(8, checkOf(key))) expect(result.allowed).toBe(true)
  } finally {
    await player.play({ op: 'release' })
  }
  expect(troubleOf(await player.many(8, checkOf(key)), 8)).toEqual([])
})

scenario(
  'shares a kept connection while its program has no files',
  async ({ player, node, key }) => {
    await player.create({ urls: [node.url] })
    await player.check(checkOf(key))
    await player.play({ op: 'exhaust' })
    try {
      expect(troubleOf(await player.many(20, checkOf(key)), 20)).toEqual([])
    } finally {
      await player.play({ op: 'release' })
    }
  },
  'own connections',
)

scenario(
  'avoids a silent node, although its callers give up before the deadline',
  async ({ player, nodes, node, key }) => {
    const victim = await nodes.victim()
    await player.create({ urls: [victim.url, node.url], deadlineMs: 2_000 })
    hang(victim)
    const impatient = { ...checkOf(key), timeoutMs: 800 }
    for (let round = 0; round < 3; round++) await player.many(12, impatient)
    // The client finds out in the background whether the node is back.
    for (const endMs = performance.now() + 2_500; performance.now() < endMs; await delay(50)) {
      expect(troubleOf(await player.many(2, impatient), 2)).toEqual([])
    }
  },
  'timeouts',
)

scenario(
  'does not blame a node for callers that give up at once',
  async ({ player, node, key }) => {
    const relay = await TcpRelay.start(node.url)
    await player.create({ urls: [relay.url] })
    relay.delayMs = 300
    for (let call = 0; call < 10; call++) {
      expect(await player.check({ ...checkOf(key), timeoutMs: 10 })).toEqual({ error: 'timeout' })
    }
    expect(await player.check(checkOf(key))).toMatchObject({ reason: 'under_limit' })
  },
  'timeouts',
)

// The log

for (const onFailure of ['open', 'closed'] as const) {
  scenario(`logs once when it fails ${onFailure}, and once when that ends`, async (stage) => {
    const { player, node, key } = stage
    const proxy = await RecordingProxy.start(node.url)
    await player.create({ urls: [proxy.url], onFailure })
    const log = player.watchLog()
    const lines = () => log().filter((line) => line.includes('Weir '))
    const isDecided = async () => (await player.check(checkOf(key))).failure === undefined
    expect(await player.check({ rule: 'three', key, cost: 4 })).toEqual({ error: 'invalid_cost' })
    expect(await isDecided()).toBe(true)
    proxy.behaviour = { status: 502 }
    for (let call = 0; call < 8; call++) expect(await isDecided()).toBe(false)
    const begin = expect.stringMatching(`Weir fails ${onFailure}.*server_error.*502`)
    await expect.poll(lines).toEqual([begin])
    proxy.behaviour = 'forward'
    await expect.poll(isDecided).toBe(true)
    const both = [begin, expect.stringMatching(/Weir decides again.* \d+ checks/)]
    await expect.poll(lines).toEqual(both)
    // A node that fails now and then does not fill the log.
    for (let round = 0; round < 20; round++) {
      proxy.behaviour = round % 2 === 0 ? { status: 502 } : 'forward'
      await isDecided()
    }
    expect(lines().length).toBeLessThanOrEqual(4)
    // But these failures are logged, too, after a pause.
    if (onFailure === 'closed') return
    await expect.poll(async () => (await isDecided()) && lines().length >= 4).toBe(true)
    expect(lines().slice(2, 4)).toEqual([begin, expect.stringContaining('Weir decides again')])
  })
}

scenario('logs nothing while another node answers', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url, { status: 502 })
  await player.create({ urls: [proxy.url, node.url] })
  const log = player.watchLog()
  expect(troubleOf(await player.many(8, checkOf(key)), 8)).toEqual([])
  await player.create({ urls: [proxy.url] })
  expect(await player.check(checkOf(key))).toMatchObject(failedOpen('server_error'))
  await expect.poll(() => log().filter((line) => line.includes('Weir '))).toHaveLength(1)
})
