import { expect, test } from 'vitest'
import { FANOUT, turnMsMax } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1 } from '../../support/core/nodes.ts'
import { limitBy, SLIDING } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const BURST = 100
const ROUND_MS = 500

/** A large cluster in which n1 has counts for all peers in each round. */
function start(nodes: number) {
  const rules = [{ name: 'demo', limits: [limitBy(SLIDING, BURST, 30_000)] }]
  const cluster = settledCluster({ nodes, rules, keysMax: 8_192 })
  cluster.advance(5_000)
  const { replica, limiter } = cluster.node(n1)
  const hashOf = (key: string) => limiter.rule('demo')?.hash(key).hi ?? 0
  let number = 0
  const newKey = (): string => {
    const key = `customer ${number++}`
    return replica.membership.placement.owner(hashOf(key)) === n1 ? key : newKey()
  }
  const useNewKeys = () => {
    const keys = Array.from({ length: 100 }, newKey)
    for (const key of keys) cluster.check(n1, { key })
    return keys
  }
  const usedAtReplicas = (key: string) =>
    replica.replicaSets.replicas(hashOf(key)).map((id: NodeId) => {
      const state = cluster.node(id).limiter.rule('demo')
      return state?.useOf(state.hash(key), cluster.nowMs)[0] ?? 0
    })
  return { cluster, newKey, useNewKeys, usedAtReplicas }
}

test.each([12, 24])(
  'one of %i nodes writes to few peers in a round, and to all in turn',
  (nodes) => {
    const { cluster, useNewKeys, usedAtReplicas } = start(nodes)
    const peersByRound: number[] = []
    cluster.onEffects = (id, messages) => {
      const peers = messages.flatMap((one) =>
        one.type === 'send' && ['gossip', 'heartbeat'].includes(one.message.type) ? [one.to] : [],
      )
      if (id === n1 && peers.length > 0) peersByRound.push(new Set(peers).size)
    }
    const first = useNewKeys()
    for (let ms = 0; ms < turnMsMax(ROUND_MS, nodes); ms += ROUND_MS) {
      useNewKeys()
      cluster.advance(ROUND_MS)
    }
    peersByRound.sort((a, b) => a - b)
    expect(peersByRound[peersByRound.length >> 1]).toBe(FANOUT)
    expect(peersByRound.at(-1)).toBeLessThanOrEqual(2 * FANOUT)
    expect(new Set(first.flatMap(usedAtReplicas))).toEqual(new Set([1]))
  },
)

test('replicas never lack more than a tenth of the burst, however late their turn is', () => {
  const { cluster, newKey, useNewKeys, usedAtReplicas } = start(24)
  const key = newKey()
  for (let round = 1; round <= 20; round++) {
    useNewKeys()
    cluster.check(n1, { key, cost: 4 })
    cluster.advance(100)
    expect(4 * round - Math.min(...usedAtReplicas(key))).toBeLessThanOrEqual(BURST / 10)
    cluster.advance(ROUND_MS - 100)
  }
})

test('a node with little load holds no counts back', () => {
  const { cluster, newKey, usedAtReplicas } = start(24)
  const key = newKey()
  cluster.check(n1, { key })
  cluster.advance(600)
  expect(usedAtReplicas(key)).toEqual([1, 1, 1])
})
