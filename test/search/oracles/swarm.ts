import { ORACLES } from '../../../sim/checkers/all.ts'
import { honestCustomers } from '../../../sim/checkers/limits/honest-customers.ts'
import type { Oracle as Checker } from '../../../sim/checkers/oracle.ts'
import { formatViolation } from '../../../sim/command/output/run-summary.ts'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import { drawExperiment, drawLargeSize, safetyMsIn } from '../../../sim/swarm/draw-experiment.ts'
import { drawHonestExperiment } from '../../../sim/swarm/draw-fair.ts'
import { pick } from '../../../sim/swarm/random-choice.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import { shrink } from '../../../sim/swarm/shrink.ts'
import { drawsLargeCluster, type Oracle } from '../oracle.ts'

/** Short runs find errors faster, and long ones find others. */
const RUNS_MS = [20_000, 60_000]

export const SWARM = oracleOf(ORACLES, (seed) =>
  drawExperiment(seed, {
    nodes: drawsLargeCluster(seed) ? drawLargeSize(seed) : undefined,
    safetyMs: safetyMsIn(pick(RUNS_MS, mixedStream(seed, 'draw duration'))),
  }),
)

/** The swarm's customers within their limits, on up to 60 nodes. Few checkers keep such runs short. */
export const HONEST = oracleOf([honestCustomers], (seed) => {
  const sizes = drawsLargeCluster(seed) ? [9, 9, 12, 12, 16, 24, 24, 40, 60] : [2, 3, 3, 5, 8]
  return drawHonestExperiment(seed, pick(sizes, mixedStream(seed, 'draw size')), 24_000)
})

function oracleOf(
  checkers: readonly Checker[],
  draw: (seed: number) => Experiment,
): Oracle<Experiment> {
  const violationsOf = (experiment: Experiment) =>
    runWithBound(experiment, checkers).result.violations
  /** The checker that complains first, or the text of an exception without its numbers. */
  const kindOfFailure = (experiment: Experiment) => {
    try {
      return violationsOf(experiment)[0]?.oracle
    } catch (error) {
      return `${error}`.replace(/\d+/g, '')
    }
  }
  return {
    draw,
    play(experiment) {
      const violations = violationsOf(experiment)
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
}
