import { expect, test } from 'vitest'
import { CALM_AFTER_MS } from '../../../cluster/scheduler/tick-schedule.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: 100 }],
}
const SETTINGS = { rules: 'equal', gossipIntervalMs: 500, fanout: 3, capacity: 1 }
const NODES = 12

test.each([false, true])(
  'a pod that is killed while it drains loses no use (calm: %s)',
  (isCalm) => {
    const ids = Array.from({ length: NODES }, (_, at) => `n${at + 1}`)
    const descriptions = Object.fromEntries(ids.map((id) => [id, SETTINGS]))
    const cluster = settledCluster({ nodes: NODES, rules: [PLAN], descriptions })
    const { replica, limiter } = cluster.node(n1)
    cluster.advance(4_000)
    if (isCalm) replica.tickSchedule.onChange(cluster.nowMs - CALM_AFTER_MS)
    const ownerOf = (key: string) =>
      replica.membership.placement.owner(limiter.rule('plan')?.hash(key).hi as number)
    const customers = Array.from({ length: 500 }, (_, at) => `customer ${at}`)
    const keys = customers.filter((key) => ownerOf(key) === n1)
    for (const key of keys) cluster.check(n1, { rule: 'plan', key })

    replica.peerMetadata.setDraining()
    cluster.advance(500)
    cluster.kill(n1)

    cluster.advance(3_000)
    const isForgotten = (key: string) =>
      cluster.check(n2, { rule: 'plan', key, cost: 0 }).remaining !== 99
    expect(keys.filter(isForgotten)).toEqual([])
  },
)
