import { describe, expect, test } from 'vitest'
import { createValueDocument } from '../../../src/base/documents/yaml-value.ts'
import { GrantEditor } from '../../../src/control/managed/grants/grant-editor.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { findBucketLimits } from '../../../src/protocols/envoy/quotas/bucket-limits.ts'
import { addConfig, NO_RULES } from '../../../src/rules/envoy/envoy-rules.ts'
import { compileConfig } from '../../../src/rules/envoy/load-config.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { request } from '../../rules/request.ts'
import { LIMIT_IDS } from '../../support/core/entries.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

type Facts = Parameters<typeof request>[0]

const ABOUT = { author: 'ops', reason: '' }
const BLOCK = [{ rate: '0/s' }]
const NETWORK = Array.from({ length: 50 }, (_, at) => `2001:db8::${at + 1}`)

function nodeWith(rule: object, overrides: readonly object[] = []): MemoryNode {
  const rules = [{ name: 'r', limits: [{ rate: '5/h' }], ...rule }]
  return new MemoryNode(parseRulesValue({ version: 1, rules, overrides }))
}

const ask = (node: MemoryNode, facts: Facts) => node.checkRequest(request(facts)) as RuleAnswer
const name = (node: MemoryNode, key: string, more: object = {}) =>
  node.check({ rule: 'r', key, ...more }) as RuleAnswer
const admitted = (answers: readonly RuleAnswer[]) => answers.filter(({ allowed }) => allowed).length

const SOURCES: [object, (address: string) => Facts][] = [
  [{ key: '{ip}' }, (ip) => ({ ip })],
  [{ key: '{descriptor.remote_address}' }, (ip) => ({ descriptors: { remote_address: ip } })],
  [{ key: '{header.cf-connecting-ip}' }, (ip) => ({ headers: { 'cf-connecting-ip': ip } })],
  [{ key: '{header.x-api-key}', on_missing_key: '{ip}' }, (ip) => ({ ip })],
  [{ key: '{descriptor.a/32,64}' }, (ip) => ({ descriptors: { a: ip } })],
  [{ key: '{header.cf-connecting-ip/32,64}' }, (ip) => ({ headers: { 'cf-connecting-ip': ip } })],
  [{ key: '{query.a/32,64}' }, (ip) => ({ query: { a: ip } })],
  [{ key: '{cookie.a/32,64}' }, (ip) => ({ cookies: { a: ip } })],
]

describe('50 addresses of one IPv6 network have one limit', () => {
  test.for([
    ...SOURCES,
    [{ key: '{ip}:{method}' }, (ip) => ({ ip, method: 'GET' })],
  ] as typeof SOURCES)('under %j', ([rule, facts]) => {
    const node = nodeWith(rule)
    expect(admitted(NETWORK.map((address) => ask(node, facts(address))))).toBe(5)
    expect(ask(node, facts('2001:db8:0:1::1')).allowed).toBe(true)
  })

  test('if checks name them', () => {
    const node = nodeWith({})
    expect(admitted(NETWORK.map((address) => name(node, address)))).toBe(5)
    expect(name(node, '2001:db8::/64').allowed).toBe(false)
  })

  test('unless the rule counts single addresses', () => {
    const node = nodeWith({ key: '{ip/32,128}' })
    expect(admitted(NETWORK.map((ip) => ask(node, { ip })))).toBe(50)
    expect(name(node, '2001:db8::1').remaining).toBe(3)
  })

  test('but not under a configuration of envoyproxy/ratelimit', async () => {
    const descriptors = [
      { key: 'remote_address', rate_limit: { unit: 'day', requests_per_unit: 5 } },
    ]
    const files = [
      { source: 'a', document: createValueDocument({ domain: 'gateway', descriptors }) },
    ]
    const node = new MemoryNode(
      addConfig(NO_RULES, compileConfig('a', files, { mergesDomains: false }), 'a'),
    )
    const rule = 'gateway.remote_address.day'
    const editor = new LimitEditor(memoryLimits(node))
    // A pattern makes the node build its rules again.
    for (const key of ['2001:db8::8', '192.0.2.*'])
      await editor.set({ rule, key, limits: BLOCK }, ABOUT)
    const answers = NETWORK.map((key) => node.check({ rule, key }) as RuleAnswer)
    expect(admitted(answers)).toBe(49)
  })
})

test.for([
  ['192.0.2.3', '192.0.2.3'],
  ['::ffff:192.0.2.3', '192.0.2.3'],
  ['0:0:0:0:0:FFFF:C000:203', '192.0.2.3'],
  ['2001:DB8:0:0:1:2:3:4', '2001:db8::/64'],
  ['[2001:db8::8]:443', '2001:db8::/64'],
  ['fe80::1%eth0', 'fe80::/64'],
  ['::1', '::/64'],
  // These are ids, or come from a translator that gives all clients of IPv4 one network.
  ...[
    '12::34',
    '::5',
    '20:00:00:25:b5:00:00:0f',
    '64:ff9b::c000:203',
    '2001:db8::8/128',
    '2024:01:x',
  ].map((text) => [text, text]),
] as [string, string][])('the value %s has the key %s', ([value, key]) => {
  const node = nodeWith({ key: '{header.a}', mode: 'shadow' })
  expect(ask(node, { headers: { a: value } }).matched?.key).toBe(key)
  expect(name(node, value).matched?.key).toBe(key)
})

describe('a prefix after a name', () => {
  test.for([
    ['192.0.2.3:51234', '192.0.2.0/24'],
    ['[2001:db8:1:2::3]:443', '2001:db8:1::/48'],
    ['198.51.100.1, 192.0.2.3', '192.0.2.0/24'],
    ['unknown', undefined],
  ])('reads %s as %s', ([value = '', key]) => {
    const answer = ask(nodeWith({ key: '{header.a/24,48}' }), { headers: { a: value } })
    expect([answer.matched?.key, answer.missing]).toEqual([key, key ? undefined : 'header.a/24,48'])
  })

  test.for(['app.kubernetes.io/name', 'api/2'])('is not part of %s', (text) => {
    const node = nodeWith({ key: `{descriptor.${text}}` })
    expect(ask(node, { descriptors: { [text]: 'shop' } }).matched?.key).toBe('shop')
  })

  test.for([
    ['{header.a/x}', 'write {header.a/24,64}'],
    ['{descriptor.a/64}', 'write {descriptor.a/24,64}'],
    ['{descriptor.a/32, 64}', 'write {descriptor.a/24,64}'],
    ['{query.a/64,32}', 'at most 32 bits'],
  ])('is refused in %s', ([key, message]) => {
    expect(() => nodeWith({ key })).toThrow(message)
  })
})

describe('the block of an address blocks its visitor', () => {
  const SPELLINGS = [
    ['2001:db8::8', '2001:db8::9', '2001:db8:1::8'],
    ['2001:0DB8:0:0:0:0:0:8', '2001:db8::9', '2001:db8:1::8'],
    ['192.0.2.3', '::ffff:192.0.2.3', '192.0.2.4'],
    ['::ffff:192.0.2.3', '192.0.2.3', '192.0.2.4'],
  ] as const

  test.for(SOURCES)('under %j', async ([rule, facts]) => {
    for (const [key, visitor, stranger] of SPELLINGS) {
      const [inFile, atRunTime] = [
        nodeWith(rule, [{ rule: 'r', key, limits: BLOCK }]),
        nodeWith(rule),
      ]
      await new LimitEditor(memoryLimits(atRunTime)).set({ rule: 'r', key, limits: BLOCK }, ABOUT)
      for (const node of [inFile, atRunTime]) {
        const reasons = [visitor, stranger].map((address) => ask(node, facts(address)).reason)
        expect(reasons, key).toEqual(['blocked', 'under_limit'])
      }
    }
  })

  test.for([{}, { key: '{ip}' }, { key: '{ip/24,48}' }])(
    'for middleware, under %j',
    async (rule) => {
      const node = nodeWith(rule)
      const editor = new LimitEditor(memoryLimits(node))
      for (const key of ['2001:db8::8', '::ffff:192.0.2.3', '::1'])
        await editor.set({ rule: 'r', key, limits: BLOCK }, ABOUT)
      const keys = ['2001:db8::/64', '192.0.2.3/32', '::/64', '2001:db9::/64']
      expect(keys.map((key) => name(node, key).allowed)).toEqual([false, false, false, true])
    },
  )
})

test('a path is reset in any spelling', async () => {
  const node = nodeWith({ key: '{path}' })
  ask(node, { path: '/reports' })
  await node.adjust('reset', { rule: 'r', key: '/Reports/', cost: 0 })
  expect([name(node, '/REPORTS').remaining, ask(node, { path: '/reports' }).remaining]).toEqual([
    4, 3,
  ])
})

describe.for([
  ['{descriptor.user}:{ip}', 'ann:2001:db8::8'],
  ['{ip}:{descriptor.user}', '2001%3Adb8%3A%3A8:ann'],
  ['{descriptor.user}:{ip/24,48}', 'ann:2001:db8::8'],
  ['{descriptor.user}:{path}', 'ann:/Reports'],
  ['from {ip} to {path}.', 'from 2001:db8::8 to /Reports.'],
] as const)('under %s, the key %s stands for its visitor and path', ([template, key]) => {
  const facts = { ip: '2001:db8::9', path: '/REPORTS/', descriptors: { user: 'ann' } }

  test('in a check and a reset', async () => {
    const node = nodeWith({ key: template })
    expect([ask(node, facts).remaining, name(node, key).remaining]).toEqual([4, 3])
    await node.adjust('reset', { rule: 'r', key, cost: 0 })
    expect(ask(node, facts).remaining).toBe(4)
  })

  test('in a block', async () => {
    const node = nodeWith({ key: template })
    await new LimitEditor(memoryLimits(node)).set({ rule: 'r', key, limits: BLOCK }, ABOUT)
    expect(ask(node, facts).reason).toBe('blocked')
  })
})

test.for([
  ['192.0.2.3', '192.0.2.3/32'],
  ['192.0.2.3/32', '192.0.2.3'],
  ['2001:db8::8', '2001:db8::/64'],
  ['2001:db8::/64', '2001:db8::8'],
  ['2001:db8::8', '2001:db8::9'],
] as const)('a visitor with limits for %s is blocked as %s', async ([first, second]) => {
  const node = nodeWith({})
  const editor = new LimitEditor(memoryLimits(node))
  await editor.set({ rule: 'r', key: first, limits: [{ rate: '9/h' }] }, ABOUT)
  expect(name(node, second).limit).toBe(9)
  await editor.set({ rule: 'r', key: second, limits: BLOCK }, ABOUT)
  expect([first, second].map((key) => name(node, key).reason)).toEqual(['blocked', 'blocked'])
})

test('a node that stores only hashes blocks the visitor, too', async () => {
  const node = nodeWith({})
  const limits = Object.assign(memoryLimits(node), { hashesKeys: true })
  const entry = { rule: 'r', key: '2001:db8::8', limits: BLOCK }
  expect(await new LimitEditor(limits).set(entry, ABOUT)).toHaveProperty('limit.key_hash')
  expect(name(node, '2001:db8::/64').reason).toBe('blocked')
})

describe('limits that are stored under the id of one spelling', () => {
  async function nodeWithStored(rule: object, entries: Record<string, string>, hashes = false) {
    const node = nodeWith(rule)
    const limits = memoryLimits(node)
    for (const [key, rate] of Object.entries(entries)) {
      const id = LIMIT_IDS.exactIdOf({ kind: 'key', name: 'r', key }, limits.rule('r')) as string
      const subject = hashes ? { key_hash: LIMIT_IDS.hashOf(id) } : { key }
      const value = JSON.stringify({ rule: 'r', ...subject, limits: [{ rate }] })
      await limits.store.write([{ id, value }], ABOUT)
    }
    await limits.settled()
    const remove = (key: string) =>
      new LimitEditor(limits).remove(limits.idOf({ kind: 'key', name: 'r', key }), ABOUT)
    return { node, remove }
  }

  test('apply to the visitor, and any of its addresses removes them', async () => {
    const { node, remove } = await nodeWithStored({}, { '2001:db8::8': '0/s' })
    const keys = ['2001:db8::8', '2001:db8::9', '2001:db8::/64']
    expect(admitted(keys.map((key) => name(node, key)))).toBe(0)
    expect(await remove('2001:db8::7')).toMatchObject({ type: 'edited' })
    expect(admitted(keys.map((key) => name(node, key)))).toBe(3)
  })

  test.for([false, true])('stay with their address (only hashes: %s)', async (hashes) => {
    const rates = { '2001:db8::8': '0/s', '2001:db8::9': '9/h' }
    const { node, remove } = await nodeWithStored({ key: '{ip}' }, rates, hashes)
    expect(Object.keys(rates).map((ip) => ask(node, { ip }).limit)).toEqual([0, 9])
    await remove('2001:db8::8')
    expect(ask(node, { ip: '2001:db8::8' }).allowed).toBe(true)
  })

  test('apply to all spellings of a path', async () => {
    const { node } = await nodeWithStored({ key: '{path}' }, { '/Reports/': '9/h' })
    expect(['/Reports/', '/reports'].map((path) => ask(node, { path }).limit)).toEqual([9, 9])
  })
})

test.for([
  ['{ip}', '2001:db8::/120', { ip: '2001:db8::8' }],
  ['{ip}', '2001:db8::*', { ip: '2001:db8::8' }],
  ['{path}', '/Reports/*', { path: '/reports/A/' }],
  ['{method}:{path}', 'GET:/Reports', { method: 'GET', path: '/REPORTS/' }],
  ['{ip}:{path}', '*:/Reports/*', { ip: '2001:db8::8', path: '/REPORTS/a' }],
  ['{method}:{ip}', 'GET:2001:db8::8', { method: 'GET', ip: '2001:db8::8' }],
] as const)('under %s, the override of %s applies to %j', ([template, key, facts]) => {
  const node = nodeWith({ key: template }, [{ rule: 'r', key, limits: [{ rate: '9/h' }] }])
  expect(ask(node, facts).limit).toBe(9)
})

describe('a quota is also counted under the exact spelling', () => {
  const key = '2001:db8::8'
  const MONTHLY = { key: '{ip}', limits: [{ rate: '10/month' }] }
  const takeExactly = (node: MemoryNode, cost: number, text = key) =>
    node.driver.check({ rule: 'r', key: text, cost }) as unknown as RuleAnswer
  const left = (node: MemoryNode) =>
    [key, '2001:db8::/64'].map((text) => takeExactly(node, 0, text).remaining)

  test.for([
    ['{ip}', key, { ip: key }],
    ['{path}', '/Reports/', { path: '/Reports/' }],
    ['{header.a}', '::ffff:192.0.2.3', { headers: { a: '::ffff:192.0.2.3' } }],
  ] as const)('under %s, so the usage of %s carries over', ([template, text, facts]) => {
    const node = nodeWith({ ...MONTHLY, key: template })
    takeExactly(node, 7, text)
    expect(ask(node, facts).remaining).toBe(2)
    expect(admitted(NETWORK.map(() => ask(node, facts)))).toBe(2)
    expect(takeExactly(node, 0, text).remaining).toBe(0)
  })

  test('but no rate', () => {
    const node = nodeWith({ key: '{ip}' })
    ask(node, { ip: key })
    expect(left(node)).toEqual([5, 4])
  })

  test('and a refusal by either key, or by another rule, takes nothing', () => {
    const other = { name: 'other', key: '{rule}', limits: [{ rate: '1/h' }] }
    const node = new MemoryNode(parseRulesValue([{ name: 'r', ...MONTHLY }, other]))
    expect(admitted(NETWORK.map(() => ask(node, { ip: key })))).toBe(1)
    expect(left(node)).toEqual([9, 9])
    takeExactly(node, 5)
    expect([name(node, key, { cost: 5 }).allowed, ...left(node)]).toEqual([false, 4, 9])
    takeExactly(node, 8, '2001:db8::/64')
    expect([name(node, key, { cost: 2 }).allowed, ...left(node)]).toEqual([false, 4, 1])
  })

  test('and adjustments change both keys once', async () => {
    const node = nodeWith(MONTHLY)
    await node.adjust('penalise', { rule: 'r', key, cost: 6 })
    await node.adjust('refund', { rule: 'r', key, cost: 2 })
    expect(left(node)).toEqual([6, 6])
    await node.adjust('reset', { rule: 'r', key, cost: 0 })
    expect(left(node)).toEqual([10, 10])
  })

  test.for([1, 8])(
    'and a reservation that is settled with %i counts so under both',
    async (used) => {
      const node = nodeWith(MONTHLY)
      const { id } = (await node.reserve({ rule: 'r', key, cost: 5 }, undefined)) as { id: string }
      expect(await node.settle(id, used)).toMatchObject({ answer: { remaining: 10 - used } })
      expect(left(node)).toEqual([10 - used, 10 - used])
    },
  )

  test.for(['2001:db8::/64', '2001:db8::9'])('until the visitor is reset as %s', async (text) => {
    const node = nodeWith(MONTHLY)
    expect(admitted(NETWORK.map(() => ask(node, { ip: key })))).toBe(10)
    await node.adjust('reset', { rule: 'r', key: text, cost: 0 })
    expect(admitted(NETWORK.map(() => ask(node, { ip: key })))).toBe(10)
  })

  test('and a grant raises both, once for all addresses of the visitor', async () => {
    const node = nodeWith(MONTHLY)
    const editor = new GrantEditor(memoryLimits(node), node.driver)
    for (const text of [key, '2001:db8::9'])
      await editor.grant({ rule: 'r', key: text, id: 'ticket-1', amount: 3 }, ABOUT)
    expect(admitted(NETWORK.map(() => ask(node, { ip: key })))).toBe(13)
  })

  test('and a grant that is stored as the hash of one address adds to those of its visitor', async () => {
    const node = nodeWith(MONTHLY)
    const limits = Object.assign(memoryLimits(node), { hashesKeys: true })
    const id = LIMIT_IDS.exactIdOf({ kind: 'key', name: 'r', key }, limits.rule('r')) as string
    const grant = { id: 'old', rule: 'r', key_hash: LIMIT_IDS.hashOf(id), amount: 3, per: 'month' }
    const value = JSON.stringify({ grant: { ...grant, expires: '1970-02-01T00:00:00.000Z' } })
    await limits.store.write([{ id, value }], ABOUT)
    await limits.settled()
    expect(ask(node, { ip: key }).limit).toBe(13)
    await new GrantEditor(limits, node.driver).grant(
      { rule: 'r', key, id: 'new', amount: 5 },
      ABOUT,
    )
    expect(ask(node, { ip: key }).limit).toBe(18)
  })

  test('and Envoy refunds both, and gets its quota from both', async () => {
    const match = { domain: 'shop', descriptor: { remote_address: '*' } }
    const node = nodeWith({ ...MONTHLY, match, key: '{descriptor.remote_address}' })
    const entries = [{ key: 'remote_address', value: key }]
    for (const more of [{ hitsAddend: 5 }, { hitsAddend: 2, isNegativeHits: true }]) {
      const call = { domain: 'shop', descriptors: [{ entries, ...more }], hitsAddend: 0 }
      await node.envoyLimits().shouldRateLimit(call)
    }
    expect(left(node)).toEqual([7, 7])
    const { limits } = findBucketLimits(node.book, 'shop', entries, false, node.nowMs)
    expect(limits).toMatchObject([{ key: '2001:db8::/64' }, { key }])
  })

  test('and the usage shows the larger count, not the sum', async () => {
    const node = nodeWith(MONTHLY)
    takeExactly(node, 4)
    ask(node, { ip: key })
    const read = () => node.checks.usage({ rule: 'r', keys: [key] })
    expect(await read()).toMatchObject([{ key, usage: [{ used: 5 }] }])
    node.nowMs = Date.UTC(1970, 1, 2)
    name(node, '2001:db8::9')
    expect(await read()).toMatchObject([{ usage: [{ used: 1, previous: { used: 5 } }] }])
  })
})
