import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { type Meter, meterOf } from '../../checkers/model/meter.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { mixedStream } from '../../engine/seeded-values.ts'
import { Simulation } from '../../engine/simulation.ts'
import { isOtherKey, rowsForKeys, sendOtherKeys } from '../other-keys.ts'
import { startCluster } from '../scale/scale-run.ts'
import { allowedPerS, demandPerS, drawDemand, drawSteady } from './demand.ts'
import { ExactLimiter } from './exact-limiter.ts'
import { delayOf, type KeyRequest, type OwnCluster } from './own-cluster.ts'

/** Owners decide for some seconds after the start, and longer in a larger cluster. */
const SETTLE_MS = 5_000
const SETTLE_MS_PER_NODE = 500
/** Every check has its answer after this time. */
const ANSWERED_MS = 2_000
/** Besides the demand, so many keys use this share of their limit. */
export const CALM = { keys: 5, ofLimit: 0.25 }

export interface OvershootRun {
  /** The shares of checks that wait for another node. */
  readonly calmWaiting: number
  readonly demandWaiting: number
  /** The most tokens that a key has had above one of its limits. */
  readonly excess: number
  /** The longest time that a key has needed to pay its excess back. */
  readonly debtMs: number
  readonly reachedLimits: readonly ReadonlySet<number>[]
}

/** The time in which a limit pays back so many tokens. A window keeps no debt. */
export function repaymentMs({ algorithm, rate }: LimitPolicy, tokens: number): number {
  const isBucket = algorithm === undefined || algorithm.type === 'token-bucket'
  return isBucket ? (tokens * rate.periodMs) / rate.count : 0
}

/** Each check is one request: a check that stands for several would not fit into the cap of a node. */
function drawRequests(cluster: OwnCluster, seed: number): KeyRequest[] {
  const random = mixedStream(seed, 'forecast')
  const period = { fromMs: 0, untilMs: cluster.splitMs }
  const demand =
    cluster.demand.type === 'log'
      ? drawDemand(cluster, random)
      : drawSteady('busy', demandPerS(cluster), period, random)
  // Even under the smallest limit, each calm key sends a request.
  const calmPerS = Math.max(CALM.ofLimit * allowedPerS(cluster), 1_000 / cluster.splitMs)
  const calm = Array.from({ length: CALM.keys }, (_, at) =>
    drawSteady(`calm ${at}`, calmPerS, period, random),
  )
  return [demand, ...calm].flat().sort((a, b) => a.atMs - b.atMs)
}

/** Plays the demand and the calm keys in a healthy cluster with this rule and size. */
export function playOvershoot(
  cluster: OwnCluster,
  rule: Rule,
  nodes: number,
  seed: number,
): OvershootRun {
  const { cost } = cluster.rule
  const { keysPerS = 0 } = cluster
  const requests = drawRequests(cluster, seed)
  const world = new Simulation({
    seed,
    nodes,
    rules: [rule],
    network: { delay: delayOf(cluster) },
    keysMax:
      2 * new Set(requests.map(({ key }) => key)).size +
      rowsForKeys(keysPerS, cluster.splitMs + ANSWERED_MS, nodes) +
      64,
    recordsAnswers: false,
  })
  startCluster(world)
  world.runFor(SETTLE_MS + SETTLE_MS_PER_NODE * nodes)
  const [calm, demand] = [
    { checks: 0, waiting: 0 },
    { checks: 0, waiting: 0 },
  ]
  const metersByKey = new Map<string, Meter[]>()
  let excess = 0
  let debtMs = 0
  world.addObserver({
    onAnswer({ request, requestedMs, answeredMs }) {
      if (isOtherKey(request.key)) return
      const tally = request.key.startsWith('calm') ? calm : demand
      tally.checks += 1
      if (answeredMs > requestedMs) tally.waiting += 1
    },
    onAdmission({ key, atMs }) {
      const meters = getOrCreate(metersByKey, key, () => rule.limits.map(meterOf))
      for (const [at, limit] of rule.limits.entries()) {
        const above = (meters[at] as Meter).admit(Math.floor(atMs), cost) - limit.burst
        excess = Math.max(excess, above)
        debtMs = Math.max(debtMs, repaymentMs(limit, above))
      }
    },
  })
  const random = mixedStream(seed, 'origins')
  const exact = new ExactLimiter(rule.limits, cost)
  for (const { key, atMs } of requests) {
    const node = world.nodeIds[random.nextInt(nodes)] as NodeId
    exact.decide(key, world.nowMs + atMs)
    world.scheduleAt(world.nowMs + atMs, () =>
      world.sendRequest(node, { rule: rule.name, key, cost }),
    )
  }
  sendOtherKeys(world, { rule: rule.name, cost, perS: keysPerS })
  world.runFor(cluster.splitMs + ANSWERED_MS)
  return {
    calmWaiting: calm.waiting / Math.max(1, calm.checks),
    demandWaiting: demand.waiting / Math.max(1, demand.checks),
    excess,
    debtMs,
    reachedLimits: [exact.reachedLimits],
  }
}
