import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey } from '../owned-key.ts'

// Limits change in a cluster, node by node, while a key is in use.

const HOUR_MS = 3_600_000

const perHour = (count: number, burst = count): Rule => ({
  name: 'demo',
  limits: [{ rate: { count, periodMs: HOUR_MS }, burst }],
})

/** The first change keeps the slices equal, the second does not. */
describe.each([
  ['a limit twice as high', perHour(200)],
  ['a smaller burst', perHour(100, 60)],
])('%s', (_, after) => {
  const burst = after.limits[0]?.burst ?? 0

  function start() {
    const { cluster, key } = clusterWithKey({ rules: [perHour(100)] })
    const check = (node: NodeId, cost: number) => cluster.check(node, { key, cost })
    expect(check(n2, 40)).toMatchObject({ allowed: true, remaining: 60 })
    cluster.advance(1_000)
    const change = (node: NodeId) => cluster.node(node).changeRules([after], cluster.nowMs)
    return { cluster, check, change }
  }

  test('keeps the consumed tokens, whichever node gets the new rules first', () => {
    for (const order of [
      [n1, n2, n3],
      [n3, n2, n1],
    ]) {
      const { cluster, check, change } = start()
      for (const node of order) {
        change(node)
        cluster.advance(300)
        expect(check(n2, 1)).toMatchObject({ allowed: true })
      }
      cluster.advance(1_000)
      for (const node of cluster.ids) expect(check(node, 0).remaining).toBe(burst - 43)
    }
  })

  test('keeps them if the owner dies right after its change', () => {
    const { cluster, check, change } = start()
    for (const node of cluster.ids) change(node)
    cluster.kill(n1)
    cluster.advance(10)
    const { remaining } = check(n2, 0)
    expect(remaining).toBeLessThanOrEqual(burst - 40)
    expect(remaining).toBeGreaterThanOrEqual(burst - 40 - burst / 8)
  })

  test('keeps them if the owner dies before the other nodes get the new rules', () => {
    const { cluster, check, change } = start()
    change(n1)
    cluster.advance(200)
    cluster.kill(n1)
    cluster.advance(10)
    for (const node of cluster.ids.slice(1)) change(node)
    expect(check(n2, 0).remaining).toBeLessThanOrEqual(burst - 40)
  })
})

test('a cached refusal ends with the limit that caused it', () => {
  const cluster = settledCluster({ rules: [perHour(1)] })
  const request = { key: cluster.keyOwnedBy(n1) }
  cluster.check(n2, request)
  expect(cluster.check(n2, request)).toMatchObject({ allowed: false })
  expect(cluster.check(n2, request)).toMatchObject({ allowed: false, decidedBy: 'cache' })
  for (const node of cluster.ids) cluster.node(node).changeRules([perHour(3)], cluster.nowMs)
  expect(cluster.check(n2, request)).toMatchObject({ allowed: true, remaining: 1 })
})

test('a rule that its owner does not know yet is decided by the node that gets the check', () => {
  const cluster = settledCluster({ rules: [perHour(5)] })
  const fresh: Rule = { ...perHour(10), name: 'fresh' }
  const both = [perHour(5), fresh]
  cluster.node(n2).changeRules(both, cluster.nowMs)
  const check = (node: NodeId, cost: number) =>
    cluster.check(node, { rule: 'fresh', key: cluster.keyOwnedBy(n1), cost })
  expect(check(n2, 4)).toMatchObject({ allowed: true, decidedBy: 'replica' })
  for (const node of cluster.ids) cluster.node(node).changeRules(both, cluster.nowMs)
  cluster.advance(6_000)
  for (const node of cluster.ids) {
    expect(check(node, 0).remaining).toBe(6)
  }
})
