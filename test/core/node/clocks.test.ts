import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { VirtualCluster } from '../../support/core/virtual-cluster.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`)
const LIMIT = 10

const per = (periodMs: number) => ({ rate: { count: LIMIT, periodMs }, burst: LIMIT })
const rulesOf = (...limits: Rule['limits']): Rule[] => [{ name: 'demo', limits }]

/** Asks until each key is refused. Returns the most that one key has got. */
function mostAdmitted(cluster: VirtualCluster, id: NodeId): number {
  const admitted = KEYS.map((key) => {
    let tokens = 0
    while (tokens < 3 * LIMIT && cluster.check(id, { key }).allowed) tokens += 1
    return tokens
  })
  return Math.max(...admitted)
}

describe('a cluster keeps its counts and debts while its nodes are replaced', () => {
  const SEPTEMBER_2039_MS = 2 ** 41
  test.each([
    ['before 7 September 2039', SEPTEMBER_2039_MS - DAY_MS],
    ['across that date', SEPTEMBER_2039_MS - 3_000],
    ['after it', SEPTEMBER_2039_MS + DAY_MS],
    ['in the year 9999', Date.UTC(9999, 0)],
  ])('%s', (_, startMs) => {
    const cluster = new VirtualCluster({ rules: rulesOf(per(DAY_MS)), startMs })
    cluster.settle()
    expect(mostAdmitted(cluster, n1)).toBe(LIMIT)
    for (const id of [n1, n2, n3]) {
      cluster.adjust(id, 'penalise', { key: `debtor of ${id}`, cost: 2 * LIMIT })
      cluster.advance(1_500)
      cluster.kill(id)
      cluster.advance(100)
      cluster.start(id)
      cluster.settle()
    }
    expect(mostAdmitted(cluster, n2)).toBe(0)
    expect(cluster.check(n2, { key: 'debtor of n3' }).retryAfterMs).toBeGreaterThan(DAY_MS)
    expect(cluster.check(n3, { key: 'new' })).toMatchObject({ allowed: true, consistency: 'exact' })
  })
})
