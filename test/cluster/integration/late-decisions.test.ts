import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const HOUR_MS = 3_600_000

function perHour(algorithm: LimitPolicy['algorithm'], count = 10, burst = count): LimitPolicy {
  const rate = { count, periodMs: HOUR_MS }
  return algorithm === undefined ? { rate, burst } : { rate, burst, algorithm }
}

const LIMITS: readonly (readonly [string, readonly LimitPolicy[]])[] = [
  ['token bucket', [perHour(undefined)]],
  ['leaky bucket', [perHour({ type: 'leaky-bucket' })]],
  ['sliding window', [perHour({ type: 'sliding-window' })]],
  ['concurrency', [perHour({ type: 'concurrency' })]],
  ['aligned window', [perHour({ type: 'fixed-window', opens: 'aligned' })]],
  ['window from the first hit', [perHour({ type: 'fixed-window', opens: 'first-hit' })]],
  [
    'slow and a fast limit',
    [{ rate: { count: 100, periodMs: 1_000 }, burst: 100 }, perHour(undefined)],
  ],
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
