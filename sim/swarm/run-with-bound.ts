import { boundedOracles } from '../checkers/all.ts'
import type { Oracle, Violation } from '../checkers/oracle.ts'
import { type Experiment, hasQuotas, keyHashHexOf } from '../engine/experiment.ts'
import { type ExperimentResult, type KeyResult, runExperiment } from '../engine/run-experiment.ts'
import { overshootBoundOf } from './overshoot-bound.ts'

/** The result of a run, compared with the bound for its faults. */
export interface BoundedResult {
  readonly result: ExperimentResult
  /** The key and limit with the smallest margin below its bound, or the largest excess above it. */
  readonly tightest: KeyResult & { readonly bound: number }
}

/** Runs an experiment with the given oracles and those for its overshoot bound. */
export function runWithBound(experiment: Experiment, oracles: readonly Oracle[]): BoundedResult {
  const bound = overshootBoundOf(experiment)
  const result = runExperiment(experiment, [...oracles, ...boundedOracles(bound)])
  // The bound of a key with quotas depends on the buckets that start; invariant 43 checks it.
  const keys = result.keys.filter(({ rule }) => !hasQuotas(experiment, rule))
  const bounded = keys.map((keyResult) => {
    const { rule, key, limitIndex } = keyResult
    return {
      ...keyResult,
      bound: bound(rule, keyHashHexOf(experiment.seed, rule, key), limitIndex),
    }
  })
  const unbounded = { ...result.worst, overshoot: 0, bound: 0 }
  const tightest = bounded.reduce(
    (worst, keyResult) =>
      keyResult.overshoot - keyResult.bound > worst.overshoot - worst.bound ? keyResult : worst,
    bounded[0] ?? unbounded,
  )
  return { result, tightest }
}

/** The first violation of a run that the same oracle has found. */
export function sameViolation(
  { violations }: ExperimentResult,
  { invariant, oracle }: Violation,
): Violation | undefined {
  return violations.find((other) => other.invariant === invariant && other.oracle === oracle)
}
