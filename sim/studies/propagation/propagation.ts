import type { ClusterEvent } from '../../../cluster/event.ts'
import type { CopiesWanted } from '../../../cluster/membership/cluster-mode.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../../src/core/limiter/key-hash.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { NO_ROW } from '../../../src/core/limiter/store/key-table.ts'
import { READY_MS } from '../../engine/experiment.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { Simulation, START_MS } from '../../engine/simulation.ts'
import { sentTraffic } from '../sent-traffic.ts'
import { curveOf, mean } from '../statistics.ts'

/** The admissions of a measurement in an otherwise idle cluster. */
export interface PropagationOptions {
  readonly seed: number
  readonly nodes: number
  readonly network?: Partial<Omit<NetworkOptions, 'random'>>
  readonly gossipIntervalMs?: number
  /** How many nodes hold each key. Default: all. */
  readonly copies?: CopiesWanted
  /** Number of admissions. Each takes one token of a new key at the key's owner. */
  readonly admissions: number
  /** Average time between two admissions. */
  readonly everyMs: number
  /** The longest time to wait after the last admission. */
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
  /** How many nodes hold each key, its owner included. Only these learn of an admission. */
  readonly holders: number
  /** Those of the times at which anti-entropy delivered the counts, because gossip had failed. */
  readonly repairsMs: readonly number[]
  /** How often a node starts to compare its counts with a peer, per second during the admissions. */
  readonly comparisonsPerS: number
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

const POLL_MS = 100

/** An admission that some nodes do not know of yet. */
interface TrackedAdmission {
  readonly owner: NodeId
  readonly hash: KeyHash
  readonly atMs: number
  readonly delaysMs: number[]
  readonly uninformedNodes: Set<NodeId>
  readonly repairsMs: number[]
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
    copies: options.copies ?? 'all',
  })
  world.runUntil(readyMs)
  const random = world.randomStream('sowing')
  const trackedAdmissions: TrackedAdmission[] = []
  const pending = new Set<TrackedAdmission>()
  let digests = 0
  world.addObserver({
    onEvent: (node, event) => onCountsLearnt(world, pending, node, event),
    onSend(_, { message }) {
      if (message.type === 'digest') digests += 1
    },
  })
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
  const perNodeAndS = 1_000 / loadMs / nodes
  const comparisonsPerS = digests * perNodeAndS
  for (let waitedMs = 0; waitedMs < waitMs && pending.size > 0; waitedMs += POLL_MS) {
    world.runFor(POLL_MS)
  }
  return {
    delaysMs: trackedAdmissions.map((tracked) => tracked.delaysMs),
    nodes,
    holders: holdersOf(world, world.nodeIds[0] as NodeId, 0).length,
    repairsMs: trackedAdmissions.flatMap((tracked) => tracked.repairsMs),
    comparisonsPerS,
    messagesPerS: (after.messages - before.messages) * perNodeAndS,
    bytesPerS: (after.bytes - before.bytes) * perNodeAndS,
  }
}

function holdersOf(world: Simulation, judge: NodeId, hashHi: number): readonly NodeId[] {
  const { membership, replicaSets } = world.host(judge).node.replica
  return membership.mode.isPartial ? replicaSets.replicas(hashHi) : world.liveNodes
}

function admitTracked(world: Simulation, key: string): TrackedAdmission {
  const owner = world.ownerOf(RULE.name, key)
  world.sendRequest(owner, { rule: RULE.name, key, cost: 1 })
  const hash = world.keyHash(RULE.name, key)
  const uninformedNodes = new Set(holdersOf(world, owner, hash.hi).filter((id) => id !== owner))
  return {
    owner,
    hash,
    atMs: world.nowMs,
    delaysMs: [],
    uninformedNodes,
    repairsMs: [],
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
    if (event.type === 'counts_repaired') tracked.repairsMs.push(world.nowMs - tracked.atMs)
    tracked.delaysMs.push(world.nowMs - tracked.atMs)
    if (tracked.uninformedNodes.size === 0) pending.delete(tracked)
  }
}

/**
 * For each admission that reached all holders: the time until the last one knew. In increasing order.
 */
export function fullPropagationMs({ delaysMs, holders }: Propagation): number[] {
  return delaysMs
    .filter((times) => times.length === holders - 1)
    .map((times) => times.at(-1) ?? 0)
    .sort((a, b) => a - b)
}

/** The admissions of several runs of one cluster, as if they were one run. */
export function pooled(runs: readonly Propagation[]): Propagation {
  return {
    ...(runs[0] as Propagation),
    delaysMs: runs.flatMap(({ delaysMs }) => delaysMs),
    repairsMs: runs.flatMap(({ repairsMs }) => repairsMs),
    comparisonsPerS: mean(runs.map(({ comparisonsPerS }) => comparisonsPerS)),
    messagesPerS: mean(runs.map(({ messagesPerS }) => messagesPerS)),
    bytesPerS: mean(runs.map(({ bytesPerS }) => bytesPerS)),
  }
}

const CURVE_STEPS = 40

/** The share of admissions that all holders know, by the time since the admission. */
export function knownShareCurve(
  runs: readonly Propagation[],
  untilMs: number,
): ReturnType<typeof curveOf> {
  const timed = runs.map((run) => ({ timesMs: fullPropagationMs(run), count: run.delaysMs.length }))
  const samples = Array.from({ length: CURVE_STEPS + 1 }, (_, step) => {
    const x = (untilMs * step) / CURVE_STEPS
    const values = timed.map(({ timesMs, count }) => timesMs.filter((ms) => ms <= x).length / count)
    return { x, values }
  })
  return curveOf(samples)
}
