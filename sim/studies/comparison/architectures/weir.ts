import type { NodeId } from '../../../../crdt/node-id.ts'
import type { OnPartition } from '../../../../src/core/limiter/policy.ts'
import { READY_MS } from '../../../engine/experiment.ts'
import type { Fault } from '../../../engine/faults/fault.ts'
import { Simulation, START_MS } from '../../../engine/simulation.ts'
import { keyWithSameOwner } from '../../honest-customer.ts'
import { sentTraffic } from '../../sent-traffic.ts'
import type {
  Architecture,
  ArchitectureRun,
  ClientResult,
  ComparisonInput,
  ModelAdmission,
  TimedResult,
} from '../architecture.ts'
import {
  DELAY,
  DRAIN_MS,
  END_MS,
  FAILING_NODE,
  LIMIT,
  OUTAGE,
  SPLIT,
  sideOf,
} from '../conditions.ts'
import { HONEST_KEY, HOT_KEY } from '../workload.ts'
import { countByPhase } from './count-by-phase.ts'

/**
 * Weir itself, the released code, in the simulator. A key's owner decides, other nodes forward to
 * it, and gossip replicates its decisions in case it fails. `onPartition` determines what a side
 * may admit while members are unreachable.
 *
 * All servers are alike, so the hot key's owner takes the position of `FAILING_NODE`. The outage
 * therefore affects the most important member. It also owns the key of the customer within the limit.
 */
export const weirShare: Architecture = {
  name: 'weir, share',
  description: 'owners decide, gossip replicates; sides of a split keep their shares',
  splitBehaviour: 'each side applies its share of the limit until the split ends',
  run: (input) => runWeir(input, 'share'),
}

export const weirFair: Architecture = {
  name: 'weir, fair',
  description: 'owners decide, gossip replicates; only keys at their limit get shares',
  splitBehaviour: 'each side applies the whole limit, but its share to a key that has run into it',
  run: (input) => runWeir(input, 'fair'),
}

const RULE_NAME = 'compared'

function runWeir(
  { seed, nodes, arrivals }: ComparisonInput,
  onPartition: OnPartition,
): ArchitectureRun {
  const world = new Simulation({
    seed,
    nodes,
    rules: [{ name: RULE_NAME, limits: [LIMIT], onPartition }],
    network: { delay: DELAY },
  })
  world.runUntil(READY_MS)
  const servers = withOwnerAsFailingNode(world.nodeIds, world.ownerOf(RULE_NAME, HOT_KEY))
  world.scheduleFaults(faultsOf(servers), READY_MS)
  const honestKey = keyWithSameOwner(world, RULE_NAME, HOT_KEY)
  const sentKey = (key: string) => (key === HONEST_KEY ? honestKey : key)
  const arrivalOf = new Map<number, number>()
  arrivals.forEach(({ atMs, node, key, cost }, index) => {
    world.scheduleAt(START_MS + READY_MS + atMs, () => {
      const id = world.sendRequest(servers[node] as NodeId, {
        rule: RULE_NAME,
        key: sentKey(key),
        cost,
      })
      if (id !== undefined) arrivalOf.set(id, index)
    })
  })
  const messages = countByPhase(
    (untilMs) => world.runUntil(READY_MS + untilMs),
    () => sentTraffic(world).messages,
  )
  world.runUntil(READY_MS + END_MS + DRAIN_MS)
  const answers: (TimedResult | undefined)[] = arrivals.map(() => undefined)
  for (const { id, answer, answeredMs } of world.answers) {
    const index = arrivalOf.get(id)
    if (index === undefined) continue
    let result: ClientResult = 'failed'
    if (answer.type === 'answer') result = answer.allowed ? 'allowed' : 'refused'
    answers[index] = { result, atMs: answeredMs - START_MS - READY_MS }
  }
  return { answers, admissions: admissionsOf(world, arrivals, sentKey), messages }
}

/** The members in the order of servers, with the owner in the position of the failing node. */
function withOwnerAsFailingNode(ids: readonly NodeId[], owner: NodeId): NodeId[] {
  const others = ids.filter((id) => id !== owner)
  return [...others.slice(0, FAILING_NODE), owner, ...others.slice(FAILING_NODE)]
}

function faultsOf(servers: readonly NodeId[]): Fault[] {
  const node = servers[FAILING_NODE] as NodeId
  const sides = ([0, 1] as const).map((side) => {
    return servers.filter((_, index) => sideOf(index, servers.length) === side)
  })
  return [
    { atMs: OUTAGE.fromMs, type: 'power-off', node },
    { atMs: OUTAGE.toMs, type: 'start', node },
    { atMs: SPLIT.fromMs, type: 'split', sides },
    { atMs: SPLIT.toMs, type: 'heal' },
  ]
}

/** The ledger identifies keys by their hashes. */
function admissionsOf(
  world: Simulation,
  arrivals: ComparisonInput['arrivals'],
  sentKey: (key: string) => string,
): ModelAdmission[] {
  const keys = new Set(arrivals.map(({ key }) => key))
  const names = new Map([...keys].map((key) => [world.keyHashHex(RULE_NAME, sentKey(key)), key]))
  return world.ledger.admittedChecks.map(({ atMs, key, cost }) => {
    return { atMs: atMs - START_MS - READY_MS, key: names.get(key) ?? key, cost }
  })
}
