import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const QUOTA: Rule = {
  name: 'demo',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: 100 }],
}
const KEYS = Array.from({ length: 300 }, (_, index) => `customer ${index}`)
const IDS = Array.from({ length: 12 }, (_, index) => `n${index + 1}` as NodeId)
const [FEW, MANY] = [IDS.slice(0, 3), IDS.slice(3)]
const SETTINGS = { rules: 'equal', gossipIntervalMs: 500, fanout: 3, capacity: 1 }

const zoneOf = (id: NodeId) => `zone ${IDS.indexOf(id) % 3}`

// On a full machine, the links open one by one after a split. A member is back in all rings with its first one.
test.each(['in the split', 'while links are missing'])(
  'what keys use %s survives a zone that is lost before all links are back',
  (when) => {
    const cluster = settledCluster({
      nodes: IDS.length,
      rules: [QUOTA],
      descriptions: Object.fromEntries(IDS.map((id) => [id, { ...SETTINGS, zone: zoneOf(id) }])),
    })
    const { replica, limiter } = cluster.node(n1)
    const ownerOf = (key: string) =>
      replica.membership.placement.owner(limiter.rule('demo')?.hash(key).hi as number) as NodeId
    // Any other node would get a copy with the reply.
    const askOwners = (cost: number) =>
      KEYS.map((key) => cluster.check(ownerOf(key), { key, cost }))
    const use = () => {
      expect(askOwners(20).every(({ allowed }) => allowed)).toBe(true)
      cluster.advance(2_000)
    }
    cluster.advance(2_000)
    for (const one of FEW) {
      for (const other of MANY) {
        cluster.network.cut(one, other)
        cluster.hangUp(one, other)
      }
    }
    cluster.advance(12_000)
    if (when === 'in the split') use()
    for (const id of FEW) cluster.network.heal(id, MANY[0] as NodeId)
    for (const id of MANY) cluster.network.heal(id, n1)
    cluster.advance(7_000)
    for (const id of IDS)
      expect(cluster.node(id).replica.membership.placement.members).toHaveLength(IDS.length)
    if (when !== 'in the split') use()

    for (const id of IDS) if (zoneOf(id) === 'zone 2') cluster.kill(id)
    cluster.network.healAll()
    cluster.advance(20_000)
    expect(askOwners(0).filter(({ remaining }) => remaining !== 80).length).toBe(0)
  },
  120_000,
)
