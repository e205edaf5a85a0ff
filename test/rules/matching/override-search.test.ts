import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { PatternTable } from '../../../src/rules/book/override-table.ts'
import { buildLevel } from '../../../src/rules/envoy/build-tree.ts'
import { findDescriptorNode } from '../../../src/rules/envoy/descriptor-tree.ts'
import { containsNetwork, parseNetwork } from '../../../src/rules/matching/ip-network.ts'
import { NetworkTable } from '../../../src/rules/matching/network-table.ts'
import { PatternIndex } from '../../../src/rules/matching/pattern-index.ts'
import { RequestIndex } from '../../../src/rules/matching/request-index.ts'
import {
  clientPattern,
  findMismatch,
  hostPattern,
  pathPattern,
  type RequestPattern,
  SegmentedRequest,
} from '../../../src/rules/matching/request-pattern.ts'
import { literalText, matchesText } from '../../../src/rules/matching/wildcard.ts'
import { sampledRuns } from '../../support/quick-sample.ts'
import { request } from '../request.ts'

// Each table and index is compared with a search through a list.

const address = fc.oneof(
  fc.tuple(fc.nat(3), fc.nat(3)).map(([a, b]) => `10.0.${a}.${b}`),
  fc.tuple(fc.nat(3), fc.nat(3)).map(([a, b]) => `2001:db8:${a}::${b}`),
)
const network = fc.oneof(
  address,
  fc
    .tuple(address, fc.nat(32), fc.nat(128))
    .map(([text, v4, v6]) => `${text}/${text.includes(':') ? v6 : v4}`),
)

const many = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 80, size: 'max' })
const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 7 })

test('the smallest network of an address is found', async () => {
  await fc.assert(
    fc.property(many(network), network, fc.nat(3), (texts, client, refused) => {
      const items = texts.map((text, value) => {
        const parsed = parseNetwork(text)
        if (parsed === undefined) throw new Error(text)
        return { network: parsed, isAddress: !text.includes('/'), value }
      })
      const inner = parseNetwork(client)
      if (inner === undefined) throw new Error(client)
      const accepts = (value: number) => value % 4 !== refused
      const expected = items
        .toSorted((a, b) => b.network.bits - a.network.bits)
        .find(({ network: outer, isAddress, value }) => {
          const isInside = containsNetwork(outer, inner)
          return accepts(value) && (isInside || (isAddress && containsNetwork(inner, outer)))
        })
      const table = new NetworkTable(items)
      expect(table.find(inner, accepts)).toBe(expected?.value)
      expect(table.find(inner, accepts)).toBe(expected?.value)
    }),
    { numRuns: sampledRuns(2_000) },
  )
})

test('the matching pattern with the most text is found', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '*'), maxLength: 6 })
  const pattern = fc.tuple(text, text).map(([before, after]) => `${before}*${after}`)
  const key = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 8 })
  await fc.assert(
    fc.property(many(pattern), key, fc.nat(3), (patterns, wanted, refused) => {
      const accepts = (value: number) => value % 4 !== refused
      const items = patterns.map((one, index) => [one, index] as const)
      const expected = items
        .toSorted(([a], [b]) => literalText(b).length - literalText(a).length)
        .find(([one, index]) => accepts(index) && matchesText(one, wanted))
      expect(new PatternTable(items).find(wanted, accepts)).toBe(expected?.[1])
    }),
    { numRuns: sampledRuns(2_000) },
  )
})

test('the index finds each matching pattern once, in the given order', async () => {
  await fc.assert(
    fc.property(many(textOf('a', 'b', '*', '*')), textOf('a', 'b', 'ab', '*'), (patterns, text) => {
      const index = new PatternIndex(patterns.map((pattern, at) => [pattern, at]))
      const expected = [...patterns.keys()].filter((at) => matchesText(patterns[at] ?? '', text))
      expect(index.matching(text)).toEqual(expected)
    }),
    { numRuns: sampledRuns(2_000) },
  )
})

test('an entry of a descriptor gets the first wildcard that fits', async () => {
  const word = textOf('a', '=')
  const wildcard = textOf('a', '=', '*').map((text) => `${text}*`)
  const descriptor = fc.record({ key: fc.oneof(fc.constant('a'), wildcard), value: wildcard })
  await fc.assert(
    fc.property(many(descriptor), fc.oneof(fc.constant('a'), word), word, (all, key, value) => {
      const level = buildLevel(all.map((one, at) => ({ ...one, rate_limit: { name: `${at}` } })))
      const at = all.findIndex((one) => matchesText(one.key, key) && matchesText(one.value, value))
      expect(findDescriptorNode(level, key, value)?.limit?.name ?? '-1').toBe(`${at}`)
    }),
    { numRuns: sampledRuns(1_000) },
  )
})

test('the candidates for a request include every rule that matches it', async () => {
  const joined = (separator: string, ...parts: string[]) =>
    fc.array(fc.constantFrom(...parts), { maxLength: 3 }).map((list) => list.join(separator))
  const rarely = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 })
  const name = fc.constantFrom('x', 'y')
  const path = fc.tuple(fc.constantFrom('/', '**/'), joined('/', 'a', 'B', '*', '**', 'a*', ''))
  const match = fc.record(
    {
      path: fc
        .tuple(path, fc.boolean())
        .map(([text, isLoose]) => pathPattern(text.join(''), isLoose)),
      host: joined('.', 'a', 'b', '*', '**').map(hostPattern),
      client: fc.array(network, { minLength: 1, maxLength: 3 }).map(clientPattern),
      domain: name,
      descriptors: fc
        .array(fc.tuple(name, fc.oneof(fc.constantFrom('a', 'A*', '*', ' b'), network)), {
          maxLength: 2,
        })
        .map((entries) => new Map(entries)),
    },
    { requiredKeys: [] },
  )
  const facts = fc.record({
    path: rarely(
      joined('/', 'a', 'A', 'b', 'B', '..', '', 'a;b', 'a%2fb').map((text) => `/${text}`),
    ),
    host: rarely(joined('', 'a', 'B.', 'a.', ',', ':80')),
    ip: rarely(address),
    domain: rarely(name),
    descriptorKeys: rarely(fc.uniqueArray(name)),
    hasUnorderedKeys: fc.boolean(),
    descriptor: rarely(fc.oneof(fc.constantFrom('a', 'Ab', 'B '), address)).map((it) => () => it),
  })
  await fc.assert(
    fc.property(many<RequestPattern>(match), fc.array(facts), (rules, requests) => {
      const index = new RequestIndex(rules, (rule) => rule)
      for (const given of requests) {
        const segmented = new SegmentedRequest({ ...request({}), ...given })
        const applies = (rule: RequestPattern) => findMismatch(rule, segmented) === undefined
        expect(index.candidates([segmented]).filter(applies)).toEqual(rules.filter(applies))
      }
    }),
    { numRuns: sampledRuns(1_000) },
  )
})
