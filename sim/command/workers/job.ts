import { ORACLES, scenarioOracles } from '../../checkers/all.ts'
import type { JudgedShare } from '../../checkers/judged-shares.ts'
import { isWithinBound } from '../../checkers/model/within-bound.ts'
import type { Oracle, Violation } from '../../checkers/oracle.ts'
import type { CoverageCounts } from '../../engine/coverage.ts'
import { type Experiment, READY_MS } from '../../engine/experiment.ts'
import { type ExperimentResult, runExperiment } from '../../engine/run-experiment.ts'
import { START_MS } from '../../engine/simulation.ts'
import { findScenario } from '../../scenarios/all.ts'
import type { ClusterSetting } from '../../scenarios/scenario.ts'
import { type DrawOptions, drawExperiment } from '../../swarm/draw-experiment.ts'
import type { Regression } from '../../swarm/regression.ts'
import { runWithBound, sameViolation } from '../../swarm/run-with-bound.ts'
import { shrink } from '../../swarm/shrink.ts'

/** One run, as data that can be sent to another thread. */
export type Job =
  | {
      readonly type: 'scenario'
      readonly name: string
      readonly seed: number
      readonly setting: Partial<ClusterSetting>
    }
  | { readonly type: 'swarm'; readonly seed: number; readonly options: DrawOptions }
  | { readonly type: 'experiment'; readonly experiment: Experiment }
  /** Shrinks an experiment that violates an invariant. */
  | { readonly type: 'shrink'; readonly experiment: Experiment; readonly violated: Violation }

/**
 * The result of a run: that of its worst key, or in random runs of the key closest to its bound.
 */
export interface RunRow {
  readonly scenario: string
  readonly seed: number
  readonly nodes: number
  readonly admitted: number
  readonly ideal: number
  /** In tokens. */
  readonly overshoot: number
  readonly bound: number
  readonly withinBound: boolean
  /** Whether an exact limiter would refuse a check of any key. If not, the bound is not tested. */
  readonly limitReached: boolean
  /** Null if the replicas never converged. */
  readonly convergedMs: number | null
  readonly traceHash: string
  readonly violations: readonly Violation[]
  readonly judged: readonly JudgedShare[]
  readonly coverage: CoverageCounts
  readonly events: number
  readonly virtualMs: number
}

export type JobResult<Of extends Job = Job> = Of extends { type: 'shrink' } ? Regression : RunRow

/** The progress of a job. */
export interface JobProgress {
  readonly events: number
  readonly virtualMs: number
}

export function runJob(job: Job, progress: (at: JobProgress) => void): JobResult {
  const oracles = [...ORACLES, progressOracle(progress)]
  switch (job.type) {
    case 'scenario': {
      const scenario = findScenario(job.name)
      const setting = { ...scenario.setting, ...job.setting }
      const bound = scenario.bound(setting)
      const bounded = scenarioOracles(bound)
      const result = runExperiment(scenario.experiment(job.seed, setting), [...oracles, ...bounded])
      return rowOf(job.name, result, { ...result.worst, bound })
    }
    case 'swarm':
      return runBounded('swarm', drawExperiment(job.seed, job.options), oracles)
    case 'experiment':
      return runBounded('experiment', job.experiment, oracles)
    case 'shrink':
      return runShrink(job)
  }
}

function runBounded(name: string, experiment: Experiment, oracles: readonly Oracle[]): RunRow {
  const { result, tightest } = runWithBound(experiment, oracles)
  return rowOf(name, result, tightest)
}

/** A smaller experiment is only a help for people, who wait for it. */
const SHRINK_MS_MAX = 120_000

function runShrink({ experiment, violated }: Extract<Job, { type: 'shrink' }>): Regression {
  const endMs = performance.now() + SHRINK_MS_MAX
  const violationOf = (one: Experiment) =>
    sameViolation(runWithBound(one, ORACLES).result, violated)
  const smallest = shrink(experiment, (smaller) => {
    return performance.now() <= endMs && violationOf(smaller) !== undefined
  })
  return { experiment: smallest, violated: violationOf(smallest) ?? violated }
}

function rowOf(
  scenario: string,
  result: ExperimentResult,
  keyResult: Pick<RunRow, 'admitted' | 'ideal' | 'overshoot' | 'bound'>,
): RunRow {
  const { experiment, convergedMs, traceHash, violations, coverage, events, virtualMs } = result
  const { admitted, ideal, overshoot, bound } = keyResult
  return {
    scenario,
    seed: experiment.seed,
    nodes: experiment.nodes,
    admitted,
    ideal,
    overshoot,
    bound,
    withinBound: isWithinBound(overshoot, bound),
    limitReached: result.keys.some((key) => key.ideal < key.requested),
    convergedMs: convergedMs ?? null,
    traceHash,
    violations,
    judged: result.judged,
    coverage,
    events,
    virtualMs,
  }
}

/** Reports no violations. It only observes the virtual time. */
function progressOracle(progress: (at: JobProgress) => void): Oracle {
  return {
    invariant: 0,
    name: 'progress',
    watch: ({ world }) => ({
      onInterval: () =>
        progress({ events: world.events, virtualMs: world.nowMs - START_MS - READY_MS }),
    }),
  }
}
