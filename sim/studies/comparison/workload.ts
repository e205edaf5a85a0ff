import { chance } from '../../engine/network/network-path.ts'
import { randomStream } from '../../engine/seeded-values.ts'
import { HONEST_SHARE } from '../honest-customer.ts'
import { END_MS, FAILING_NODE, LIMIT, OUTAGE } from './conditions.ts'

/** A request for `cost` tokens of `key` at server `node`, in whole milliseconds after the start. */
export interface Arrival {
  readonly atMs: number
  /** Index of the server, from 0. */
  readonly node: number
  readonly key: string
  readonly cost: number
}

export const HOT_KEY = 'hot'
/** Requested tokens of the hot key per second. */
export const HOT_PER_S = 250
/** A customer within the limit who keeps to the last server, which is on the smaller side of the split. */
export const HONEST_KEY = 'honest'
export const HONEST_PER_S = (HONEST_SHARE * 1_000 * LIMIT.rate.count) / LIMIT.rate.periodMs
const OTHER_KEYS = 40
/** The other key of rank k has a demand of this / k. It is below the limit, so no refusal is right. */
const TOP_PER_S = 80
/** Share of a key's checks that go to the key's home server. */
const HOME_SHARE = 0.5
/** Share of checks that cost `LARGE_COST` instead of 1. */
const LARGE_SHARE = 0.02
const LARGE_COST = 5
/**
 * A restarted server gets no checks for this long, until readiness checks pass and the load balancer
 * reacts.
 */
const READMIT_AFTER_MS = 2_000

/**
 * Draws all checks of a run before it starts, in order of arrival. This is an open loop: clients
 * neither wait for answers nor retry. Times are uniform, so arrivals are a Poisson process with a
 * given number. The demand of one hot key exceeds the limit. The other keys follow Zipf's law below
 * their limits. A key's home server gets more of its checks than other servers, as with sticky
 * sessions. The hot key's home is server 1, the next key's is server 2, and so on.
 *
 * `FAILING_NODE` gets no checks while it is down in any architecture. Its neighbour gets them
 * instead, in all architectures.
 */
export function drawArrivals(seed: number, nodes: number): Arrival[] {
  const random = randomStream(seed, 'compare workload')
  const demands = demandsOf(nodes)
  const tokensPerS = demands.reduce((sum, { perS }) => sum + perS, 0)
  const meanCost = 1 + LARGE_SHARE * (LARGE_COST - 1)
  const count = Math.round((tokensPerS * END_MS) / 1_000 / meanCost)
  const arrivals = Array.from({ length: count }, (): Arrival => {
    const atMs = random.nextInt(END_MS)
    const point = random.nextInt(Math.floor(tokensPerS * RATE_STEPS)) / RATE_STEPS
    const { key, homeNode } = demandAt(demands, point)
    const drawn = chance(HOME_SHARE, random) ? homeNode : random.nextInt(nodes)
    const isAvoided = atMs >= OUTAGE.fromMs && atMs < OUTAGE.toMs + READMIT_AFTER_MS
    const node = isAvoided && drawn === FAILING_NODE ? (FAILING_NODE + 1) % nodes : drawn
    const cost = chance(LARGE_SHARE, random) ? LARGE_COST : 1
    return { atMs, node, key, cost }
  })
  const honest = Array.from({ length: (HONEST_PER_S * END_MS) / 1_000 }, (): Arrival => {
    return { atMs: random.nextInt(END_MS), node: nodes - 1, key: HONEST_KEY, cost: 1 }
  })
  return [...arrivals, ...honest].sort((a, b) => a.atMs - b.atMs)
}

interface KeyDemandRate {
  readonly key: string
  readonly homeNode: number
  readonly perS: number
}

function demandsOf(nodes: number): KeyDemandRate[] {
  const hot: KeyDemandRate = { key: HOT_KEY, homeNode: 1 % nodes, perS: HOT_PER_S }
  const others = Array.from({ length: OTHER_KEYS }, (_, index): KeyDemandRate => {
    const rank = index + 1
    return { key: `key ${rank}`, homeNode: (rank + 1) % nodes, perS: TOP_PER_S / rank }
  })
  return [hot, ...others]
}

/** Finds the demand for a random point between 0 and the total. */
function demandAt(demands: readonly KeyDemandRate[], point: number): KeyDemandRate {
  let cumulative = 0
  for (const demand of demands) {
    cumulative += demand.perS
    if (point < cumulative) return demand
  }
  return demands.at(-1) as KeyDemandRate
}

/** Demand is drawn in millionths of a token per second. */
const RATE_STEPS = 1_000_000
