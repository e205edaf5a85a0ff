import { expect, test } from 'vitest'
import { maintainLinks } from '../../../cluster/membership/member-links.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

const MONTH_MS = 30 * 86_400_000
const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: MONTH_MS }, burst: 2_000 }],
}
const KEYS = Array.from({ length: 10 }, (_, index) => `customer ${index}`)

/** A new key has one row. */
test.each([
  { generations: 1_000, lasting: 0, rowsMax: 2 },
  { generations: 100, lasting: 1, rowsMax: 3 },
])(
  'after $generations generations beside $lasting lasting nodes, a key has at most $rowsMax rows',
  ({ generations, lasting, rowsMax }) => {
    const world = new Simulation({ seed: 1, nodes: 2, rules: [PLAN] })
    world.addObserver({
      onEvent(id, event) {
        const transport = world.network.host(id)
        if (transport) maintainLinks(transport, world.host(id).node.replica.membership, event)
      },
    })
    world.runFor(3_000)
    for (let generation = 0; generation < generations; generation++) {
      const old = world.liveNodes
      const added = old.slice(lasting).map(() => world.addNode(old))
      world.runFor(500)
      for (const id of old.slice(lasting)) world.leave(id, 300)
      world.runFor(500)
      for (const key of KEYS) world.sendRequest(added[0] as NodeId, { rule: 'plan', key, cost: 1 })
      world.runFor(generation % 10 === 9 ? 14_000 : 100)
    }
    for (const { answer } of world.answers.slice(-KEYS.length))
      expect(answer).toMatchObject({ remaining: 2_000 - generations, consistency: 'exact' })
    for (const id of world.liveNodes) {
      const { limiter } = world.host(id).node
      expect(limiter.rule('plan')?.store.table.rowCount).toBeLessThanOrEqual(rowsMax * KEYS.length)
      expect(limiter.actors.scopes().length).toBeLessThan(10)
    }
  },
  600_000,
)
