import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { Simulation } from '../../engine/simulation.ts'
import { sentTraffic } from '../sent-traffic.ts'
import { SCALE_LIMIT, startCluster } from './scale-run.ts'

/** Traffic of a node for the keys that it owns, and without any load. */
export interface ReplicationTraffic {
  readonly nodes: number
  /** Nodes that hold each key. */
  readonly replicas: number
  readonly idleBytesPerS: number
  readonly countBytesPerS: number
}

export interface ReplicationTrafficOptions {
  readonly seed: number
  readonly nodes: number
  /**
   * Active keys per owner. Each one is requested at its owner twice per second, so nothing is
   * forwarded.
   */
  readonly keysPerNode: number
}

const CHECK_EVERY_MS = 500
/** Two rounds of anti-entropy. */
const MEASURED_MS = 10_000
/** Much longer than nodes gossip about new members. */
const STABLE_MS = 10_000

export function measureReplicationTraffic({
  seed,
  nodes,
  keysPerNode,
}: ReplicationTrafficOptions): ReplicationTraffic {
  const rule: Rule = { name: 'demo', limits: [SCALE_LIMIT] }
  const keysMax = 2 * keysPerNode * nodes
  const world = new Simulation({ seed, nodes, rules: [rule], keysMax, recordsAnswers: false })
  startCluster(world)
  world.runFor(STABLE_MS)
  const idleBytesPerS = measureBytesPerS(world)
  useOwnedKeys(world, rule, keysPerNode)
  const busyBytesPerS = measureBytesPerS(world)
  const { membership, replicaSets } = world.host(world.nodeIds[0] as NodeId).node.replica
  return {
    nodes,
    replicas: membership.mode.isPartial ? replicaSets.replicationFactor : nodes,
    idleBytesPerS,
    countBytesPerS: busyBytesPerS - idleBytesPerS,
  }
}

/** The average of all nodes, in bytes per second. */
function measureBytesPerS(world: Simulation): number {
  const { bytes } = sentTraffic(world)
  world.runFor(MEASURED_MS)
  return ((sentTraffic(world).bytes - bytes) * 1_000) / MEASURED_MS / world.nodeIds.length
}

/** Starts checks that continue until the end. */
function useOwnedKeys(world: Simulation, rule: Rule, keys: number): void {
  const owned = new Map(world.nodeIds.map((id) => [id, [] as string[]]))
  for (let number = 0, left = keys * owned.size; left > 0; number++) {
    const ownKeys = owned.get(world.ownerOf(rule.name, `key-${number}`)) as string[]
    if (ownKeys.length >= keys) continue
    ownKeys.push(`key-${number}`)
    left -= 1
  }
  for (const [id, names] of owned) {
    const scheduleChecks = (atMs: number) =>
      world.scheduleAt(atMs, () => {
        for (const key of names) world.sendRequest(id, { rule: rule.name, key, cost: 1 })
        scheduleChecks(atMs + CHECK_EVERY_MS)
      })
    scheduleChecks(world.nowMs)
  }
}
