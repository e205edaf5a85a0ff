import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Delay } from '../../engine/network/network-path.ts'

// What is the same for all architectures. Where products differ, values are those that a careful
// deployment would choose.

/** The limit of every key. */
export const LIMIT: LimitPolicy = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }

/**
 * One-way latency between any two hosts: servers, the store, regions, members of Weir. 0.5 to 1.5
 * ms is typical of a data centre with several zones, and one message in a hundred takes up to 10
 * ms. Hierarchies usually span slower networks, but not here.
 */
export const DELAY: Delay = { minMs: 0.5, maxMs: 1.5, tail: { share: 0.01, maxMs: 10 } }

/** In milliseconds from the start of the workload. `toMs` is not part of the period. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

/**
 * When the host of the most important part is gone: the store, the top of the hierarchy, or
 * `FAILING_NODE` if all servers are alike. (In Weir this is the owner of the hot key.) It is as long
 * as a quick failover of a store: a few seconds for detection and a few for the election.
 */
export const OUTAGE: Period = { fromMs: 10_000, toMs: 20_000 }
/** When the servers are split into two sides. Parts that exist only once are on the larger one. */
export const SPLIT: Period = { fromMs: 25_000, toMs: 45_000 }
export const END_MS = 55_000
/** Messages in flight at the end may still arrive for this long, which is longer than any timeout. */
export const DRAIN_MS = 2_000

export const PHASES = {
  healthy: { fromMs: 0, toMs: OUTAGE.fromMs },
  outage: OUTAGE,
  recovered: { fromMs: OUTAGE.toMs, toMs: SPLIT.fromMs },
  split: SPLIT,
  healed: { fromMs: SPLIT.toMs, toMs: END_MS },
} as const satisfies Readonly<Record<string, Period>>
export type PhaseName = keyof typeof PHASES
export const PHASE_NAMES = Object.keys(PHASES) as readonly PhaseName[]

/** The server that fails if no other part is more important. */
export const FAILING_NODE = 0

/** The side of a server in the split: 0 is the larger one, 1 the smaller one. */
export function sideOf(node: number, nodes: number): SplitSide {
  return node <= Math.floor(nodes / 2) ? 0 : 1
}

export type SplitSide = 0 | 1
