import type { ClusterEvent } from '../../../cluster/event.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../../src/core/limiter/key-hash.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { NO_ROW } from '../../../src/core/limiter/store/key-table.ts'
import { READY_MS } from '../../engine/experiment.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { Simulation, START_MS } from '../../engine/simulation.ts'
import { sentTraffic } from '../sent-traffic.ts'

/** The admissions of a measurement in an otherwise idle cluster. */
export interface PropagationOptions {
  readonly seed: number
  readonly nodes: number
  readonly network?: Partial<Omit<NetworkOptions, 'random'>>
  readonly gossipIntervalMs?: number
  /** Number of admissions. Each takes one token of a new key at the key's owner. */
  readonly admissions: number
  /** Average time between two admissions. */
  readonly everyMs: number
  /** Time to wait after the last admission. */
  readonly waitMs: number
}

/** How admissions propagated. */
export interface Propagation {
  /**
   * For each admission: the times after which the other nodes learnt of it, in increasing order.
   * Nodes that never did are missing.
   */
  readonly delaysMs: readonly (readonly number[])[]
  readonly nodes: number
  /** How many of these times anti-entropy delivered the counts, because gossip had failed. */
  readonly repairedCount: number
  /** Frames per node and second during the admissions, relayed ones included. */
  readonly messagesPerS: number
  readonly bytesPerS: number
}

/**
 * Slices end after 3 s and are kept for 22 s, which is long enough for anti-entropy. Each key is
 * requested once, so the limit is never reached.
 */
const RULE: Rule = {
  name: 'sown',
  limits: [{ rate: { count: 100, periodMs: 10_000 }, burst: 100 }],
}

/** An admission that some nodes do not know of yet. */
interface TrackedAdmission {
  readonly owner: NodeId
  readonly hash: KeyHash
  readonly atMs: number
  readonly delaysMs: number[]
  readonly uninformedNodes: Set<NodeId>
  repairedCount: number
}

/**
 * Causes admissions at all phases of the gossip interval, and records when each node first holds a
 * count of each one. The times are exact, because a node is checked whenever it reports new counts.
 */
export function measurePropagation(options: PropagationOptions): Propagation {
  const { nodes, admissions, everyMs, waitMs, gossipIntervalMs } = options
  // With a longer interval the cluster needs longer to become ready.
  const readyMs = READY_MS + 8 * (gossipIntervalMs ?? 0)
  const world = new Simulation({
    ...options,
    rules: [RULE],
    keysMax: 2 * admissions + 64,
    copies: 'all',
  })
  world.runUntil(readyMs)
  const random = world.randomStream('sowing')
  const trackedAdmissions: TrackedAdmission[] = []
  const pending = new Set<TrackedAdmission>()
  world.addObserver({ onEvent: (node, event) => onCountsLearnt(world, pending, node, event) })
  for (let index = 0; index < admissions; index += 1) {
    const atMs = START_MS + readyMs + index * everyMs + random.nextInt(Math.ceil(everyMs))
    world.scheduleAt(atMs, () => {
      const tracked = admitTracked(world, `sown ${index}`)
      trackedAdmissions.push(tracked)
      pending.add(tracked)
    })
  }
  const before = sentTraffic(world)
  const loadMs = admissions * everyMs
  world.runUntil(readyMs + loadMs)
  const after = sentTraffic(world)
  world.runUntil(readyMs + loadMs + waitMs)
  const perNodeAndS = 1_000 / loadMs / nodes
  return {
    delaysMs: trackedAdmissions.map((tracked) => tracked.delaysMs),
    nodes,
    repairedCount: trackedAdmissions.reduce((sum, tracked) => sum + tracked.repairedCount, 0),
    messagesPerS: (after.messages - before.messages) * perNodeAndS,
    bytesPerS: (after.bytes - before.bytes) * perNodeAndS,
  }
}

function admitTracked(world: Simulation, key: string): TrackedAdmission {
  const owner = world.ownerOf(RULE.name, key)
  world.sendRequest(owner, { rule: RULE.name, key, cost: 1 })
  const uninformedNodes = new Set(world.liveNodes.filter((id) => id !== owner))
  return {
    owner,
    hash: world.keyHash(RULE.name, key),
    atMs: world.nowMs,
    delaysMs: [],
    uninformedNodes,
    repairedCount: 0,
  }
}

function onCountsLearnt(
  world: Simulation,
  pending: Set<TrackedAdmission>,
  node: NodeId,
  event: ClusterEvent,
): void {
  if (
    event.type !== 'counts_repaired' &&
    !(event.type === 'counts_merged' && event.result.raised > 0)
  )
    return
  const table = world.host(node).node.limiter.rule(RULE.name)?.store.table
  for (const tracked of pending) {
    if (event.type === 'counts_merged' && event.from !== tracked.owner) continue
    if (
      !tracked.uninformedNodes.has(node) ||
      table?.find(tracked.hash.hi, tracked.hash.lo) === NO_ROW
    )
      continue
    tracked.uninformedNodes.delete(node)
    if (event.type === 'counts_repaired') tracked.repairedCount += 1
    tracked.delaysMs.push(world.nowMs - tracked.atMs)
    if (tracked.uninformedNodes.size === 0) pending.delete(tracked)
  }
}

/**
 * For each admission that reached all nodes: the time until the last one knew. In increasing order.
 */
export function fullPropagationMs({ delaysMs, nodes }: Propagation): number[] {
  return delaysMs
    .filter((times) => times.length === nodes - 1)
    .map((times) => times.at(-1) ?? 0)
    .sort((a, b) => a - b)
}
