import { expect, test } from 'vitest'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

/** More than a tenth of the burst, which requests an early flush. */
const COST = 12
const INTERVAL_MS = 100
const ROUNDS = 20
/** The longest time from one tick to the next, plus two hops. */
const GOSSIP_MS_MAX = 560
/** Number of gossip rounds in `TIMES * EVERY_MS`, at 500 ms ±10 %. */
const TICKS_MAX = 5

/**
 * Admits many tokens on n1 repeatedly. Returns how often it gossiped. Checks that the other nodes
 * got the counts quickly each time.
 */
function countGossipRounds(cluster: VirtualCluster): number {
  const key = cluster.keyOwnedBy(n1)
  cluster.authors.length = 0
  for (let round = 0; round < ROUNDS; round++) {
    cluster.check(n1, { key, cost: COST })
    cluster.advance(INTERVAL_MS)
    const counts = cluster.counts(n1, [key])
    expect(counts).not.toEqual([])
    for (const id of [n2, n3]) expect(cluster.counts(id, [key])).toEqual(counts)
  }
  return cluster.authors.filter((author) => author === n1).length
}

test('urgent counts are sent on the links, and gossiped only while a link is missing', () => {
  const cluster = settledCluster()
  cluster.advance(5_000)
  expect(countGossipRounds(cluster)).toBeLessThanOrEqual(TICKS_MAX)

  cluster.network.cut(n1, n3)
  cluster.hangUp(n1, n3)
  cluster.advance(5_000)
  expect(countGossipRounds(cluster)).toBeGreaterThanOrEqual(ROUNDS)
})

test('a node whose link has failed unnoticed gets urgent counts by gossip one tick later', () => {
  const cluster = settledCluster()
  cluster.advance(5_000)
  const key = cluster.keyOwnedBy(n1)
  cluster.network.cut(n1, n3)
  cluster.check(n1, { key, cost: COST })
  cluster.advance(GOSSIP_MS_MAX)
  expect(cluster.counts(n3, [key])).toEqual(cluster.counts(n1, [key]))
  expect(cluster.counts(n3, [key])).not.toEqual([])
})
