import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { isDraining, isSliding, opensOnFirstHit } from './meter.ts'

// How finely and how long nodes keep counts. The numbers repeat the design on purpose: an oracle that
// reads them from a node accepts any value.

const SLICE_MS_MIN = 50
const SLICES_PER_REFILL = 8
const BUCKET_SLICES_MIN = 18
const SLICES_PER_WINDOW = 32
const GOSSIP_INTERVALS_KEPT = 4
const CLOCK_SKEW_MS = 1_000

/** How long an admission affects a limit: the time to refill the burst, or the window. */
export function refillMs(policy: LimitPolicy): number {
  const { rate, burst } = policy
  return isDraining(policy) ? (burst * rate.periodMs) / rate.count : rate.periodMs
}

/** The length of a slice, w. The slices of a calendar differ, and none is longer than the period. */
export function sliceMsOf(policy: LimitPolicy): number {
  const isAligned = !isDraining(policy) && !isSliding(policy) && !opensOnFirstHit(policy)
  if (isAligned) return policy.rate.periodMs
  const slices = isDraining(policy) ? SLICES_PER_REFILL : SLICES_PER_WINDOW
  return Math.max(SLICE_MS_MIN, Math.ceil(refillMs(policy) / slices))
}

/** The start of the slice that contains a time. */
export function sliceStartMs(policy: LimitPolicy, atMs: number): number {
  const { algorithm } = policy
  if (algorithm?.type === 'calendar-window') return algorithm.calendar.at(atMs).startMs
  return atMs - (atMs % sliceMsOf(policy))
}

/** The maximum time for which counts are kept, n·w. */
export function countRetentionMs(policy: LimitPolicy, gossipIntervalMs: number): number {
  const sliceMs = sliceMsOf(policy)
  const gossipMs = GOSSIP_INTERVALS_KEPT * gossipIntervalMs
  const slices = isDraining(policy)
    ? Math.max(BUCKET_SLICES_MIN, Math.ceil(gossipMs / sliceMs) + 1)
    : Math.ceil((Math.max(policy.rate.periodMs, gossipMs) + CLOCK_SKEW_MS) / sliceMs) + 1
  return slices * sliceMs
}

/** The most tokens that one decider admits in a slice. */
export function sliceTokensMax(policy: LimitPolicy): number {
  const { rate, burst } = policy
  const sliceMs = sliceMsOf(policy)
  if (isDraining(policy)) return burst + Math.ceil((rate.count * sliceMs) / rate.periodMs)
  return opensOnFirstHit(policy) ? burst * (1 + Math.ceil(sliceMs / rate.periodMs)) : burst
}
