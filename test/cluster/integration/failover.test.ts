import { describe, expect, it } from 'vitest'
import { GOSSIP_INTERVAL_MS, SUSPECT_MISSED_HEARTBEATS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, UNDER_SHARE, VirtualCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey, preferenceListOf } from '../owned-key.ts'

/** Maximum duration of a check, whatever happens to the network. */
const DEADLINE_MS = 600

/** A key whose preference list ends with this node. */
function keyLastAt(cluster: VirtualCluster, id: NodeId): string {
  for (let number = 0; ; number++) {
    const key = `key-${number}`
    if (preferenceListOf(cluster, key, id).at(-1) === id) return key
  }
}

/** How long the answer takes. */
function measure(cluster: VirtualCluster, id: NodeId, key: string) {
  const startMs = cluster.nowMs
  const answer = cluster.check(id, { key })
  return { answer, tookMs: cluster.nowMs - startMs }
}

describe('a check (invariant 13)', () => {
  it.each([3, 5, 9])('is answered in time on a node that loses %d nodes at once', (nodes) => {
    const cluster = settledCluster({ nodes })
    const key = keyLastAt(cluster, n1)
    cluster.network.isolate(n1)
    const { answer, tookMs } = measure(cluster, n1, key)
    expect(tookMs).toBeLessThanOrEqual(DEADLINE_MS)
    expect(answer).toMatchObject({ allowed: true, consistency: 'degraded' })
    expect(answer.overshootBound).toBeGreaterThan(0)
  })

  it('says which share of its limit this side of the partition may admit', () => {
    const { cluster, key } = clusterWithKey(UNDER_SHARE)
    expect(measure(cluster, n1, key).answer).toMatchObject({ consistency: 'exact', weight: 1 })
    cluster.network.isolate(n1)
    cluster.advance((SUSPECT_MISSED_HEARTBEATS + 1) * GOSSIP_INTERVAL_MS)
    const { answer } = measure(cluster, n1, key)
    expect(answer).toMatchObject({ decidedBy: 'owner', consistency: 'partitioned', weight: 1 / 3 })
    const far = measure(cluster, n2, key).answer
    expect(far).toMatchObject({ decidedBy: 'replica', consistency: 'partitioned', weight: 2 / 3 })
  })

  it('is answered immediately on a node whose peers have all been killed', () => {
    const cluster = settledCluster()
    const key = keyLastAt(cluster, n1)
    for (const id of cluster.ids.slice(1)) cluster.kill(id)
    cluster.advance(5)
    const { answer, tookMs } = measure(cluster, n1, key)
    expect(tookMs).toBe(0)
    expect(answer).toMatchObject({ allowed: true, consistency: 'exact' })
  })

  it('fails over within the same turn in which the link to its owner is lost', () => {
    const { cluster, key } = clusterWithKey()
    cluster.network.isolate(n1)
    const pending = cluster.ask(n2, { key })
    cluster.advance(20)
    expect(pending()).toBeUndefined()
    cluster.network.healAll()
    cluster.kill(n1)
    cluster.advance(4)
    expect(pending()?.allowed).toBe(true)
  })

  it('is answered while the node joins, and while it leaves', () => {
    const cluster = new VirtualCluster()
    expect(measure(cluster, n1, 'key').answer.decidedBy).toBe('replica')
    cluster.settle()
    const key = cluster.keyOwnedBy(n1)
    cluster.node(n1).leave(cluster.nowMs)
    cluster.pump()
    cluster.advance(5)
    const { answer, tookMs } = measure(cluster, n1, key)
    expect(tookMs).toBeLessThan(20)
    expect(answer).toMatchObject({ decidedBy: 'owner', consistency: 'exact' })
    expect(answer.owner).not.toBe('n1')
  })
})

describe('a late answer (invariant 25)', () => {
  it('changes no earlier answer and completes no other check', () => {
    const { cluster, key } = clusterWithKey()
    const delay = { minMs: 200, maxMs: 200 }
    cluster.network.setDelay(n1, n2, delay)
    cluster.network.setDelay(n2, n1, delay)
    const pending = cluster.ask(n2, { key })
    cluster.pump()
    cluster.until(() => pending() !== undefined, DEADLINE_MS)
    const firstAnswer = pending()
    expect(firstAnswer?.decidedBy).toBe('replica')
    const before = cluster.events(n2).length
    cluster.advance(1_000)
    const since = cluster.events(n2).slice(before)
    // The second answer is that to the request to give the tokens back.
    expect(
      since.filter((event) => event.type === 'forward_result').map(({ result }) => result),
    ).toEqual(['late', 'late'])
    expect(pending()).toBe(firstAnswer)
    expect(cluster.node(n2).replica.pending).toBe(0)
  })
})

it('a check that two nodes decide takes its tokens once', () => {
  const { cluster, key } = clusterWithKey(UNDER_SHARE)
  cluster.stop(n1)
  const pending = cluster.ask(n2, { key, cost: 40 })
  cluster.until(() => pending() !== undefined, DEADLINE_MS)
  expect(pending()).toMatchObject({ allowed: true, decidedBy: 'replica' })
  cluster.resume(n1)
  cluster.advance(50)
  const { remaining } = cluster.check(n2, { key, cost: 0 })
  expect(remaining).toBeGreaterThanOrEqual(60)
  expect(remaining).toBeLessThanOrEqual(80)
})

describe('a probe', () => {
  it('of a peer that does not answer delays one check at a time', () => {
    const { cluster, key } = clusterWithKey()
    cluster.network.isolate(n1)
    const slow: number[] = []
    for (let check = 0; check < 100; check++) {
      const { tookMs } = measure(cluster, n2, key)
      if (tookMs >= 100) slow.push(check)
      cluster.advance(10)
    }
    // The failures that open the circuit breaker, and then one probe per 250 ms or more.
    expect(slow.length).toBeLessThan(20)
    expect(slow.slice(0, 3)).toEqual([0, 1, 2])
  })
})
