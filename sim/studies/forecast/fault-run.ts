import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import {
  DEFAULT_ON_PARTITION,
  type OnPartition,
  type Rule,
} from '../../../src/core/limiter/policy.ts'
import { isDraining } from '../../checkers/model/meter.ts'
import { preferenceListOf, READY_MS } from '../../engine/experiment.ts'
import type { FaultAction } from '../../engine/faults/fault.ts'
import { getOrCreate, groupBy } from '../../engine/maps.ts'
import { mixedStream } from '../../engine/seeded-values.ts'
import { Simulation, START_MS } from '../../engine/simulation.ts'
import { rowsForKeys, sendOtherKeys } from '../other-keys.ts'
import {
  drawDemand,
  drawSteady,
  LEAD_MS,
  requestsPerCheck,
  requestsPerProbeCheck,
} from './demand.ts'
import { ExactLimiter } from './exact-limiter.ts'
import { delayOf, type KeyRequest, nodeCount, type OwnCluster } from './own-cluster.ts'
import {
  compareWithExactLimiter,
  type DecidedRequest,
  type WrongDecisions,
} from './wrong-decisions.ts'

export interface FaultRunOptions {
  readonly cluster: OwnCluster
  readonly seed: number
  /** The position of this run among all seeds, in (0, 1). It selects the side of the owner. */
  readonly position: number
  /** `power-off`: the host of the owner of the busiest key disappears. */
  readonly fault: 'none' | 'split' | 'power-off'
  /** Default: that of the rule. */
  readonly onPartition?: OnPartition | undefined
  /** Keys beside the demand, which send requests while the fault lasts. Default: none. */
  readonly probes?: readonly Probe[]
}

export interface Probe {
  readonly key: string
  readonly perS: number
  readonly arrivesAt: 'all nodes' | 'one node of the smallest side'
}

/** The requests from the beginning of the fault until this many milliseconds later. */
export type Count = (untilMs: number) => WrongDecisions

export interface FaultRun {
  /** At the moment when the fault and the demand end. */
  readonly world: Simulation
  /** The indexes of the limits that the demand reaches in one exact limiter. */
  readonly reachedLimits: ReadonlySet<number>
  /** Waits for the last answers, and counts the requests of the demand and of each probe. */
  finish(): { readonly demand: Count; readonly probes: readonly Count[] }
}

const RULE_NAME = 'simulated'
/** Every check has its answer after this time. */
const ANSWERED_MS = 2_000
/** Faults begin at different times within a window, but not later than this. */
const PHASE_MS_MAX = 60_000

/** Runs the user's rule and demand through one fault, which lasts as long as the user's split. */
export function runFault(options: FaultRunOptions): FaultRun {
  const { cluster, seed, position, probes = [] } = options
  const { counter } = cluster.rule
  const { keysPerS = 0, splitMs } = cluster
  const onPartition = options.onPartition ?? counter.onPartition ?? DEFAULT_ON_PARTITION
  const rule: Rule = { ...counter, name: RULE_NAME, onPartition }
  const random = mixedStream(seed, 'forecast')
  const demand = drawDemand(cluster, random)
  const keys = [...groupBy(demand, ({ key }) => key)].sort(([, a], [, b]) => b.length - a.length)
  const nodes = nodeCount(cluster)
  const members = preferenceListOf({ seed, nodes }, rule, keys[0]?.[0] ?? '')
  const sides = drawSides(cluster.sides, members, position, random)
  const smallest = sides.reduce((a, b) => (b.length <= a.length ? b : a))
  const world = new Simulation({
    seed,
    nodes,
    rules: [rule],
    network: { delay: delayOf(cluster) },
    keysMax: 2 * keys.length + rowsForKeys(keysPerS, LEAD_MS + splitMs, smallest.length) + 64,
    recordsAnswers: false,
  })
  const faultAtMs = READY_MS + LEAD_MS + random.nextInt(phaseMsOf(rule))
  const zeroMs = START_MS + faultAtMs
  const loadPeriod = { fromMs: zeroMs - LEAD_MS, untilMs: zeroMs + splitMs }
  sendOtherKeys(world, { rule: RULE_NAME, cost: cluster.rule.cost, perS: keysPerS, ...loadPeriod })
  const admissionTimes = watchAdmissions(world)
  const send = (requests: readonly KeyRequest[], origins: readonly NodeId[], perCheck: number) => {
    const cost = perCheck * cluster.rule.cost
    const ids: (number | undefined)[] = []
    const sendNext = () => {
      const request = requests[ids.length]
      if (request === undefined) return
      world.scheduleAt(zeroMs + request.atMs, () => {
        const live = origins.filter((id) => world.host(id).isAlive)
        const node = live[random.nextInt(live.length)] as NodeId
        ids.push(world.sendRequest(node, { rule: RULE_NAME, key: request.key, cost }))
        sendNext()
      })
    }
    sendNext()
    return (): Count => {
      const decided = requests.map(({ atMs, key }, index): DecidedRequest => {
        return { atMs: zeroMs + atMs, key, admittedMs: admissionTimes.get(ids[index] ?? 0) }
      })
      const count = compareWithExactLimiter(decided, rule.limits, cost)
      return (untilMs) => multiplied(count(zeroMs, zeroMs + untilMs), perCheck)
    }
  }
  const countDemand = send(demand, members, requestsPerCheck(cluster))
  const countProbes = probes.map(({ key, perS, arrivesAt }) => {
    const period = { fromMs: 0, untilMs: splitMs }
    const perCheck = requestsPerProbeCheck(cluster, perS)
    const requests = drawSteady(key, perS / perCheck, period, random)
    return send(requests, arrivesAt === 'all nodes' ? members : smallest.slice(-1), perCheck)
  })
  const fault: FaultAction | undefined = {
    none: undefined,
    split: { type: 'split', sides } as const,
    'power-off': { type: 'power-off', node: members[0] as NodeId } as const,
  }[options.fault]
  if (fault !== undefined) world.scheduleFaults([{ ...fault, atMs: faultAtMs }])
  world.runUntil(faultAtMs + splitMs)
  if (options.fault === 'split') world.network.healAll()
  const exact = new ExactLimiter(rule.limits, requestsPerCheck(cluster) * cluster.rule.cost)
  for (const { key, atMs } of demand) exact.decide(key, zeroMs + atMs)
  return {
    world,
    reachedLimits: exact.reachedLimits,
    finish() {
      world.runFor(ANSWERED_MS)
      return { demand: countDemand(), probes: countProbes.map((count) => count()) }
    },
  }
}

/** The effect of a fault depends on when in a window it begins. A bucket only has gossip rounds. */
function phaseMsOf({ limits }: Rule): number {
  const periodsMs = limits.map((limit) => (isDraining(limit) ? 1_000 : limit.rate.periodMs))
  return Math.min(PHASE_MS_MAX, Math.max(...periodsMs))
}

/** Over all seeds, each side has the owner as often as its size says. The others are shuffled. */
function drawSides(
  sizes: readonly number[],
  [owner, ...others]: readonly NodeId[],
  position: number,
  random: Random,
): NodeId[][] {
  const order: NodeId[] = []
  for (const id of others) order.splice(random.nextInt(order.length + 1), 0, id)
  order.splice(Math.floor(position * (order.length + 1)), 0, owner as NodeId)
  return sizes.map((size) => order.splice(0, size))
}

/**
 * Returns a map that grows during the run: for the id of each request whose client got an admission,
 * the time of the decision. That is earlier than the answer if another node has decided.
 */
function watchAdmissions(world: Simulation): ReadonlyMap<number, number> {
  const timesById = new Map<number, number>()
  const unanswered = new Map<string, number[]>()
  world.addObserver({
    onAdmission({ node, key, atMs }) {
      getOrCreate(unanswered, `${node} ${key}`, () => []).push(atMs)
    },
    onAnswer({ id, request, answer, decider, requestedMs, answeredMs }) {
      if (answer.type !== 'answer' || !answer.allowed) return
      const times = unanswered.get(`${decider} ${world.keyHashHex(RULE_NAME, request.key)}`) ?? []
      const at = times.findIndex((atMs) => atMs >= requestedMs)
      timesById.set(id, at < 0 ? answeredMs : (times.splice(at, 1)[0] as number))
    },
  })
  return timesById
}

function multiplied(checks: WrongDecisions, factor: number): WrongDecisions {
  return {
    requested: checks.requested * factor,
    allowed: checks.allowed * factor,
    admitted: checks.admitted * factor,
    aboveLimit: checks.aboveLimit * factor,
    refusedWrongly: checks.refusedWrongly * factor,
  }
}

/** The seeds of a forecast, each with its position. */
export function seedsFrom(first: number, count: number): { seed: number; position: number }[] {
  return Array.from({ length: count }, (_, at) => {
    return { seed: first + at, position: (at + 0.5) / count }
  })
}
