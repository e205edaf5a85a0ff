import type { NodeId } from '../../crdt/node-id.ts'
import { formatNumber } from '../charts/format-number.ts'
import type { Simulation } from '../engine/simulation.ts'

// The load of many customers who are far from their limits: keys that send one request each.

/** With this load, a node has counts for more peers than one round serves. */
export const BUSY_KEYS_PER_NODE_PER_S = 10
const PREFIX = 'other '

export interface OtherKeys {
  readonly rule: string
  readonly cost: number
  readonly perS: number
  /** In the time of the simulation. Default: from now on, without an end. */
  readonly fromMs?: number
  readonly untilMs?: number
}

/** Each request arrives at a random node. */
export function sendOtherKeys(world: Simulation, keys: OtherKeys): void {
  const { rule, cost, perS, fromMs = world.nowMs, untilMs = Number.POSITIVE_INFINITY } = keys
  if (perS === 0) return
  const random = world.randomStream('other keys')
  const schedule = (index: number) => {
    const atMs = fromMs + (1_000 * index + random.nextInt(1_000)) / perS
    if (atMs >= untilMs) return
    world.scheduleAt(atMs, () => {
      const node = world.nodeIds[random.nextInt(world.nodeIds.length)] as NodeId
      world.sendRequest(node, { rule, key: `${PREFIX}${index}`, cost })
      schedule(index + 1)
    })
  }
  schedule(0)
}

export function isOtherKey(key: string): boolean {
  return key.startsWith(PREFIX)
}

/** The rows that a table needs for them. A node of a large cluster holds only some keys. */
export function rowsForKeys(perS: number, forMs: number, nodes: number): number {
  return Math.ceil(((perS * forMs) / 1_000) * Math.min(2, 16 / nodes))
}

export function otherKeysText(perS: number): string {
  return `In each second, ${formatNumber(perS)} new keys send one request each; --keys sets the number.`
}
