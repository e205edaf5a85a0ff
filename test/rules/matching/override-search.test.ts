import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { PatternTable } from '../../../src/rules/book/override-table.ts'
import { containsNetwork, parseNetwork } from '../../../src/rules/matching/ip-network.ts'
import { NetworkTable } from '../../../src/rules/matching/network-table.ts'
import { literalText, matchesText } from '../../../src/rules/matching/wildcard.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

// Both tables are compared with a search through a sorted list.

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

test('the smallest network of an address is found', async () => {
  await fc.assert(
    fc.property(fc.array(network), network, fc.nat(3), (texts, client, refused) => {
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
      expect(new NetworkTable(items).find(inner, accepts)).toBe(expected?.value)
    }),
    { numRuns: sampledRuns(2_000) },
  )
})

test('the matching pattern with the most text is found', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '*'), maxLength: 6 })
  const pattern = fc.tuple(text, text).map(([before, after]) => `${before}*${after}`)
  const key = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 8 })
  await fc.assert(
    fc.property(fc.array(pattern), key, fc.nat(3), (patterns, wanted, refused) => {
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
