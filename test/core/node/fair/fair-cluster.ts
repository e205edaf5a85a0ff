import type { Action } from '../../../../cluster/message.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { FaultAction } from '../../../../sim/engine/faults/fault.ts'
import type { ClientAnswer } from '../../../../sim/engine/observer.ts'
import { Simulation, START_MS } from '../../../../sim/engine/simulation.ts'
import type { Answer } from '../../../../src/core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'

export const DAY_MS = 86_400_000
export const PER_NODE = { overshoot: { tokens: 1, isPerNode: true } } as const

export function bucket(count: number, periodMs = 1_000): LimitPolicy {
  return { rate: { count, periodMs }, burst: count }
}

export function fixedWindow(
  count: number,
  periodMs: number,
  opens: 'aligned' | 'first-hit' = 'aligned',
): LimitPolicy {
  return { ...bucket(count, periodMs), algorithm: { type: 'fixed-window', opens } }
}

/** A simulated cluster with one rule, which has `on_partition: fair`. */
export class FairCluster {
  readonly world: Simulation
  readonly nodes: readonly NodeId[]

  constructor(nodes: number, limits: readonly LimitPolicy[], settings: Partial<Rule> = {}) {
    const rule: Rule = { name: 'api', limits, onPartition: 'fair', leases: false, ...settings }
    this.world = new Simulation({ seed: 1, nodes, rules: [rule], keysMax: 8_192 })
    this.nodes = [...this.world.nodeIds]
    this.world.runFor(nodes > 8 ? 16_000 : 4_000)
  }

  /** Finds a key whose owner is in `owners`. */
  keyAt(owners: readonly NodeId[], name = 'key'): string {
    for (let number = 0; ; number++)
      if (owners.includes(this.world.ownerOf('api', `${name} ${number}`)))
        return `${name} ${number}`
  }

  withoutCopy(key: string): NodeId[] {
    const { world } = this
    const { replicaSets } = world.host(world.ownerOf('api', key)).node.replica
    const replicas = replicaSets.replicas(world.keyHash('api', key).hi)
    return world.liveNodes.filter((id) => !replicas.includes(id))
  }

  /** Sends checks at even intervals from now on, to these nodes in turn. */
  load(key: string | (() => string), perSecond: number, nodes = this.nodes, forMs = DAY_MS): void {
    const { world } = this
    const untilMs = world.nowMs + forMs
    const send = (turn: number) => {
      const request = { rule: 'api', key: typeof key === 'string' ? key : key(), cost: 1 }
      world.sendRequest(nodes[turn % nodes.length] as NodeId, request)
      const nextMs = world.nowMs + 1_000 / perSecond
      if (nextMs < untilMs) world.scheduleAt(nextMs, () => send(turn + 1))
    }
    world.scheduleAt(world.nowMs, () => send(0))
  }

  ask(node: NodeId | undefined, key: string, cost = 1, action?: Action): Answer {
    const { world } = this
    const id = world.sendRequest(node as NodeId, { rule: 'api', key, cost }, { action })
    const find = () => world.answers.findLast((one) => one.id === id)?.answer
    for (let ms = 0; ms < 2_000 && find() === undefined; ms++) world.runFor(1)
    return find() as Answer
  }

  /** Runs for a time. Returns the answers for the keys whose names begin with `key`. */
  run(ms: number, key = ''): (ClientAnswer & { readonly answer: Answer })[] {
    const from = this.world.answers.length
    this.world.runFor(ms)
    const answers = this.world.answers.slice(from) as ReturnType<FairCluster['run']>
    return answers.filter(({ request }) => request.key.startsWith(key))
  }

  admittedIn(ms: number, key = ''): number {
    return this.run(ms, key).filter(({ answer }) => answer.allowed).length
  }

  get refusals(): number {
    return this.world.answers.filter(({ answer }) => !(answer as Answer).allowed).length
  }

  cutOff(few: readonly NodeId[]): void {
    this.inject({ type: 'split', sides: [few, this.nodes.filter((id) => !few.includes(id))] })
  }

  inject(fault: FaultAction): void {
    this.world.scheduleFaults([{ ...fault, atMs: this.world.nowMs - START_MS }])
    this.world.runFor(1)
  }
}
