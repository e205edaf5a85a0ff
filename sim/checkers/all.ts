import { entryConvergence, entryHistory } from './cluster/entries.ts'
import { failureDetection } from './cluster/failure-detection.ts'
import { hopLimit } from './cluster/hop-limit.ts'
import { incarnationOrder } from './cluster/incarnation-order.ts'
import { malformedFrames } from './cluster/malformed-frames.ts'
import { partitionWeightSum } from './cluster/partition-weights.ts'
import { resourceLimits } from './cluster/resource-limits.ts'
import {
  canarySelection,
  rolloutProgress,
  rolloutResult,
  singleOutcome,
} from './cluster/rollouts.ts'
import { singleOwner } from './cluster/single-owner.ts'
import { trafficBounds } from './cluster/traffic-bounds.ts'
import { bucketSafety, bucketTightness } from './counters/acting-owner-bucket.ts'
import { foldSafety, foldTightness } from './counters/fold-bounds.ts'
import { foldDeterminism } from './counters/fold-determinism.ts'
import { gossipRedundancy } from './counters/gossip-redundancy.ts'
import { mergeLaws } from './counters/merge-laws.ts'
import { monotonicCounts } from './counters/monotonic-counts.ts'
import { ownCounts } from './counters/own-counts.ts'
import { plausibleCounts } from './counters/plausible-counts.ts'
import { replicaConvergence } from './counters/replica-convergence.ts'
import { singleWriter } from './counters/single-writer.ts'
import { answerDeadline } from './limits/answer-deadline.ts'
import { boundedOvershoot } from './limits/bounded-overshoot.ts'
import { exactAnswers } from './limits/exact-answers.ts'
import { exactAdmissions, exactInSplits } from './limits/exact-word.ts'
import { healthyExactness } from './limits/healthy-exactness.ts'
import { honestCustomers } from './limits/honest-customers.ts'
import { leaseLimits } from './limits/lease-limits.ts'
import { noStarvation } from './limits/no-starvation.ts'
import { rateAfterRecovery } from './limits/rate-after-recovery.ts'
import { allotmentShares, allotmentUse } from './limits/region-allotments.ts'
import { allotmentLimits, retryAfterInRegions, wholeKeyAnswers } from './limits/region-answers.ts'
import { remainingTokens } from './limits/remaining-tokens.ts'
import { atOnceNeedsWholeLimit, reportsCountOnce } from './limits/reports.ts'
import { retryAfter } from './limits/retry-after.ts'
import { singleAnswer } from './limits/single-answer.ts'
import { adaptivePercent } from './modifiers/adaptive-percent.ts'
import { debtsStay } from './modifiers/debts.ts'
import { loweredLimits } from './modifiers/lowered-limits.ts'
import { slotDeadline, slotRate } from './modifiers/slots.ts'
import type { BoundOf, Oracle } from './oracle.ts'
import { quotaAdmissions, quotaRates } from './quotas/quota-bounds.ts'
import { quotaEnds } from './quotas/quota-ends.ts'
import { quotaStarts } from './quotas/quota-starts.ts'
import { quotaUse } from './quotas/quota-use.ts'

/**
 * One oracle for each invariant of docs/internals/proofs.md that can be checked in any run, in order of
 * number. Some invariants need a bound: see `boundedOracles`. One is missing, because
 * comparing equal seeds takes two runs.
 */
export const ORACLES: readonly Oracle[] = [
  healthyExactness,
  exactAnswers,
  mergeLaws,
  replicaConvergence,
  foldSafety,
  foldTightness,
  bucketSafety,
  bucketTightness,
  foldDeterminism,
  singleWriter,
  monotonicCounts,
  ownCounts,
  gossipRedundancy,
  singleOwner,
  hopLimit,
  answerDeadline,
  partitionWeightSum,
  noStarvation,
  rateAfterRecovery,
  failureDetection,
  resourceLimits,
  trafficBounds,
  retryAfter,
  retryAfterInRegions,
  remainingTokens,
  wholeKeyAnswers,
  incarnationOrder,
  malformedFrames,
  plausibleCounts,
  singleAnswer,
  leaseLimits,
  entryConvergence,
  entryHistory,
  canarySelection,
  rolloutResult,
  rolloutProgress,
  singleOutcome,
  allotmentShares,
  allotmentUse,
  allotmentLimits,
  slotDeadline,
  adaptivePercent,
  quotaRates,
  quotaAdmissions,
  quotaStarts,
  quotaEnds,
  quotaUse,
  reportsCountOnce,
  atOnceNeedsWholeLimit,
  honestCustomers,
  exactInSplits,
  exactAdmissions,
]

/** The oracles of the invariants that allow for the overshoot of faults. */
export function boundedOracles(boundOf: BoundOf): readonly Oracle[] {
  return [boundedOvershoot(boundOf), loweredLimits(boundOf), slotRate(boundOf), debtsStay(boundOf)]
}

/**
 * The same for a scenario, whose overshoot is compared with the bound afterwards. Admissions are whole
 * tokens, so an excess of less than one token is none.
 */
export function scenarioOracles(bound: number): readonly Oracle[] {
  return boundedOracles(() => bound + 1).filter(({ name }) => name !== 'bounded overshoot')
}
