import { FORWARD_TIMEOUT_MS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { DEFAULT_ON_PARTITION, type Rule } from '../../../src/core/limiter/policy.ts'
import { formatNumber, formatPercent } from '../../charts/format-number.ts'
import type { Delay } from '../../engine/network/network-path.ts'
import { B, bucket, demoRule, R } from '../../scenarios/scenario.ts'

/** The user's cluster, for which a study makes a forecast. */
export interface OwnCluster {
  readonly rule: OwnRule
  readonly demand: Demand
  /** New keys per second beside the demand, which send one request each. */
  readonly keysPerS?: number | undefined
  /** The number of nodes on each side of a split. The cluster has their sum. */
  readonly sides: readonly number[]
  /** Whether the user has chosen the sides. */
  readonly hasOwnSides: boolean
  readonly splitMs: number
  /** Between any two nodes. Absent: that of a data centre. */
  readonly roundTripMs?: number | undefined
  /** The share of packets that are lost, in [0, 1). */
  readonly loss: number
  /** Present if the question is about a deployment. */
  readonly fleet?: OwnFleet | undefined
}

/** The nodes as sidecars with little processor time. */
export interface OwnFleet {
  /** The limit of each pod. Absent: one core. */
  readonly podCores: number | undefined
  /** The share of the pods that a deployment replaces at a time. */
  readonly deployedShare: number
  /** Of all customers together. */
  readonly checksPerS: number
}

export const FLEET_CHECKS_PER_S_MAX = 10_000

/** A rule of the user's rules file. */
export interface OwnRule {
  /** For sentences: `the rule login of rules.yaml`. */
  readonly label: string
  /** One for each limit of `counter`. */
  readonly limitTexts: readonly string[]
  readonly counter: Rule
  /** Tokens of one request. */
  readonly cost: number
  /** Sentences about the parts of the rule that are not simulated. */
  readonly notes: readonly string[]
}

export type Demand =
  /** One key, as a multiple of what its limits allow. */
  | { readonly type: 'multiple'; readonly factor: number }
  /** One key, in requests per second. */
  | { readonly type: 'rate'; readonly perS: number }
  | LoggedDemand

/** The busiest period of an access log. */
export interface LoggedDemand {
  readonly type: 'log'
  /** For sentences: the file, and when the period begins. */
  readonly label: string
  /** In order of time, which counts from the beginning of the period. */
  readonly requests: readonly KeyRequest[]
  /** Sentences about the requests that are left out. */
  readonly notes: readonly string[]
}

export interface KeyRequest {
  readonly atMs: number
  readonly key: string
}

/** The rule of a forecast without a rules file. */
export const EXAMPLE_RULE: OwnRule = {
  label: 'an example rule',
  limitTexts: [`${R}/s burst ${B}`],
  counter: demoRule(DEFAULT_ON_PARTITION),
  cost: 1,
  notes: [],
}

/** The same for a fleet, whose customers are many, and send few checks each. */
export const FLEET_EXAMPLE_RULE: OwnRule = {
  ...EXAMPLE_RULE,
  limitTexts: ['10/s burst 10'],
  counter: { ...EXAMPLE_RULE.counter, limits: [bucket(10, 10)] },
}

/** `the rule api of rules.yaml: 10/s burst 10 and 100/m burst 100`. */
export function ruleText({ label, limitTexts }: OwnRule): string {
  return `${label}: ${limitTexts.join(' and ')}`
}

export function nodeCount({ sides }: Pick<OwnCluster, 'sides'>): number {
  return sides.reduce((sum, size) => sum + size, 0)
}

/** The heartbeats of one run, roughly. Each takes about as long to simulate as a check. */
export function heartbeatsPerRun(cluster: OwnCluster): number {
  return nodeCount(cluster) ** 2 * (cluster.splitMs / 1_000 + 10)
}

/** Linux waits for this time and a round trip before it sends a lost packet again. */
const RETRANSMISSION_MS = 200
const DATA_CENTRE: Delay = { minMs: 0.2, maxMs: 2 }

/** The latency of a packet in one direction. Nodes use TCP, so a lost packet arrives late. */
export function delayOf({ roundTripMs, loss }: Pick<OwnCluster, 'roundTripMs' | 'loss'>): Delay {
  // Delays are drawn in whole microseconds, and eighths of a millisecond are exact.
  const inEighths = (ms: number) => Math.max(1, Math.round(ms * 8)) / 8
  const delay =
    roundTripMs === undefined
      ? DATA_CENTRE
      : { minMs: inEighths(0.45 * roundTripMs), maxMs: inEighths(0.55 * roundTripMs) }
  if (loss === 0) return delay
  const maxMs = delay.maxMs + 2 * Math.round(RETRANSMISSION_MS + (roundTripMs ?? 0))
  return { ...delay, tail: { share: loss, maxMs } }
}

/** `a round trip of 80 ms and 5% packet loss`. */
export function networkText({ roundTripMs, loss }: OwnCluster): string {
  const roundTrip = roundTripMs === undefined ? 'about 2' : formatNumber(roundTripMs)
  return `a round trip of ${roundTrip} ms and ${loss === 0 ? 'no' : formatPercent(loss)} packet loss`
}

/** A warning if the network is too slow for the default settings of nodes. */
export function networkWarnings({ roundTripMs = 0 }: OwnCluster): string[] {
  if (1.1 * roundTripMs < FORWARD_TIMEOUT_MS_MAX) return []
  return [
    `A node waits at most ${FORWARD_TIMEOUT_MS_MAX} ms for the owner of a key, which is too short for this network. So limits are not exact even while nothing fails. On real nodes, raise --forward-timeout-ms, or give each place its own --region.`,
  ]
}

/** How the network is simulated, for the method of a report. */
export function networkMethod({ loss }: OwnCluster): string {
  const ofLoss = ` Nodes use TCP, so a lost packet is sent again. It arrives later by ${RETRANSMISSION_MS} ms and a round trip on average, and later packets wait for it. TCP also slows down after a loss, which is not simulated.`
  return `The nodes run Weir's own code with default settings, in virtual time. Their processors are never busy.${loss === 0 ? '' : ofLoss}`
}

/** `4 and 2`, `3, 2 and 1`. */
export function sidesText({ sides }: OwnCluster): string {
  return `${sides.slice(0, -1).join(', ')} and ${sides.at(-1)}`
}

export function formatSeconds(ms: number): string {
  return `${formatNumber(ms / 1_000)} s`
}
