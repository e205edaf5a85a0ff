import type { OnPartition } from '../../../src/core/limiter/policy.ts'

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
  readonly isWeightedByDemand?: boolean
}

/** t and s, in gossip intervals. */
const NOTICED_INTERVALS = 4
const SILENT_INTERVALS = 1.5
/** After this time a majority applies the whole limit. */
const MAJORITY_AFTER_MS = 10_000
/** L. */
export const ALLOTMENT_LIFE_MS = 6_000

/** The overshoot of a bucket in a split, for any number of sides. */
export function splitOvershoot(
  policy: OnPartition,
  { reached, members, partitionedForMs, isWeightedByDemand }: Split,
  { tokensPerMs, burst }: TokenRate,
  gossipIntervalMs: number,
): number {
  const others = members - reached
  if (policy === 'open') return Math.ceil(others * (burst + tokensPerMs * partitionedForMs))
  const perInterval = tokensPerMs * gossipIntervalMs
  const othersShare = isWeightedByDemand ? 1 : (members - 1) / members
  const majorityMs = policy === 'majority' ? Math.max(0, partitionedForMs - MAJORITY_AFTER_MS) : 0
  return Math.ceil(
    othersShare * (burst + perInterval * NOTICED_INTERVALS) +
      others * perInterval * SILENT_INTERVALS +
      (tokensPerMs * majorityMs) / 2,
  )
}

/** q = ⌊B/N⌋: the tokens by which a node in local mode may be ahead of another one. */
export function localQuota(burst: number, members: number): number {
  return Math.floor(burst / members)
}
