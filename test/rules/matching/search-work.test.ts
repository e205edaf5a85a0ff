import { afterEach, expect, test, vi } from 'vitest'
import { PatternTable } from '../../../src/rules/book/override-table.ts'
import { buildRules } from '../../../src/rules/envoy/build-rules.ts'
import { buildLevel } from '../../../src/rules/envoy/build-tree.ts'
import { findConfigWarnings } from '../../../src/rules/envoy/config-errors.ts'
import { findDescriptorNode } from '../../../src/rules/envoy/descriptor-tree.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { type Network, parseNetwork } from '../../../src/rules/matching/ip-network.ts'
import { NetworkTable } from '../../../src/rules/matching/network-table.ts'
import type { RequestFacts } from '../../../src/rules/matching/request-facts.ts'
import { TextPattern } from '../../../src/rules/matching/text-pattern.ts'
import { request } from '../request.ts'

// The work of a search must not grow with the number of patterns, networks or rules.

const MANY = 2_500
const FEW = 20

const listOf = <T>(length: number, create: (at: number) => T) =>
  Array.from({ length }, (_, at) => create(at))

afterEach(() => vi.restoreAllMocks())

test.each<[string, (at: number) => string]>([
  ['prefix', (at) => `t${at}-*`],
  ['suffix', (at) => `*@t${at}.example`],
  ['infix', (at) => `*:t${at}:*`],
  ['suffix after one prefix', (at) => `user:*@t${at}.example`],
  ['pair of prefix and suffix', (at) => `a${at % 50}-*-b${Math.floor(at / 50)}`],
  ['pair of infixes', (at) => `*:a${at % 50}:*:b${Math.floor(at / 50)}:*`],
])('a key is compared with few patterns if each has its own %s', (_, patternAt) => {
  const table = new PatternTable(listOf(MANY, (at) => [patternAt(at), at] as const))
  const matches = vi.spyOn(TextPattern.prototype, 'matches')
  const accepts = vi.fn(() => true)
  expect(table.find(patternAt(999).replaceAll('*', 'x'), accepts)).toBe(999)
  expect(table.find(patternAt(MANY).replaceAll('*', 'x'), accepts)).toBeUndefined()
  expect(matches.mock.calls.length + accepts.mock.calls.length).toBeLessThan(FEW)
})

test('a descriptor of Envoy is compared with few wildcards', () => {
  const level = buildLevel([
    ...listOf(MANY, (at) => ({ key: 'user', value: `*@t${at}.example` })),
    ...listOf(MANY, (at) => ({ key: 'x-*', value: `t${at}` })),
  ])
  const matches = vi.spyOn(TextPattern.prototype, 'matches')
  expect(findDescriptorNode(level, 'user', 'ann@t999.example')).toBeDefined()
  expect(findDescriptorNode(level, 'x-user', 't999')).toBeDefined()
  expect(matches.mock.calls.length).toBeLessThan(FEW)
})

test('a configuration of Envoy is loaded without comparing each wildcard with each other', () => {
  const limit = { unit: 'day', requests_per_unit: 5 }
  const descriptors = listOf(500, (at) => ({ key: 'path', value: `/t${at}/*`, rate_limit: limit }))
  const matches = vi.spyOn(TextPattern.prototype, 'matches')
  expect(findConfigWarnings({ descriptors })).toEqual([])
  expect(buildRules(new Map([['d', buildLevel(descriptors)]])).overrides).toHaveLength(500)
  expect(matches.mock.calls.length).toBeLessThan(FEW * descriptors.length)
})

test('the addresses inside the network of a visitor are searched only once', () => {
  const items = listOf(MANY, (value) => {
    const network = parseNetwork(`2001:db8::${MANY - value}`) as Network
    return { network, isAddress: true, value }
  })
  const accepts = vi.fn(() => true)
  expect(new NetworkTable(items).find(parseNetwork('2001:db8::/64') as Network, accepts)).toBe(0)
  expect(accepts.mock.calls.length).toBeLessThan(FEW)
})

const bookOf = (matches: readonly object[]) => {
  const limits = [{ rate: '1/s' }]
  const rules = matches.map((match, at) => ({ name: `r${at}`, key: '{rule}', match, limits }))
  return parseRulesValue({ version: 1, rules })
}

test.each<[string, (at: number) => object, Partial<RequestFacts>]>([
  ['path', (at) => ({ path: `/v1/*/r${at}/**`, host: 'a' }), { path: '/v1/a/R7/b', host: 'a' }],
  [
    'host',
    (at) => ({ path: '/**', host: `*.t${at}.example` }),
    { path: '/', host: 'a.t7.example' },
  ],
  ['network', (at) => ({ ip: `10.${at}.0.0/16` }), { ip: '10.7.1.2' }],
  ['descriptor', (at) => ({ descriptor: { plan: `p${at}` } }), { descriptor: () => 'P7' }],
  ['domain', (at) => ({ domain: `d${at}` }), { domain: 'd7' }],
  [
    'entries of a descriptor',
    (at) => ({ domain: 'd', descriptor: { [`k${at}`]: '*' } }),
    { domain: 'd', descriptorKeys: ['k7'], descriptor: () => 'a' },
  ],
])('a request is compared with few rules if each has its own %s', (_, matchAt, facts) => {
  const book = bookOf(listOf(250, matchAt))
  // Each comparison with a rule reads the method.
  const get = vi.fn(() => 'GET')
  const counted = Object.defineProperty({ ...request({}), ...facts }, 'method', { get })
  expect(book.resolve(counted, 0).matched.map(({ rule }) => rule.name)).toEqual(['r7'])
  expect(get.mock.calls.length).toBeLessThan(FEW)
})

test('a client is compared with few networks of a rule', () => {
  const book = bookOf([{ ip: listOf(MANY, (at) => `10.${at >> 8}.${at & 255}.0/24`) }])
  const { address } = parseNetwork('10.0.0.0') as Network
  const match = vi.spyOn(Object.getPrototypeOf(address), 'match')
  expect(book.resolve(request({ ip: '10.9.0.1' }), 0).matched).toHaveLength(1)
  expect(book.resolve(request({ ip: '11.9.0.1' }), 0).matched).toHaveLength(0)
  expect(match.mock.calls.length).toBeLessThan(FEW)
})
