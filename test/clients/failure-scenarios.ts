// A limit that is off is seen: the client finds its node, counts what `onFailure` decides, and reports it.

import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { FAILURES_PATH } from '../../src/protocols/http/failure-report.ts'
import {
  STREAM_HEADER,
  STREAM_PATH,
  STREAM_PROTOCOL,
} from '../../src/protocols/http/stream/protocol.ts'
import { fetchJson } from '../support/http/json-requests.ts'
import type { RealNode } from '../support/processes/real-node.ts'
import type { Player } from './player.ts'
import { type OwnResponse, RecordingProxy } from './recording-proxy.ts'
import { failedOpen, remainingAt, scenario } from './scenario.ts'

function problemResponse(status: number, code: string): OwnResponse {
  const headers = { 'content-type': 'application/problem+json' }
  return { status, headers, body: JSON.stringify({ status, code, detail: 'It says why.' }) }
}

const NOT_STARTED = problemResponse(503, 'not_started')

async function reportedAt({ url }: RealNode): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text()
  return Number(/^rate_limiter_client_failures_total (.*)$/m.exec(text)?.[1])
}

/** The counts of the reports that have reached the proxy. */
function reportsAt({ paths, bodies }: RecordingProxy): number[] {
  return bodies.filter((_, at) => paths[at] === FAILURES_PATH).map((one) => JSON.parse(one).count)
}

async function countOf(player: Player): Promise<number | undefined> {
  return (await player.play({ op: 'failures' })).count
}

/** Lets `onFailure` decide so many checks, and then passes requests on again. */
async function fail(player: Player, proxy: RecordingProxy, checks: number): Promise<void> {
  proxy.behaviour = NOT_STARTED
  for (let check = 0; check < checks; check++) {
    expect(await player.check({ rule: 'many', key: 'any' })).toHaveProperty('failure')
  }
  proxy.behaviour = 'forward'
}

/** Polls a value while the client is in use. */
function whileChecking<Value>(player: Player, read: () => Value | Promise<Value>) {
  return expect.poll(async () => {
    await player.check({ rule: 'many', key: 'any' })
    return read()
  })
}

// The address

scenario('asks the nodes of WEIR_URL, unless it has an address', async (stage) => {
  const { player, nodes, node, key } = stage
  const other = await nodes.victim()
  const remaining = async () => [await remainingAt(node, key), await remainingAt(other, key)]
  await player.create({ variable: ` ${node.url} , ${other.url}\n` })
  await player.many(2, { op: 'check', rule: 'hundred', key })
  expect(await remaining()).toEqual([99, 99])
  await player.create({ variable: 'is not read', urls: [node.url] })
  await player.check({ rule: 'hundred', key })
  expect(await remaining()).toEqual([98, 99])
})

scenario('names WEIR_URL if it is empty or invalid, but not its value', async ({ player }) => {
  const errorOf = async (variable: string) =>
    (await player.play({ op: 'create', onFailure: 'open', variable })).error
  for (const empty of ['', ' ']) expect(await errorOf(empty)).toMatch(/set the variable WEIR_URL/)
  for (const invalid of ['127.0.0.1:1', 'http://127.0.0.1:1,', 'http://me:secret@127.0.0.1:1']) {
    expect(await errorOf(invalid)).toMatch(/WEIR_URL is not valid: write http:/)
    expect(await errorOf(invalid)).not.toContain('secret')
  }
})

for (const [server, response] of [
  ['a web site', { status: 200, body: '<html>' }],
  ['a server without the path', { status: 404, body: 'Cannot POST' }],
  ['an application that fails', { status: 500, body: 'Internal Server Error' }],
  ['an API whose errors have codes', problemResponse(404, 'not_found')],
  ['an API with its own login', problemResponse(401, 'token_not_valid')],
  ['an application whose limit needs a key', problemResponse(400, 'key_missing')],
  ['an application whose limit is used up', problemResponse(429, 'quota_exceeded')],
] as const) {
  scenario(`says that ${server} is no node, and lets onFailure decide`, async (stage) => {
    const { player, node, key } = stage
    const proxy = await RecordingProxy.start(node.url, response)
    await player.create({ urls: [proxy.url] })
    const log = player.watchLog()
    for (const op of ['check', 'reserve'] as const) {
      expect(await player.play({ op, rule: 'many', key })).toMatchObject({
        reason: 'fallback_open',
      })
    }
    expect(await countOf(player)).toBe(2)
    await expect
      .poll(log)
      .toContainEqual(expect.stringMatching(`${proxy.url} .*is not from a Weir node`))
    expect(proxy.paths).toEqual(['/v1/check', '/v1/reserve'])
  })
}

scenario('says that its address is no node, also after another failure', async (stage) => {
  const { player, node, key } = stage
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url] })
  const log = player.watchLog()
  await fail(player, proxy, 1)
  proxy.behaviour = { status: 404 }
  for (let check = 0; check < 3; check++) await player.check({ rule: 'many', key })
  proxy.behaviour = 'forward'
  await player.check({ rule: 'many', key })
  await expect.poll(() => log().join()).toContain('Weir decides again, after 4 checks')
  expect(log().filter((line) => line.includes('is not from a Weir node'))).toHaveLength(1)
})

// The count

scenario('counts the checks that a node without rules leaves to onFailure', async (stage) => {
  const { player, node, key } = stage
  const before = await reportedAt(node)
  const proxy = await RecordingProxy.start(node.url, NOT_STARTED)
  await player.create({ urls: [proxy.url] })
  const check = { rule: 'many', key }
  expect(await player.check(check)).toMatchObject(failedOpen('unavailable'))
  expect(await player.wait({ ...check, maxWaitMs: 100 })).toMatchObject(failedOpen('unavailable'))
  expect(await player.reserve(check)).toMatchObject(failedOpen('unavailable'))
  // `onFailure` does not decide these two.
  await player.usage({ rule: 'many', keys: [key] })
  await player.settle({ reservation: 'any' }, 1)
  await player.many(20, { op: 'check', ...check })
  expect(await countOf(player)).toBe(23)

  proxy.behaviour = 'forward'
  await expect.poll(() => player.check(check)).toMatchObject({ reason: 'under_limit' })
  const count = (await countOf(player)) as number
  await whileChecking(player, () => reportedAt(node)).toBe(before + count)
  expect(await countOf(player)).toBe(count)
})

scenario(
  'goes on after a node without rules has refused its stream',
  async ({ player, node, key }) => {
    const check = { rule: 'many', key }
    const body = JSON.stringify(await fetchJson(`${node.url}/v1/check`, check))
    const offer = { status: 200, headers: { [STREAM_HEADER]: STREAM_PROTOCOL }, body }
    const proxy = await RecordingProxy.start(node.url, offer)
    proxy.ofPaths.set(STREAM_PATH, NOT_STARTED)
    await player.create({ urls: [proxy.url] })
    for (let call = 0; call < 50; call++) await player.check(check)
    await whileChecking(player, () => proxy.paths).toContain(STREAM_PATH)
    await fail(player, proxy, 2)
    expect(await player.check({ rule: 'three', key })).toMatchObject({ remaining: 2 })
    expect(await countOf(player)).toBe(2)
  },
  'own connections',
)

for (const [trouble, response] of [
  ['is refused for now', problemResponse(503, 'overloaded')],
  ['loses its connection', 'reset'],
] as const) {
  scenario(`keeps the count of a report that ${trouble}`, async ({ player, node }) => {
    const before = await reportedAt(node)
    const proxy = await RecordingProxy.start(node.url)
    await player.create({ urls: [proxy.url] })
    await fail(player, proxy, 3)
    proxy.ofPaths.set(FAILURES_PATH, response)
    await whileChecking(player, () => reportsAt(proxy).length).toBeGreaterThan(0)
    proxy.ofPaths.clear()
    await whileChecking(player, () => reportedAt(node)).toBe(before + 3)
  })
}

scenario('decides checks while its report gets no response', async ({ player, node, key }) => {
  const proxy = await RecordingProxy.start(node.url)
  await player.create({ urls: [proxy.url] })
  await fail(player, proxy, 1)
  proxy.ofPaths.set(FAILURES_PATH, 'silence')
  await whileChecking(player, () => reportsAt(proxy)).toEqual([1])
  expect(await player.check({ rule: 'three', key })).toMatchObject({ remaining: 2 })
  expect(proxy.silenced).toBe(1)
})

scenario(
  'sends one report to a proxy without the route, and the count after its next failure',
  async ({ player, node, key }) => {
    const before = await reportedAt(node)
    const proxy = await RecordingProxy.start(node.url)
    proxy.ofPaths.set(FAILURES_PATH, { status: 404 })
    const check = () => player.check({ rule: 'hundred', key, cost: 0 })
    await player.create({ urls: [proxy.url] })
    const log = player.watchLog()
    await fail(player, proxy, 2)
    // A client would repeat a report after a second.
    for (let round = 0; round < 15; round++) {
      expect(await check()).toMatchObject({ remaining: 100 })
      await delay(100)
    }
    await expect.poll(() => reportsAt(proxy)).toEqual([2])
    expect(log().filter((line) => line.includes('Weir '))).toHaveLength(2)

    proxy.ofPaths.clear()
    await fail(player, proxy, 1)
    await whileChecking(player, () => reportedAt(node)).toBe(before + 3)
  },
)
