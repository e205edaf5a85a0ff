import { ORACLES } from '../../../sim/checkers/all.ts'
import { formatViolation } from '../../../sim/command/output/run-summary.ts'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import { drawExperiment, drawLargeSize, safetyMsIn } from '../../../sim/swarm/draw-experiment.ts'
import { pick } from '../../../sim/swarm/random-choice.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import { shrink } from '../../../sim/swarm/shrink.ts'
import { drawsLargeCluster, type Oracle } from '../oracle.ts'

/** Short runs find errors faster, and long ones find others. */
const RUNS_MS = [20_000, 60_000]

export const SWARM: Oracle<Experiment> = {
  draw: (seed) =>
    drawExperiment(seed, {
      nodes: drawsLargeCluster(seed) ? drawLargeSize(seed) : undefined,
      safetyMs: safetyMsIn(pick(RUNS_MS, mixedStream(seed, 'draw duration'))),
    }),
  play(experiment) {
    const { violations } = runWithBound(experiment, ORACLES).result
    // With `violated`, a saved failure has the form of the files in `test/sim/regressions/`.
    return {
      wrong: violations.map(formatViolation),
      nodes: experiment.nodes,
      violated: violations[0],
    }
  },
  shorten({ experiment }, hasTime) {
    const kind = kindOfFailure(experiment)
    return shrink(experiment, (smaller) => hasTime() && kindOfFailure(smaller) === kind)
  },
}

/** The checker that complains first, or the text of an exception without its numbers. */
function kindOfFailure(experiment: Experiment): string | undefined {
  try {
    return runWithBound(experiment, ORACLES).result.violations[0]?.oracle
  } catch (error) {
    return `${error}`.replace(/\d+/g, '')
  }
}
