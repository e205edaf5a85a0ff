import type { Message } from '../../../cluster/message.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { READY_MS } from '../../engine/experiment.ts'
import type { NetworkOptions } from '../../engine/network/network.ts'
import { Simulation } from '../../engine/simulation.ts'
import type { KeyRequest } from '../forecast/own-cluster.ts'
import { rowsForKeys, sendOtherKeys } from '../other-keys.ts'
import { type GossipSettings, passMs } from '../protocol.ts'
import { sentTraffic } from '../sent-traffic.ts'
import { curveOf, mean, quantile } from '../statistics.ts'
import { AdmissionTracker, type Delivery } from './admission-tracker.ts'

/** A healthy cluster with a steady load. */
export interface PropagationOptions extends GossipSettings {
  readonly seed: number
  readonly network?: Partial<Omit<NetworkOptions, 'random' | 'fanout'>>
  readonly rule?: Rule
  readonly cost?: number
  /** New keys that send one request each. */
  readonly keysPerS: number
  /** Further requests, which repeat with new keys after each period. */
  readonly repeated?: RepeatedRequests | undefined
}

export interface RepeatedRequests {
  readonly requests: readonly KeyRequest[]
  readonly periodMs: number
}

/** How the admissions of a cluster have reached the nodes that hold their keys. */
export interface Deliveries extends GossipSettings {
  readonly deliveries: readonly Delivery[]
  /** How many nodes hold each key, its owner included. */
  readonly holders: number
}

/** `broadcast`: each copy that a node sends or relays. `counts`: gossip for a single peer. */
export const FRAME_KINDS = ['broadcast', 'counts', 'heartbeat', 'overshoot', 'other'] as const
export type FrameKind = (typeof FRAME_KINDS)[number]

const KINDS_BY_TYPE: Partial<Record<Message['type'], FrameKind>> = {
  gossip: 'counts',
  heartbeat: 'heartbeat',
  'overshoot-sync': 'overshoot',
}

function byKind(numberOf: (kind: FrameKind) => number): Record<FrameKind, number> {
  const entries = FRAME_KINDS.map((kind) => [kind, numberOf(kind)])
  return Object.fromEntries(entries) as Record<FrameKind, number>
}

/** The rates are those of one node. */
export interface Propagation extends Deliveries {
  /** How often it starts to compare its counts with a peer. */
  readonly comparisonsPerS: number
  /** With relayed frames, but without forwarded checks and their replies. */
  readonly messagesPerS: number
  /** The parts of `messagesPerS`. */
  readonly framesPerS: Readonly<Record<FrameKind, number>>
  /** The broadcasts that it begins. */
  readonly broadcastsPerS: number
  readonly bytesPerS: number
}

/** One request is far below this limit, and its count outlasts the wait in any cluster. */
const RULE: Rule = {
  name: 'sown',
  limits: [{ rate: { count: 100, periodMs: 600_000 }, burst: 100 }],
}
export const PROPAGATION_LIMIT_TEXT = '100 in 10 minutes'

const ADMISSIONS_WANTED = 300
/** A sample of this size is enough for the 99th percentile. */
const FOLLOWED_ADMISSIONS = 1_000
const MEASURED_MS_MAX = 20_000
const MEASURED_ROUNDS_MIN = 4
/** Two rounds of anti-entropy, with time to spare. */
const REPAIR_MS = 15_000

/** A report and then a count may each wait for two passes, because the order of turns is random. */
export function deliveryMsMax(settings: GossipSettings): number {
  return 4 * passMs(settings) + REPAIR_MS
}

/**
 * Measures how long admissions take to reach all holders. The load begins one pass earlier, and lasts until
 * the last one has arrived: counts wait for each other, so a short load would look too fast.
 */
export function measurePropagation(options: PropagationOptions): Propagation {
  const { seed, nodes, fanout, keysPerS, repeated, rule = RULE, cost = 1 } = options
  const { gossipIntervalMs = GOSSIP_INTERVAL_MS } = options
  const measuredMs = Math.max(
    MEASURED_ROUNDS_MIN * gossipIntervalMs,
    passMs(options),
    repeated?.periodMs ?? Math.min(MEASURED_MS_MAX, (1_000 * ADMISSIONS_WANTED) / keysPerS),
  )
  const loadMs = passMs(options) + measuredMs + deliveryMsMax(options)
  const repeatedKeys = new Set(repeated?.requests.map(({ key }) => key)).size
  const allKeysPerS = keysPerS + (1_000 * repeatedKeys) / (repeated?.periodMs ?? 1)
  const ofFanout = fanout === undefined ? {} : { fanout }
  const world = new Simulation({
    seed,
    nodes,
    gossipIntervalMs,
    network: { ...options.network, ...ofFanout },
    rules: [rule],
    keysMax: rowsForKeys(allKeysPerS, loadMs, nodes) + 64,
    recordsAnswers: false,
  })
  // Nothing reads the ledger, and a thousand nodes would fill it with millions of entries.
  world.addObserver({ onInterval: () => world.ledger.entries.splice(0) })
  // With a longer interval the cluster needs longer to become ready.
  world.runUntil(READY_MS + 8 * gossipIntervalMs)
  sendOtherKeys(world, { rule: rule.name, cost, perS: keysPerS })
  if (repeated !== undefined) sendRepeatedly(world, rule.name, cost, repeated)
  world.runFor(passMs(options))
  const oneIn = Math.max(1, Math.floor((allKeysPerS * measuredMs) / 1_000 / FOLLOWED_ADMISSIONS))
  const tracker = new AdmissionTracker(world, rule.name, oneIn)
  const traffic = measureTraffic(world, measuredMs)
  const deliveries = tracker.finish(deliveryMsMax(options))
  return { nodes, gossipIntervalMs, ...ofFanout, holders: tracker.holders, deliveries, ...traffic }
}

function sendRepeatedly(
  world: Simulation,
  rule: string,
  cost: number,
  { requests, periodMs }: RepeatedRequests,
): void {
  const random = world.randomStream('origins')
  const sendPeriod = (period: number) => {
    for (const { atMs, key } of requests) {
      const node = world.nodeIds[random.nextInt(world.nodeIds.length)] as NodeId
      world.scheduleAt(world.nowMs + atMs, () =>
        world.sendRequest(node, { rule, key: `${key} ${period}`, cost }),
      )
    }
    world.scheduleAt(world.nowMs + periodMs, () => sendPeriod(period + 1))
  }
  sendPeriod(0)
}

function measureTraffic(world: Simulation, forMs: number): Omit<Propagation, keyof Deliveries> {
  const excluded = { ...sentTraffic(world) }
  const frames = byKind(() => 0)
  let [digests, broadcasts] = [0, 0]
  world.addObserver({
    onSend(_, { type, message }, frameBytes) {
      if (message.type === 'digest') digests += 1
      if (type === 'broadcast') broadcasts += 1
      else if (message.type === 'forward' || message.type === 'reply') {
        excluded.messages += 1
        excluded.bytes += frameBytes
      } else frames[KINDS_BY_TYPE[message.type] ?? 'other'] += 1
    },
  })
  world.runFor(forMs)
  const { messages, bytes } = sentTraffic(world)
  // The network copies a broadcast, so only its counters have the copies.
  frames.broadcast = FRAME_KINDS.reduce(
    (rest, kind) => rest - frames[kind],
    messages - excluded.messages,
  )
  const perNodeAndS = 1_000 / forMs / world.nodeIds.length
  return {
    comparisonsPerS: digests * perNodeAndS,
    messagesPerS: (messages - excluded.messages) * perNodeAndS,
    framesPerS: byKind((kind) => frames[kind] * perNodeAndS),
    broadcastsPerS: broadcasts * perNodeAndS,
    bytesPerS: (bytes - excluded.bytes) * perNodeAndS,
  }
}

/** For each admission: the time until the holders no longer differ about it. In increasing order. */
export function fullPropagationMs({ deliveries }: Deliveries): number[] {
  return deliveries
    .filter(({ outcome }) => outcome !== 'missing')
    .map(({ totalMs }) => totalMs)
    .sort((a, b) => a - b)
}

export function meanMs(run: Deliveries): number {
  return mean(fullPropagationMs(run))
}

export function p99Ms(run: Deliveries): number {
  return quantile(fullPropagationMs(run), 0.99)
}

export function shareOf({ deliveries }: Deliveries, wanted: Delivery['outcome']): number {
  return mean(deliveries.map(({ outcome }) => Number(outcome === wanted)))
}

/** The admissions of several runs of one cluster, as if they were one run. */
export function pooled(runs: readonly Propagation[]): Propagation {
  return {
    ...(runs[0] as Propagation),
    deliveries: runs.flatMap(({ deliveries }) => deliveries),
    comparisonsPerS: mean(runs.map(({ comparisonsPerS }) => comparisonsPerS)),
    messagesPerS: mean(runs.map(({ messagesPerS }) => messagesPerS)),
    framesPerS: byKind((kind) => mean(runs.map(({ framesPerS }) => framesPerS[kind]))),
    broadcastsPerS: mean(runs.map(({ broadcastsPerS }) => broadcastsPerS)),
    bytesPerS: mean(runs.map(({ bytesPerS }) => bytesPerS)),
  }
}

const CURVE_STEPS = 40

/** The share of admissions that all holders know, by the time since the admission. */
export function knownShareCurve(
  runs: readonly Propagation[],
  untilMs: number,
): ReturnType<typeof curveOf> {
  const timed = runs.map((run) => ({
    timesMs: fullPropagationMs(run),
    count: run.deliveries.length,
  }))
  const samples = Array.from({ length: CURVE_STEPS + 1 }, (_, step) => {
    const x = (untilMs * step) / CURVE_STEPS
    const values = timed.map(({ timesMs, count }) => timesMs.filter((ms) => ms <= x).length / count)
    return { x, values }
  })
  return curveOf(samples)
}
