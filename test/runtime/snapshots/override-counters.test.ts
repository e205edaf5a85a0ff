import { describe, expect, test } from 'vitest'
import { seededRandom } from '../../../cluster/random.ts'
import type { Counts } from '../../../crdt/counts.ts'
import { withInternalRules } from '../../../src/core/limiter/settlement.ts'
import { Node } from '../../../src/core/node/node.ts'
import { parseRulesValue } from '../../../src/rules/load.ts'
import type { RuleBook } from '../../../src/rules/rule-book.ts'
import { loadCountsOfOverrides } from '../../../src/runtime/snapshots/override-counters.ts'
import { memberRecord, nodeOptions } from '../../support/nodes.ts'

const NOW_MS = 1_700_000_000_000
const book = bookWith('100/h')
const monthlyBook = bookWith('100/month')

function bookWith(rate: string): RuleBook {
  const rules = {
    version: 1,
    rules: [{ name: 'per-user', limits: [{ rate: '10/h' }] }],
    overrides: [{ rule: 'per-user', key: 'acme', limits: [{ rate }] }],
  }
  return parseRulesValue(rules, { nowMs: NOW_MS, onWarning: () => undefined })
}

function nodeWith({ coreRules }: RuleBook, id = 'n1'): Node {
  const self = memberRecord(id, 'joining')
  const options = nodeOptions(withInternalRules(coreRules), { self, joinsCluster: false })
  return new Node(options, seededRandom(1), NOW_MS)
}

/** Takes tokens of the key with the override. Returns what remains. */
function take(node: Node, rules: RuleBook, cost: number): number {
  const matched = rules.named('per-user', 'acme', () => undefined, NOW_MS)
  const { counter = '', limits } = matched ?? {}
  const answer = node.check({ rule: counter, key: 'acme', cost, limits }, NOW_MS)
  if (answer.type !== 'answer') throw new Error(`not answered: ${JSON.stringify(answer)}`)
  return answer.remaining
}

describe('a node with a snapshot', () => {
  /** The snapshot of a node that has taken 30 tokens of the key with the override. */
  function snapshotOf(rules: RuleBook): readonly Counts[] {
    const writer = nodeWith(rules)
    take(writer, rules, 30)
    return writer.limiter.takeDelta(0, NOW_MS)
  }

  async function restarted(
    rules: RuleBook,
    counts: readonly Counts[],
    { id = 'n2', isFirstNode = true } = {},
  ): Promise<Node> {
    const node = nodeWith(rules, id)
    await loadCountsOfOverrides(
      node.limiter,
      rules,
      { nowMs: () => NOW_MS, isFirstNode },
      async () => {
        for (const message of counts) node.limiter.merge(message, undefined, NOW_MS)
      },
    )
    return node
  }

  test.each([
    ['this release', book, book],
    ['release 0.1.0', book, book.withOverridesAsRules(true)],
    ['release 0.1.0, for a window', monthlyBook, monthlyBook.withOverridesAsRules(true)],
  ])('knows the tokens in use of overrides, as %s has written them', async (_, rules, former) => {
    const node = await restarted(rules, snapshotOf(former))
    expect(take(node, rules, 1)).toBe(69)
    const namesIn = ({ limiter }: Node) => [...limiter.rules].map(({ rule }) => rule.name)
    expect(namesIn(node)).toEqual(namesIn(nodeWith(rules)))
  })

  test('leaves the tokens of buckets to other nodes, which may have later ones', async () => {
    const snapshot = snapshotOf(book.withOverridesAsRules(true))
    const node = await restarted(book, snapshot, { isFirstNode: false })
    expect(take(node, book, 1)).toBe(99)
  })

  test('counts those of windows once, also if several nodes load them', async () => {
    const snapshot = snapshotOf(monthlyBook.withOverridesAsRules(true))
    const first = await restarted(monthlyBook, snapshot)
    const other = await restarted(monthlyBook, snapshot, { id: 'n3', isFirstNode: false })
    for (const counts of other.limiter.takeDelta(0, NOW_MS))
      first.limiter.merge(counts, undefined, NOW_MS)
    expect(take(first, monthlyBook, 1)).toBe(69)
  })
})
