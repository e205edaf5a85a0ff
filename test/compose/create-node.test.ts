import { join } from 'node:path'
import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { createNode, RulesError } from '../../src/index.ts'
import { request } from '../rules/request.ts'
import { postCheck } from '../support/http/http-servers.ts'
import { bookOf } from '../support/in-process/book-of.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import type { TestNode, TestNodeSettings } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { within } from '../support/processes/real-node.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

// The library as an embedding program uses it: a singleNode node with its own clock.

const nodes = nodesToClose()

const DEMO = [{ name: 'demo', limits: [{ rate: '100/s', burst: 100 }] }]

function singleNode(options: Partial<TestNodeSettings> = {}): Promise<TestNode> {
  return nodes.create({ rules: DEMO, keysMax: 1_000, ...options })
}

describe('createNode', () => {
  test('uses the given clock: at 100/s, the 101st check waits 10 ms', async () => {
    let nowMs = 1_000
    const node = await singleNode({ clock: { nowMs: () => nowMs } })
    const allowed = async () =>
      (await postCheck(node.app, { rule: 'demo', key: 'a' })).json().allowed
    for (let taken = 0; taken < 100; taken++) expect(await allowed()).toBe(true)
    expect(await allowed()).toBe(false)
    nowMs += 9
    expect(await allowed()).toBe(false)
    nowMs += 1
    expect(await allowed()).toBe(true)
    expect(await allowed()).toBe(false)
  })

  test('answers checks synchronously if the node owns the key', async () => {
    const node = await singleNode({ name: 'solo' })
    expect(node.check({ rule: 'demo', key: 'a' })).toMatchObject({
      allowed: true,
      remaining: 99,
      decidedBy: 'owner',
      consistency: 'exact',
      overshootBound: 0,
      weight: 1,
      owner: 'solo',
      node: 'solo',
    })
    expect(node.readiness()).toEqual({ ready: true, state: 'active' })
  })

  test('rejects invalid checks and does not count them', async () => {
    const node = await singleNode()
    expect(node.check({ rule: 'other', key: 'a' })).toMatchObject({ code: 'unknown_rule' })
    expect(node.check({ rule: 'demo', key: 'a', cost: 101 })).toMatchObject({
      code: 'invalid_cost',
    })
    expect(node.check({ rule: 'demo', key: 'a', cost: 0.5 })).toMatchObject({
      code: 'invalid_cost',
    })
    expect(node.check({ rule: 'demo', key: 'a', cost: '5' as unknown as number })).toMatchObject({
      detail: expect.stringContaining('cost "5" of rule "demo" must be a whole number'),
    })
    expect(node.check({ rule: 'demo', key: '' })).toMatchObject({ code: 'invalid_key' })
    expect(node.check({ rule: 'demo', key: 'ä'.repeat(129) })).toMatchObject({
      code: 'invalid_key',
    })
    expect(node.check({ rule: 'demo', key: 'a', cost: 0 })).toMatchObject({ remaining: 100 })
  })

  test.each([
    ['', 'the key is empty: say who is limited, in 1 to 256 bytes of UTF-8'],
    ['é'.repeat(129), '1 to 256 bytes of UTF-8, this one has 258: hash longer identities first'],
  ])('explains why a key is invalid: %j', async (key, detail) => {
    const node = await singleNode()
    const rejection = node.check({ rule: 'demo', key })
    expect(rejection).toMatchObject({ detail: expect.stringContaining(detail) })
  })

  test.each<[string, TestNodeSettings['rules']]>([
    ['a list', DEMO],
    ['an object as in a file', { version: 1, rules: DEMO }],
    ['an object without a version', { rules: DEMO }],
    ['text', 'version: 1\nrules:\n  - { name: demo, limits: [{ rate: 100/s }] }\n'],
  ])('accepts rules as %s', async (_, rules) => {
    const node = await singleNode({ rules })
    expect(bookOf(node).coreRules).toMatchObject([
      { name: 'demo', limits: [{ rate: { count: 100, periodMs: 1_000 }, burst: 100 }] },
    ])
  })

  test('throws a RulesError that explains what is wrong with the rules', async () => {
    await expect(createNode({ rules: [{ name: 'demo', limit: [] }] as never })).rejects.toThrow(
      RulesError,
    )
    await expect(createNode({ rules: [{ name: 'demo', limit: [] }] as never })).rejects.toThrow(
      'did you mean "limits"?',
    )
  })
})

describe('a node', () => {
  test('logs warnings about its rules, by its own clock', async () => {
    const lines: string[] = []
    const log = pino({ base: null, timestamp: false }, { write: (line) => lines.push(line) })
    const override = {
      rule: 'demo',
      key: 'a',
      limits: 'unlimited',
      expires: '1970-01-01T00:01:00Z',
    }
    const rules = { rules: DEMO, overrides: [override] }
    await singleNode({ rules, log, clock: { nowMs: () => 59_999 } })
    expect(lines).toEqual([])
    await singleNode({ rules, log, clock: { nowMs: () => 60_000 } })
    expect(lines.map((line) => JSON.parse(line))).toEqual([
      {
        level: 40,
        event: 'rules_warning',
        place: 'overrides[0].expires',
        code: 'override_expired',
        msg: expect.stringContaining('remove it, or set a later time'),
      },
    ])
  })
})

describe('a node in the same process', () => {
  test('takes no tokens from any rule if one of the matching rules refuses', async () => {
    const rules = [
      { name: 'narrow', match: { path: '/**' }, key: '{path}', limits: [{ rate: '1/m' }] },
      { name: 'wide', match: { path: '/**' }, key: '{method}', limits: [{ rate: '9/m' }] },
      {
        name: 'window',
        match: { path: '/**' },
        key: '{method}',
        limits: [{ rate: '9/m', algorithm: 'sliding-window' }],
      },
    ]
    const node = await singleNode({ rules, clock: { nowMs: () => 60_000 } })
    const facts = request({ method: 'GET', path: '/a' })
    const allowed: unknown[] = []
    for (let sent = 0; sent < 5; sent++) {
      const answer = await node.checkRequest(facts)
      allowed.push('allowed' in answer && answer.allowed)
    }
    expect(allowed).toEqual([true, false, false, false, false])
    for (const rule of ['wide', 'window']) {
      expect(node.check({ rule, key: 'GET', cost: 0 })).toMatchObject({ remaining: 8 })
    }
  })

  test('explains an answer with the tier, the override and the counts of each node', async () => {
    const node = await singleNode({
      name: 'solo',
      rules: {
        tiers: { free: { limits: [{ rate: '5/m' }] }, premium: { limits: [{ rate: '50/m' }] } },
        rules: [
          {
            name: 'api',
            match: { path: '/api/**' },
            key: '{ip}',
            tier: '{header.x-plan}',
            tier_default: 'free',
            tiers_count: 'apart',
          },
          { name: 'login', match: { path: '/login' }, key: '{ip}', limits: [{ rate: '5/m' }] },
        ],
        overrides: [{ rule: 'api', key: '10.*', limits: [{ rate: '7/m' }], reason: 'the office' }],
      },
    })
    const ask = async (ip: string) => {
      const described = { descriptors: {}, path: '/api/x', ip, headers: { 'x-plan': 'premium' } }
      const payload = { ...described, cost: 3, explain: true }
      return (await postCheck(node.app, payload)).json()
    }
    const counted = {
      owners: ['solo'],
      limits: [{ inUse: 3, nodes: [{ node: 'solo', tokens: 3, heardMsAgo: 0 }] }],
    }
    expect((await ask('192.0.2.1')).explain).toMatchObject({
      rules: [{ rule: 'api', allowed: true, key: '192.0.2.1', tier: 'premium', ...counted }],
      unmatched: [{ rule: 'login', why: 'path' }],
    })
    expect((await ask('10.0.0.1')).explain.rules).toMatchObject([
      { rule: 'api', override: { key: '10.*', reason: 'the office' }, ...counted },
    ])
    expect(node.inspect('api@premium', '192.0.2.1')).toMatchObject({
      rule: 'api',
      limits: [{ level: 3 }],
    })
  })

  test('rejects keys that are no strings: all numbers would be the same key', async () => {
    const node = await singleNode()
    const key = 1 as unknown as string
    expect(node.check({ rule: 'demo', key })).toMatchObject({ code: 'invalid_key' })
  })
})

describe('an explanation', () => {
  test('shows the exact usage, not the counts, which drain one slice at a time', async () => {
    let nowMs = 60_000
    const rules = [{ name: 'api', limits: [{ rate: '100/m', burst: 20 }] }]
    const node = await singleNode({ rules, clock: { nowMs: () => nowMs } })
    await node.check({ rule: 'api', key: 'a', cost: 18 })
    for (let second = 0; second < 12; second++) {
      const payload = { rule: 'api', key: 'a', cost: 0, explain: true }
      const reply = await postCheck(node.app, payload)
      const { remaining, explain } = reply.json()
      expect(explain.rules[0].limits[0].inUse).toBe(20 - remaining)
      nowMs += 1_000
    }
  })
})

describe('a node with a snapshot file', () => {
  test('keeps the usage of slow limits and settled reservations when it restarts', async () => {
    const { folder } = folderOfTest()
    const options = {
      rules: [{ name: 'slow', limits: [{ rate: '10/h' }] }],
      snapshotFile: join(folder, 'snapshot'),
    }
    const before = await singleNode(options)
    await before.check({ rule: 'slow', key: 'a', cost: 3 })
    const reserved = await before.reserve({ rule: 'slow', key: 'b', cost: 5 }, 60_000)
    const id = 'id' in reserved ? (reserved.id ?? '') : ''
    expect(await before.settle(id, 2)).toMatchObject({ type: 'settled', again: false })
    await before.close()
    const after = await singleNode(options)
    expect(after.check({ rule: 'slow', key: 'a', cost: 0 })).toMatchObject({ remaining: 7 })
    expect(after.check({ rule: 'slow', key: 'b', cost: 0 })).toMatchObject({ remaining: 8 })
    expect(await after.settle(id, 2)).toMatchObject({ type: 'settled', again: true })
    await after.close()
  })

  test('does not start if the folder of the snapshot file does not exist', async () => {
    const starting = singleNode({ snapshotFile: '/nowhere/at/all/snapshot' })
    await expect(starting).rejects.toThrow('cannot write snapshots to /nowhere/at/all: create')
  })
})

describe('the listeners of a node', () => {
  test('can be opened before it joins others, which do not notice if that fails', async () => {
    const events: string[] = []
    const log = pino({ base: null }, { write: (line) => events.push(JSON.parse(line).event) })
    const first = await singleNode({ log, cluster: { listen: ['127.0.0.1:0'] } })
    const cluster = { listen: ['127.0.0.1:0'], seeds: first.peerAddresses }
    const start = (beforeJoin: NonNullable<TestNodeSettings['beforeJoin']>) =>
      singleNode({ name: 'second', cluster, beforeJoin })
    await expect(start((node) => node.listenRedis('127.0.0.1:0').then())).rejects.toThrow(
      'no rule accepts limits',
    )
    expect(events).not.toContain('link_up')
    let url = ''
    await start(async (node) => {
      url = await node.listen('127.0.0.1:0')
    })
    await within(PATIENCE_MS, async () => (await fetch(`${url}/readyz`)).ok)
    expect(events).toContain('link_up')
  })

  test('make a node ready when all of them answer', async () => {
    const node = await singleNode()
    const status = async () => (await node.admin.inject('/readyz')).statusCode
    expect(await status()).toBe(200)
    const { folder } = folderOfTest()
    const opened = node.listenRls(`unix:${join(folder, 'rls.sock')}`)
    expect(await status()).toBe(503)
    await opened
    expect(await status()).toBe(200)
  })

  test('make a worker ready when clients can reach it, also through another server', async () => {
    const node = await singleNode({ sharesDoors: true })
    const status = async () => (await node.admin.inject('/readyz')).statusCode
    expect(await status()).toBe(503)
    await node.app.ready()
    expect(await status()).toBe(200)
  })

  test('can be opened at the same time', async () => {
    const node = await singleNode()
    const urls = await Promise.all([node.listen('127.0.0.1:0'), node.listen('127.0.0.1:0')])
    expect(new Set(urls).size).toBe(2)
    for (const url of urls) expect((await fetch(`${url}/livez`)).status).toBe(200)
  })

  test('can be closed twice', async () => {
    const node = await singleNode()
    await Promise.all([node.close(), node.close()])
  })
})
