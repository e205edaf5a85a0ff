import { expect, test } from 'vitest'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const RULE = { name: 'demo', limits: [{ rate: { count: 10, periodMs: 600_000 }, burst: 10 }] }

test('a check counts once if its owner reads it late, and has left by then', () => {
  const cluster = settledCluster({ nodes: 10, rules: [RULE] })
  cluster.advance(6_000)
  const key = cluster.keyOwnedBy(n2)
  cluster.stop(n2)
  expect(cluster.check(n1, { key })).toMatchObject({ allowed: true, decidedBy: 'replica' })
  cluster.advance(200)
  const { catchUp } = cluster.resume(n2)
  cluster.node(n2).leave(cluster.nowMs)
  catchUp()
  cluster.advance(2_000)
  expect(cluster.check(n1, { key, cost: 0 })).toMatchObject({ remaining: 9 })
})

test('a leaver that has paused starts no comparison', () => {
  const cluster = settledCluster({ nodes: 10, rules: [RULE] })
  cluster.advance(6_000)
  cluster.node(n2).leave(cluster.nowMs)
  cluster.pump()
  cluster.stop(n2)
  cluster.advance(3_000)
  const types = new Set<string>()
  cluster.onEffects = (from, messages) => {
    if (from === n2) for (const { message } of messages) types.add(message.type)
  }
  cluster.resume(n2).catchUp()
  cluster.advance(3_000)
  expect(types).toContain('hand-over-sent')
  expect(types).not.toContain('digest')
})
