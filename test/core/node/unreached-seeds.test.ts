import { describe, expect, test } from 'vitest'
import { JOIN_TIMEOUT_MS } from '../../../cluster/membership/join-barrier.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { Node } from '../../../src/core/node/node.ts'
import type { CoreNodeOptions } from '../../../src/core/node/node-options.ts'
import { memberRecord, nodeOptions } from '../../support/core/nodes.ts'
import { ruleOf } from '../../support/core/policies.ts'

const START_MS = 1_000_000
const ALONE_MS = JOIN_TIMEOUT_MS + 1_000
const NOW_MS = START_MS + ALONE_MS
const RULE = ruleOf({ rate: { count: 10, periodMs: 1_000 }, burst: 100 })
/** The burst, and what has been refilled since the start. */
const WHOLE_LIMIT = 100 + ALONE_MS / 100

function startAlone(changes: Partial<CoreNodeOptions> = {}, rule: Rule = RULE): Node {
  const options = nodeOptions([rule], { joinsCluster: true, ...changes })
  const node = new Node(options, seededRandom(1), START_MS)
  for (let nowMs = START_MS; nowMs <= NOW_MS; nowMs += TICK_MS) node.tick(nowMs)
  return node
}

const answerOf = (node: Node) => node.check({ rule: 'rule', key: 'a', cost: 1 }, NOW_MS)

describe('a node that has reached none of its seeds', () => {
  test.each<[string, Partial<Rule>]>([
    ['an owner', {}],
    ['a limit for each region', { regions: 'each' }],
  ])('says that others may admit the limit again: %s', (_, changes) => {
    expect(answerOf(startAlone({}, { ...RULE, ...changes }))).toMatchObject({
      allowed: true,
      consistency: 'partitioned',
      overshootBound: WHOLE_LIMIT,
      weight: 1,
    })
  })

  test('counts the limit once for each seed, because each may be alone', () => {
    const node = startAlone({ countUnreachedSeeds: () => 2 })
    expect(answerOf(node)).toMatchObject({ overshootBound: 2 * WHOLE_LIMIT })
  })

  test('has reached the cluster for good when it knows any member', () => {
    const { replica } = startAlone()
    const member = memberRecord('n2', 'active')
    replica.membership.merge(member, NOW_MS)
    replica.tick(NOW_MS)
    replica.membership.expel(member.id, NOW_MS)
    replica.tick(NOW_MS)
    expect(replica.seedContact.unreached).toBe(0)
  })

  test('has not reached it through a worker of its own host', () => {
    const { replica } = startAlone({ isSibling: (name) => name === 'n2' })
    replica.membership.merge(memberRecord('n2', 'active'), NOW_MS)
    replica.tick(NOW_MS)
    expect(replica.seedContact.unreached).toBe(1)
  })
})

test('the first node of a cluster has no seeds, and is exact', () => {
  const node = startAlone({ joinsCluster: false })
  expect(answerOf(node)).toMatchObject({ consistency: 'exact', overshootBound: 0 })
})
