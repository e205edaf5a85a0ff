import { maintainLinks } from '../../../cluster/membership/member-links.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

export const PLAN_TOKENS = 2_000
export const PLAN_KEYS = Array.from({ length: 10 }, (_, index) => `customer ${index}`)
const PLAN: Rule = {
  name: 'plan',
  limits: [{ rate: { count: 100, periodMs: 30 * 86_400_000 }, burst: PLAN_TOKENS }],
}

/** Two nodes with a slow limit, which are replaced again and again. */
export class Generations {
  readonly world: Simulation

  constructor(keysMax = 4_096) {
    const world = new Simulation({ seed: 1, nodes: 2, rules: [PLAN], keysMax })
    this.world = world
    world.addObserver({
      onEvent(id, event) {
        const transport = world.network.host(id)
        if (transport) maintainLinks(transport, world.host(id).node.replica.membership, event)
      },
    })
    world.runFor(3_000)
  }

  /** Replaces all nodes but the `lasting` ones. Then each key uses a token, and `calmMs` pass. */
  next(calmMs: number, lasting = 0): void {
    const { world } = this
    const old = world.liveNodes
    const added = old.slice(lasting).map(() => world.addNode(old))
    world.runFor(500)
    for (const id of old.slice(lasting)) world.leave(id, 300)
    world.runFor(500)
    for (const key of PLAN_KEYS)
      world.sendRequest(added[0] as NodeId, { rule: PLAN.name, key, cost: 1 })
    world.runFor(calmMs)
  }

  /** What each key had left after its last check. */
  get answers() {
    return this.world.answers.slice(-PLAN_KEYS.length).map(({ answer }) => answer)
  }

  get limiters() {
    return this.world.liveNodes.map((id) => this.world.host(id).node.limiter)
  }
}
