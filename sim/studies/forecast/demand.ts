import type { Random } from '../../../cluster/random.ts'
import { formatNumber } from '../../charts/format-number.ts'
import { isDraining } from '../../checkers/model/meter.ts'
import { otherKeysText } from '../other-keys.ts'
import { formatSeconds, type KeyRequest, type OwnCluster } from './own-cluster.ts'

/** A steady demand begins this long before the fault, so that the fault meets a key in use. */
export const LEAD_MS = 5_000
/** The key of a steady demand. */
const STEADY_KEY = 'busy'

/** Above this number of checks in a run, one check stands for several requests. */
const CHECKS_WANTED = 5_000
/** A burst keeps at least this many checks, so that each side's share has several of them. */
const BURST_CHECKS_MIN = 50

/**
 * The requests per second that one key may send: the rate of the strictest limit. A limit that refills
 * less than its burst during the split allows the burst in this time.
 */
export function allowedPerS({ rule, splitMs }: OwnCluster): number {
  const perMs = rule.counter.limits.map(({ rate, burst }) => {
    return Math.max(rate.count / rate.periodMs, burst / splitMs)
  })
  return (1_000 * Math.min(...perMs)) / rule.cost
}

/** The requests per second that the strictest limit refills. */
function refilledPerS({ rule }: OwnCluster): number {
  const perMs = rule.counter.limits.map(({ rate }) => rate.count / rate.periodMs)
  return (1_000 * Math.min(...perMs)) / rule.cost
}

/** The average demand, in requests per second. */
export function demandPerS(cluster: OwnCluster): number {
  const { demand, splitMs } = cluster
  if (demand.type === 'log') return (1_000 * demand.requests.length) / splitMs
  return demand.type === 'rate' ? demand.perS : demand.factor * allowedPerS(cluster)
}

/** How many requests of the demand one simulated check stands for. More than one make fast limits cheap. */
export function requestsPerCheck(cluster: OwnCluster): number {
  return cluster.demand.type === 'log' ? 1 : groupSize(cluster, demandPerS(cluster))
}

/** The same for another key, which may send far more than the demand. */
export function requestsPerProbeCheck(cluster: OwnCluster, perS: number): number {
  return Math.max(requestsPerCheck(cluster), groupSize(cluster, perS))
}

function groupSize({ rule, splitMs }: OwnCluster, perS: number): number {
  const burst = Math.min(...rule.counter.limits.map((limit) => limit.burst))
  const wanted = Math.ceil((perS * splitMs) / 1_000 / CHECKS_WANTED)
  return Math.max(1, Math.min(wanted, Math.floor(burst / rule.cost / BURST_CHECKS_MIN)))
}

/** The number of checks for the demand in one run, at most. */
export function checksPerRun(cluster: OwnCluster): number {
  const { demand, splitMs } = cluster
  if (demand.type === 'log') return demand.requests.length
  return (demandPerS(cluster) * (LEAD_MS + splitMs)) / 1_000 / requestsPerCheck(cluster)
}

/** The checks of the other keys in one run. */
export function otherChecksPerRun({ keysPerS = 0, splitMs }: OwnCluster): number {
  return (keysPerS * (LEAD_MS + splitMs)) / 1_000
}

/**
 * The share of a steady demand that is sent before the fault. It follows the refill, because the whole
 * demand would use up a limit such as 5/h, and leave nothing that a policy could decide about.
 */
function leadShare(cluster: OwnCluster): number {
  return refilledPerS(cluster) / allowedPerS(cluster)
}

/** The checks of the demand, in order of time. The fault begins at 0. */
export function drawDemand(cluster: OwnCluster, random: Random): KeyRequest[] {
  const { demand, splitMs } = cluster
  if (demand.type !== 'log') {
    const perS = demandPerS(cluster) / requestsPerCheck(cluster)
    const share = leadShare(cluster)
    const all = drawSteady(STEADY_KEY, perS, { fromMs: -LEAD_MS, untilMs: splitMs }, random)
    return all.filter(({ atMs }, index) => {
      return atMs >= 0 || Math.floor((index + 1) * share) > Math.floor(index * share)
    })
  }
  // Most logs have whole seconds, but their requests did not arrive at once.
  const hasWholeSeconds = demand.requests.every(({ atMs }) => atMs % 1_000 === 0)
  const drawn = demand.requests.map(({ atMs, key }) => {
    const roomMs = hasWholeSeconds ? Math.min(1_000, splitMs - atMs) : 1
    return { atMs: atMs + random.nextInt(Math.ceil(roomMs)), key: `logged ${key}` }
  })
  return drawn.sort((a, b) => a.atMs - b.atMs)
}

/** Checks at intervals of half to one and a half times the average. */
export function drawSteady(
  key: string,
  perS: number,
  { fromMs, untilMs }: { readonly fromMs: number; readonly untilMs: number },
  random: Random,
): KeyRequest[] {
  const intervalMs = () => (500 + random.nextInt(1_001)) / perS
  const requests: KeyRequest[] = []
  for (let atMs = fromMs + intervalMs() / 2; atMs < untilMs; atMs += intervalMs()) {
    requests.push({ atMs, key })
  }
  return requests
}

/** A sentence about the demand, and one about the other keys. */
export function demandText(cluster: OwnCluster): string {
  const { keysPerS } = cluster
  return `${ownDemandText(cluster)}${keysPerS ? ` ${otherKeysText(keysPerS)}` : ''}`
}

function ownDemandText(cluster: OwnCluster): string {
  const { rule, demand, splitMs } = cluster
  if (demand.type === 'log') {
    const keys = new Set(demand.requests.map(({ key }) => key)).size
    return `The demand is the busiest ${formatSeconds(splitMs)} of ${demand.label}: ${formatNumber(demand.requests.length)} requests of ${formatNumber(keys)} ${keys === 1 ? 'key' : 'keys'}.`
  }
  const perS = demandPerS(cluster)
  // A bucket allows more than its burst, so "its limit" would contradict the results.
  const allowed = Math.round((allowedPerS(cluster) * splitMs * rule.cost) / 1_000)
  const isBurst = rule.counter.limits.some((limit) => isDraining(limit) && limit.burst === allowed)
  return `One key sends ${formatNumber((perS * splitMs) / 1_000)} requests in ${formatSeconds(splitMs)}, ${formatNumber(perS / allowedPerS(cluster))} times its ${isBurst ? 'burst' : 'limit'}.`
}

/** How the demand is simulated, for the method of a report. */
export function demandMethod(cluster: OwnCluster): string[] {
  const { rule, demand, splitMs } = cluster
  const spread = 'Each request arrives at a random node, as behind a load balancer.'
  if (demand.type === 'log') {
    return [`${spread} All keys begin with unused limits.`, ...demand.notes, ...rule.notes]
  }
  const perCheck = requestsPerCheck(cluster)
  const sentences = [
    spread,
    `In the ${formatSeconds(LEAD_MS)} before the fault, the key sends ${formatNumber(demandPerS(cluster) / allowedPerS(cluster))} times what the limit refills.`,
    `A demand of 1x is ${formatNumber((allowedPerS(cluster) * splitMs) / 1_000)} requests in ${formatSeconds(splitMs)}: what the limit refills in this time, or its burst if that is more.`,
    ...(perCheck > 1 ? [`To save time, one simulated check stands for ${perCheck} requests.`] : []),
    ...(perCheck > 1 && rule.counter.overshoot
      ? ['Such checks are rarely admitted at once, so real ones can add up to the overshoot.']
      : []),
  ]
  return [sentences.join(' '), ...rule.notes]
}
