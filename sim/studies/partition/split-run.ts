import { type PartitionLimit, partitionLimit } from '../../../cluster/partition/partition-policy.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy, OnPartition } from '../../../src/core/limiter/policy.ts'
import type { Point } from '../../charts/axis.ts'
import { idealAdmissions } from '../../checkers/model/ideal-admissions.ts'
import { overshootOf } from '../../checkers/model/overshoot.ts'
import { type Experiment, preferenceListOf, READY_MS } from '../../engine/experiment.ts'
import { startFaultsAndLoad } from '../../engine/run-experiment.ts'
import { Simulation, START_MS } from '../../engine/simulation.ts'
import { demoRule, hotKey, R, splitFor, steady } from '../../scenarios/scenario.ts'
import type { Sides } from '../../scenarios/splits.ts'
import type { TimedResult } from '../comparison/architecture.ts'
import { MeterHistory } from '../comparison/meter-history.ts'
import type { Arrival } from '../comparison/workload.ts'
import { refusedWithRoom, wronglyRefused } from '../comparison/wrong-refusals.ts'
import { HONEST_SHARE, keyWithSameOwner } from '../honest-customer.ts'
import { mean } from '../statistics.ts'

/** Milliseconds from the start of the workload. */
export const SPLIT_AT_MS = 5_000
export const SPLIT_MS = 30_000
const RUN_END_MS = SPLIT_AT_MS + SPLIT_MS + 7_000
/** When the limits of both sides are read. */
export const STANDING_MS = 20_000

export interface SplitRunOptions {
  readonly seed: number
  readonly nodes: number
  readonly onPartition: OnPartition
  readonly sides: Sides
  /**
   * Where clients send checks: to all nodes equally, to the side of the key's owner, or to the
   * other sides.
   */
  readonly demand: 'even' | 'owner side' | 'other side'
  /** Checks per second as a multiple of the limit's rate. */
  readonly demandPerRate: number
  /** Adds a customer within the limit, who keeps to one node of the last side. */
  readonly hasHonestCustomer?: boolean
}

/** The result of one split, in tokens. */
export interface SplitRun {
  readonly requested: number
  readonly admitted: number
  readonly ideal: number
  readonly overshoot: number
  /** Total admissions by time in seconds. */
  readonly cumulative: readonly Point[]
  /** Share of a side's checks during the split that were refused although there was room. */
  readonly wrongOnOwnerSide: number
  readonly wrongOnOtherSide: number
  /** The checks of the customer within the limit, in the whole run. */
  readonly honest: { readonly requested: number; readonly refused: number }
  /** At `STANDING_MS`: what the owner and the last node of the list may admit. */
  readonly standings: readonly PartitionLimit[]
}

const KEY = 'hot'
const BIN_MS = 100

/** Runs a cluster with one hot key through a split. */
export function runSplit(options: SplitRunOptions): SplitRun {
  const rule = demoRule(options.onPartition)
  const [limit] = rule.limits as [LimitPolicy]
  const members = preferenceListOf(options, rule, KEY)
  const sides = options.sides(members)
  const world = new Simulation({ ...options, rules: [rule] })
  const arrivals: Arrival[] = []
  const arrivalOf = new Map<number, number>()
  const sinceStart = (ms: number) => ms - START_MS - READY_MS
  world.runUntil(READY_MS)
  world.addObserver({
    onRequest({ id, node, requestedMs, request: { key, cost } }) {
      if (key !== KEY) return
      arrivalOf.set(id, arrivals.length)
      const index = world.nodeIds.indexOf(node)
      arrivals.push({ atMs: sinceStart(requestedMs), node: index, key: KEY, cost })
    },
  })
  startFaultsAndLoad(world, experimentOf(options, sides))
  const honestChecks = options.hasHonestCustomer
    ? sendHonestChecks(world, rule.name, members.at(-1) as NodeId)
    : 0
  world.runUntil(READY_MS + SPLIT_AT_MS + STANDING_MS)
  const read = [members[0], members.at(-1)] as [NodeId, NodeId]
  const standings = read.map((id) => standingOf(world, id, options.onPartition))
  world.runUntil(READY_MS + RUN_END_MS + 1_000)
  const hotHash = world.keyHashHex(rule.name, KEY)
  const admissions = world.ledger.admittedChecks
    .filter(({ key }) => key === hotHash)
    .map(({ atMs, cost }) => {
      return { atMs: sinceStart(atMs), key: KEY, cost }
    })
  const answers: (TimedResult | undefined)[] = arrivals.map(() => undefined)
  const honest = { requested: honestChecks, refused: honestChecks }
  for (const { id, answer, answeredMs } of world.answers) {
    const result = answer.type === 'answer' && answer.allowed ? 'allowed' : 'refused'
    const index = arrivalOf.get(id)
    if (index !== undefined) answers[index] = { result, atMs: sinceStart(answeredMs) }
    else if (result === 'allowed') honest.refused -= 1
  }
  const meters = new Map([[KEY, new MeterHistory(admissions, limit)]])
  const withRoom = refusedWithRoom(arrivals, answers, meters, limit)
  const wrong = new Set(wronglyRefused(withRoom, admissions, limit).map((one) => one.arrivalIndex))
  const wrongShareOn = (isOwnerSide: boolean) => {
    const requested = arrivals.flatMap(({ atMs, node }, index) => {
      const isDuring = atMs >= SPLIT_AT_MS && atMs < SPLIT_AT_MS + SPLIT_MS
      const isHere = sides[0]?.includes(world.nodeIds[node] as NodeId) === isOwnerSide
      return isDuring && isHere ? [index] : []
    })
    return requested.filter((index) => wrong.has(index)).length / Math.max(1, requested.length)
  }
  return {
    requested: arrivals.length,
    admitted: admissions.length,
    ideal: idealAdmissions(arrivals, limit),
    overshoot: overshootOf(admissions, limit),
    cumulative: Array.from({ length: RUN_END_MS / BIN_MS + 1 }, (_, bin) => {
      const untilMs = bin * BIN_MS
      return { x: untilMs / 1_000, y: admissions.filter(({ atMs }) => atMs < untilMs).length }
    }),
    wrongOnOwnerSide: wrongShareOn(true),
    wrongOnOtherSide: wrongShareOn(false),
    honest,
    standings,
  }
}

/** Schedules the checks for the whole run, and returns their number. */
function sendHonestChecks(world: Simulation, rule: string, node: NodeId): number {
  const request = { rule, key: keyWithSameOwner(world, rule, KEY), cost: 1 }
  const count = (HONEST_SHARE * R * RUN_END_MS) / 1_000
  for (let sent = 0; sent < count; sent++) {
    const atMs = START_MS + READY_MS + (RUN_END_MS * sent) / count
    world.scheduleAt(atMs, () => world.sendRequest(node, request))
  }
  return count
}

/** Several seeds of a split as one result: the highest overshoot, and the mean of the other numbers. */
export interface SplitRuns extends Omit<SplitRun, 'cumulative' | 'honest'> {
  readonly each: readonly SplitRun[]
}

export function combined(each: readonly SplitRun[]): SplitRuns {
  const average = (numberOf: (run: SplitRun) => number) => mean(each.map(numberOf))
  return {
    each,
    requested: Math.round(average((run) => run.requested)),
    admitted: Math.round(average((run) => run.admitted)),
    ideal: Math.round(average((run) => run.ideal)),
    overshoot: each.reduce((highest, run) => Math.max(highest, run.overshoot), 0),
    wrongOnOwnerSide: average((run) => run.wrongOnOwnerSide),
    wrongOnOtherSide: average((run) => run.wrongOnOtherSide),
    standings: each[0]?.standings ?? [],
  }
}

function experimentOf(options: SplitRunOptions, sides: readonly (readonly NodeId[])[]): Experiment {
  const [ownerSide = [], ...others] = sides
  const origins = {
    even: 'anywhere',
    'owner side': ownerSide,
    'other side': others.flat(),
  } as const
  const load = steady(R * options.demandPerRate, 0, RUN_END_MS)
  return hotKey(() => ({
    safetyMs: RUN_END_MS,
    faults: splitFor(sides, SPLIT_AT_MS, SPLIT_MS),
    workload: [{ ...load, origins: origins[options.demand] }],
  }))(options.seed, options)
}

/** What a node may admit, by its own view. */
function standingOf(world: Simulation, id: NodeId, onPartition: OnPartition): PartitionLimit {
  const { node, nowMs } = world.host(id)
  return partitionLimit(onPartition, node.replica.reachability.reachableAsOwner(nowMs))
}
