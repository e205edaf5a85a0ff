import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../src/limiter/policy.ts'
import { n1, n2 } from '../../support/nodes.ts'
import {
  ALIGNED,
  CONCURRENCY,
  FIRST_HIT,
  LEAKY,
  limitBy,
  policyOf,
  SLIDING,
} from '../../support/policies.ts'
import { settledCluster, type VirtualCluster } from '../../support/virtual-cluster.ts'

const HOUR_MS = 3_600_000

const HOURLY = policyOf(10, HOUR_MS, 10)

const LIMITS: readonly (readonly [string, readonly LimitPolicy[]])[] = [
  ['token bucket', [HOURLY]],
  ['leaky bucket', [limitBy(LEAKY, 10, HOUR_MS)]],
  ['sliding window', [limitBy(SLIDING, 10, HOUR_MS)]],
  ['concurrency', [limitBy(CONCURRENCY, 10, HOUR_MS)]],
  ['aligned window', [limitBy(ALIGNED, 10, HOUR_MS)]],
  ['window from the first hit', [limitBy(FIRST_HIT, 10, HOUR_MS)]],
  ['slow and a fast limit', [policyOf(100, 1_000, 100), HOURLY]],
]

describe.each(LIMITS)('an owner that stands still, %s', (_, limits) => {
  /** The owner decides a check only after another node has decided it. */
  function decideTwice(cluster: VirtualCluster, key: string, cost: number): void {
    cluster.stop(n1)
    expect(cluster.check(n2, { key, cost })).toMatchObject({ allowed: true, decidedBy: 'replica' })
    cluster.advance(350)
    cluster.resume(n1).catchUp()
    cluster.advance(100)
  }

  test('gives back exactly the tokens that another node has taken', () => {
    const cluster = settledCluster({ rules: [{ name: 'demo', limits }] })
    const key = cluster.keyOwnedBy(n1)
    decideTwice(cluster, key, 4)
    for (const id of cluster.ids) expect(cluster.check(id, { key, cost: 0 }).remaining).toBe(6)
    decideTwice(cluster, key, 1)
    expect(cluster.check(n2, { key, cost: 0 }).remaining).toBe(5)
    expect(cluster.check(n2, { key, cost: 6 }).allowed).toBe(false)
    expect(cluster.check('n3' as NodeId, { key, cost: 5 }).allowed).toBe(true)
  })
})
