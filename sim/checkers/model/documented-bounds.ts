import type { LimitPolicy, OnPartition, Rule } from '../../../src/core/limiter/policy.ts'
import { isDraining } from './meter.ts'

// Formulas of docs/internals/proofs.md. Nodes compute them, too, and the oracles do not rely on that.

/** R and B. */
interface TokenRate {
  readonly tokensPerMs: number
  readonly burst: number
}

interface Split {
  /** The members of the smallest side. */
  readonly reached: number
  readonly members: number
  readonly partitionedForMs: number
}

/** t and s, in gossip intervals. */
export const NOTICED_INTERVALS = 4
const SILENT_INTERVALS = 1.5
/** L. */
export const ALLOTMENT_LIFE_MS = 6_000

/** The overshoot of a bucket in a split, for any number of sides. */
export function splitOvershoot(
  policy: OnPartition,
  { reached, members, partitionedForMs }: Split,
  { tokensPerMs, burst }: TokenRate,
  gossipIntervalMs: number,
): number {
  const others = members - reached
  if (policy === 'open' || policy === 'fair')
    return Math.ceil(others * (burst + tokensPerMs * partitionedForMs))
  const perInterval = tokensPerMs * gossipIntervalMs
  const othersShare = (members - 1) / members
  return Math.ceil(
    othersShare * (burst + perInterval * NOTICED_INTERVALS) +
      others * perInterval * SILENT_INTERVALS,
  )
}

/** C: the `overshoot` of a rule for a key with these limits. It is 0 where only the owner can decide. */
export function ruleOvershoot(
  { overshoot }: Rule,
  limits: readonly LimitPolicy[],
  nodes: number,
): number {
  if (overshoot === undefined || limits.some(needsOwner)) return 0
  const burst = Math.min(...limits.map((limit) => limit.burst))
  const tokens = 'tokens' in overshoot ? overshoot.tokens : (burst * overshoot.percent) / 100
  const written = Math.min(burst, Math.floor(tokens))
  if (!('isPerNode' in overshoot && overshoot.isPerNode)) return written
  const counts = limits.flatMap((limit) => (isDraining(limit) ? [] : limit.burst))
  return Math.min(written * (nodes - 1), ...counts)
}

export function needsOwner({ algorithm, rate }: LimitPolicy): boolean {
  if (algorithm?.type === 'fixed-window')
    return algorithm.opens === 'first-hit' && rate.periodMs < 60_000
  return algorithm?.type === 'leaky-bucket' || algorithm?.type === 'concurrency'
}

/** The longest time between two heartbeats to one peer, which carry reports and near keys. */
export function turnMsMax(members: number, gossipIntervalMs: number): number {
  const rounds = members > 8 ? 2 * Math.ceil((members - 1) / 3) : 1
  return (rounds + 1) * gossipIntervalMs
}
