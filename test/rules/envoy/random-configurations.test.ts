import { expect, test } from 'vitest'
import { type Random, seededRandom } from '../../../cluster/random.ts'
import { prepareCheck } from '../../../src/protocols/envoy/descriptor-check.ts'
import { factsOf } from '../../../src/protocols/envoy/envoy-limits.ts'
import type { Descriptor } from '../../../src/protocols/envoy/protocol.ts'
import type { Matched } from '../../../src/rules/book/find-limits.ts'
import { buildRules } from '../../../src/rules/envoy/build-rules.ts'
import { buildLevel } from '../../../src/rules/envoy/build-tree.ts'
import type { DescriptorShape } from '../../../src/rules/envoy/config-schema.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

// The rules of a configuration must have the same limit for each descriptor as the tree, which is
// searched level by level.

const KEYS = ['a', 'b']
const VALUES = ['', 'x', 'xy', 'xyz', 'x*', 'xy*', '*', 'z', 'x*z', '*yz', '*z*']
const ASKED = ['x', 'xy', 'xyz', 'xyzz', 'xzyz', 'xz', 'z', 'yz', 'zyy', '']
const UNITS = ['minute', 'hour']

function randomDescriptors(random: Random, levels: number): DescriptorShape[] {
  const pick = <T>(list: readonly T[]) => list[random.nextInt(list.length)] as T
  const descriptors = new Map<string, DescriptorShape>()
  for (let count = random.nextInt(6) + 1; count > 0; count--) {
    const [key, value] = [pick(KEYS), pick(VALUES)]
    const limit = { unit: pick(UNITS), requests_per_unit: random.nextInt(90) + 1 }
    descriptors.set(`${key}=${value}`, {
      key: `${key}${levels}`,
      ...(value !== '' && { value }),
      ...(random.nextInt(3) > 0 && { rate_limit: limit }),
      ...(levels > 1 && { descriptors: randomDescriptors(random, levels - 1) }),
    })
  }
  return [...descriptors.values()]
}

/** The limits of the rules that count the descriptor. */
function limitsOf({ counter, limits, rule }: Matched): readonly string[] {
  const own = typeof rule.limits === 'object' && !('template' in rule.limits) ? rule.limits : []
  return counter === undefined ? [] : (limits ?? own).map(({ rate }) => JSON.stringify(rate))
}

test('rules find the same limits as the tree', () => {
  const random = seededRandom(1)
  let limited = 0
  for (let round = 0; round < 40; round++) {
    const descriptors = randomDescriptors(random, 3)
    const level = buildLevel(descriptors)
    const shape = buildRules(new Map([['d', level]]))
    if (shape.rules.length === 0) continue
    const book = parseRulesValue(shape)
    for (let asked = 0; asked < 50; asked++) {
      const entries = Array.from({ length: random.nextInt(3) + 1 }, (_, index) => ({
        key: `${KEYS[random.nextInt(2)]}${3 - index}`,
        value: ASKED[random.nextInt(ASKED.length)] ?? '',
      }))
      const descriptor: Descriptor = { entries }
      const check = prepareCheck('d', level, descriptor, 1)
      const expected = 'counted' in check ? check.counted?.currentLimit : undefined
      const found = book.resolve(factsOf('d', descriptor), 0).matched.flatMap(limitsOf)
      const counts = found.map((text) => JSON.parse(text).count)
      const place = JSON.stringify({ entries, descriptors })
      expect(counts, place).toEqual(expected === undefined ? [] : [expected.requestsPerUnit])
      limited += counts.length
    }
  }
  expect(limited).toBeGreaterThan(300)
})
