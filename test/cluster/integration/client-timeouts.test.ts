import { describe, expect, it } from 'vitest'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, VirtualCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey } from '../owned-key.ts'

/** The default timeout of Envoy, and when it gets its answer. */
const TIMEOUT_MS = 20
const ANSWER_MS = 12

describe('a check whose client has a timeout (invariant 13)', () => {
  it('is decided by the owner if that answers in time', () => {
    const cluster = settledCluster()
    const answer = cluster.check(n2, { key: cluster.keyOwnedBy(n1), timeoutMs: TIMEOUT_MS })
    expect(answer).toMatchObject({ decidedBy: 'owner', consistency: 'exact' })
  })

  it('is decided by a fallback before the timeout while the owner is silent', () => {
    const { cluster, key } = clusterWithKey()
    cluster.stop(n1)
    const startMs = cluster.nowMs
    const answer = cluster.check(n2, { key, timeoutMs: TIMEOUT_MS })
    expect(cluster.nowMs - startMs).toBeLessThanOrEqual(ANSWER_MS)
    expect(answer).toMatchObject({ allowed: true, decidedBy: 'replica', consistency: 'degraded' })
    expect(answer.overshootBound).toBeGreaterThan(0)
  })

  it('does not wait for an owner that has just been too late for another check', () => {
    const { cluster, key } = clusterWithKey()
    cluster.stop(n1)
    cluster.check(n2, { key, timeoutMs: TIMEOUT_MS })
    cluster.advance(ANSWER_MS)
    const startMs = cluster.nowMs
    expect(cluster.check(n2, { key, timeoutMs: TIMEOUT_MS }).consistency).toBe('degraded')
    expect(cluster.nowMs - startMs).toBeLessThan(ANSWER_MS / 2)

    cluster.resume(n1).catchUp()
    cluster.advance(ANSWER_MS)
    expect(cluster.check(n2, { key, timeoutMs: TIMEOUT_MS }).consistency).toBe('exact')
  })

  it('is decided by the node that was asked if all others are silent', () => {
    const { cluster, key } = clusterWithKey()
    for (const id of cluster.ids) if (id !== n2) cluster.stop(id)
    const startMs = cluster.nowMs
    expect(cluster.check(n2, { key, timeoutMs: TIMEOUT_MS }).consistency).toBe('degraded')
    expect(cluster.nowMs - startMs).toBe(ANSWER_MS)
    expect(cluster.events(n2)).toContainEqual({ type: 'fallback', reason: 'deadline' })
  })

  it('gets no further burst from each node while the owner is silent', () => {
    const { cluster, key } = clusterWithKey({ nodes: 9 })
    cluster.stop(n1)
    const asked = cluster.ids.filter((id) => id !== n1)
    const answers = asked.flatMap((id) =>
      Array.from({ length: 50 }, () => cluster.ask(id, { key, timeoutMs: TIMEOUT_MS })),
    )
    cluster.advance(ANSWER_MS)
    const allowed = answers.filter((answer) => answer()?.allowed === true).length
    // The burst is 100. A fallback has the owner's share only if the owner is dead.
    expect(allowed).toBeGreaterThanOrEqual(70)
    expect(allowed).toBeLessThanOrEqual(102)
  })
})

describe('a check with a timeout', () => {
  it('is answered in time by a node that has just started', () => {
    const cluster = new VirtualCluster()
    const startMs = cluster.nowMs
    cluster.check(n1, { key: 'a', timeoutMs: TIMEOUT_MS })
    expect(cluster.nowMs - startMs).toBeLessThanOrEqual(ANSWER_MS)
  })

  it.each([5, 500])('takes no tokens twice if the owner answers %d ms late', (lateMs) => {
    const rate = { count: 100, periodMs: 3_600_000 }
    const { cluster, key } = clusterWithKey({
      rules: [{ name: 'demo', limits: [{ rate, burst: 100 }] }],
    })
    cluster.stop(n1)
    cluster.check(n2, { key, cost: 40, timeoutMs: TIMEOUT_MS })
    cluster.advance(lateMs)
    cluster.resume(n1).catchUp()
    cluster.advance(50)
    // Parts of a token are rounded.
    expect(cluster.check(n2, { key, cost: 0 }).remaining).toBeGreaterThanOrEqual(59)
  })

  it('waits as long as it takes without a timeout', () => {
    const { cluster, key } = clusterWithKey()
    cluster.stop(n1)
    const answer = cluster.ask(n2, { key })
    cluster.advance(2 * TIMEOUT_MS)
    expect(answer()).toBeUndefined()
  })
})
