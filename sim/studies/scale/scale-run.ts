import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { type Meter, meterOf } from '../../checkers/model/meter.ts'
import type { ClientAnswer } from '../../engine/observer.ts'
import { Simulation } from '../../engine/simulation.ts'
import { sentTraffic } from '../sent-traffic.ts'

export interface ScaleOptions {
  readonly seed: number
  readonly nodes: number
  /** Keys that clients request at all nodes, all equally often. */
  readonly keys: number
  readonly checksPerNodePerS: number
  /**
   * Duration of the load. The first half has no fault, and the second half begins with the death of
   * a node.
   */
  readonly loadMs: number
}

/**
 * A minute's tokens at once, and one token per second. User interfaces usually have such limits.
 */
export const SCALE_LIMIT: LimitPolicy = { rate: { count: 60, periodMs: 60_000 }, burst: 60 }

/** Results of one cluster size. */
export interface ScaleResult {
  readonly nodes: number
  readonly offeredPerS: number
  readonly checks: number
  readonly healthy: Accuracy
  /** For the whole duration, including the death of a node. */
  readonly withNodeFailure: Accuracy
  /** Virtual milliseconds until all nodes had the same ring. */
  readonly bootMs: number
  readonly p50Ms: number
  readonly p99Ms: number
  /** Average traffic of a node under load. */
  readonly bytesPerNodePerS: number
  readonly messagesPerNodePerS: number
  readonly events: number
}

export interface Accuracy {
  /** Tokens of all keys. */
  readonly admitted: number
  readonly ideal: number
  /** 1 - Σ over keys of |admitted - ideal| / Σ ideal. */
  readonly share: number
  /** Of the key with the highest overshoot, in tokens. */
  readonly overshoot: number
}

/** Starts a cluster, sends each node its share of the checks, and kills one node halfway. */
export function measureScale(options: ScaleOptions): ScaleResult {
  const { seed, nodes, keys, checksPerNodePerS, loadMs } = options
  const rule: Rule = { name: 'demo', limits: [SCALE_LIMIT] }
  const world = new Simulation({
    seed,
    nodes,
    rules: [rule],
    keysMax: 2 * keys,
    recordsAnswers: false,
  })
  const accuracyMeter = new AccuracyMeter(world, rule, keys)
  const bootMs = startCluster(world)
  const latencies = new LatencyHistogram()
  world.addObserver({
    onAnswer: (seen) => latencies.add(seen),
    onAdmission: ({ key, atMs, cost }) => accuracyMeter.onAdmission(key, atMs, cost),
  })
  const before = sentTraffic(world)
  generateScaleLoad(world, accuracyMeter, options)
  const half = loadMs / 2
  world.runFor(half)
  const healthy = accuracyMeter.accuracy()
  const traffic = sentTraffic(world)
  if (nodes > 1) world.kill(world.nodeIds[0] as NodeId)
  world.runFor(half + DRAIN_MS)
  const perNodePerS = (sent: number) => (sent * 1_000) / half / nodes
  return {
    nodes,
    offeredPerS: nodes * checksPerNodePerS,
    checks: world.requestCount,
    healthy,
    withNodeFailure: accuracyMeter.accuracy(),
    bootMs,
    p50Ms: latencies.quantile(0.5),
    p99Ms: latencies.quantile(0.99),
    bytesPerNodePerS: perNodePerS(traffic.bytes - before.bytes),
    messagesPerNodePerS: perNodePerS(traffic.messages - before.messages),
    events: world.events,
  }
}

/** Time for the last answers and for gossip about the last admissions. */
const DRAIN_MS = 200
/** Interval at which the ring is checked, and the maximum time to wait for it. */
const BOOT_POLL_MS = 100
const BOOT_MS_MAX = 30_000
/** Time after the ring is complete, so that membership sync and ownership transfers end. */
const STABLE_MS = 600

/** Runs until all nodes have the same ring. Returns when that was, since the start. */
export function startCluster(world: Simulation): number {
  const nodes = world.nodeIds.length
  for (let atMs = BOOT_POLL_MS; atMs <= BOOT_MS_MAX; atMs += BOOT_POLL_MS) {
    world.runUntil(atMs)
    const placements = world.nodeIds.map((id) => world.host(id).node.replica.membership.placement)
    const [first] = placements
    const isAgreed = placements.every(({ view }) => view === first?.view)
    if (isAgreed && first?.members.length === nodes) {
      world.runUntil(atMs + STABLE_MS)
      return atMs
    }
  }
  throw new Error(`${nodes} nodes did not agree on the ring within ${BOOT_MS_MAX} ms`)
}

/**
 * Sends checks to every node once per millisecond, for several keys at once, like a busy server.
 */
function generateScaleLoad(
  world: Simulation,
  accuracyMeter: AccuracyMeter,
  options: ScaleOptions,
): void {
  const { checksPerNodePerS, loadMs, keys } = options
  const checksPerMs = Math.max(1, Math.round(checksPerNodePerS / 1_000))
  const untilMs = world.nowMs + loadMs
  world.nodeIds.forEach((id, index) => {
    const random = world.randomStream(`clients of ${id}`)
    const phaseMs = index / world.nodeIds.length
    const scheduleChecks = (atMs: number) => {
      if (atMs >= untilMs) return
      world.scheduleAt(atMs, () => {
        if (!world.host(id).isAlive) return
        for (let sent = 0; sent < checksPerMs; sent++)
          accuracyMeter.sendCheck(id, random.nextInt(keys))
        scheduleChecks(atMs + 1)
      })
    }
    scheduleChecks(world.nowMs + phaseMs)
  })
}

interface KeyAccount {
  readonly request: { readonly rule: string; readonly key: string; readonly cost: number }
  /** The bucket that decides correctly. */
  readonly ideal: Meter
  readonly meter: Meter
  idealTokens: number
  admittedTokens: number
  highest: number
}

/** Compares the admissions of every key with those of one bucket that gets the same requests. */
class AccuracyMeter {
  readonly #world: Simulation
  readonly #accounts: readonly KeyAccount[]
  readonly #byName = new Map<string, KeyAccount>()

  constructor(world: Simulation, rule: Rule, keys: number) {
    this.#world = world
    this.#accounts = Array.from({ length: keys }, (_, index) => {
      const account: KeyAccount = {
        request: { rule: rule.name, key: `key-${index}`, cost: 1 },
        ideal: meterOf(SCALE_LIMIT),
        meter: meterOf(SCALE_LIMIT),
        idealTokens: 0,
        admittedTokens: 0,
        highest: 0,
      }
      this.#byName.set(world.keyHashHex(rule.name, account.request.key), account)
      return account
    })
  }

  sendCheck(node: NodeId, key: number): void {
    const account = this.#accounts[key] as KeyAccount
    const { nowMs } = this.#world
    if (account.ideal.levelAt(nowMs) + 1 <= SCALE_LIMIT.burst) {
      account.ideal.admit(nowMs, 1)
      account.idealTokens += 1
    }
    this.#world.sendRequest(node, account.request)
  }

  onAdmission(name: string, atMs: number, cost: number): void {
    const account = this.#byName.get(name)
    if (account === undefined) return
    account.admittedTokens += cost
    account.highest = Math.max(account.highest, account.meter.admit(atMs, cost))
  }

  accuracy(): Accuracy {
    const total = { admitted: 0, ideal: 0, off: 0, highest: 0 }
    for (const { admittedTokens, idealTokens, highest } of this.#accounts) {
      total.admitted += admittedTokens
      total.ideal += idealTokens
      total.off += Math.abs(admittedTokens - idealTokens)
      total.highest = Math.max(total.highest, highest)
    }
    return {
      admitted: total.admitted,
      ideal: total.ideal,
      share: 1 - total.off / Math.max(1, total.ideal),
      overshoot: Math.max(0, total.highest - SCALE_LIMIT.burst),
    }
  }
}

/** Counts latencies in tenths of a millisecond. Millions of answers take a few kilobytes. */
class LatencyHistogram {
  readonly #tenths = new Float64Array(10_000)
  #count = 0

  add({ requestedMs, answeredMs }: ClientAnswer): void {
    const tenth = Math.min(this.#tenths.length - 1, Math.ceil((answeredMs - requestedMs) * 10))
    this.#tenths[tenth] = (this.#tenths[tenth] as number) + 1
    this.#count += 1
  }

  /** The latency in milliseconds that this share of all answers did not exceed. */
  quantile(share: number): number {
    let left = share * this.#count
    for (let tenth = 0; tenth < this.#tenths.length; tenth++) {
      left -= this.#tenths[tenth] as number
      if (left <= 0) return tenth / 10
    }
    return this.#tenths.length / 10
  }
}
