import { expect, test } from 'vitest'
import { ORACLES } from '../../../sim/checkers/all.ts'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { nodeName } from '../../../sim/engine/seeded-values.ts'
import { demoRule, splitFor } from '../../../sim/scenarios/scenario.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'

const HOUR_MS = 3_600_000
const CHANGES = 150

/** Operators change limits on all nodes. The clock of the first is wrong until it restarts. */
function experimentOf(seed: number, wrongMs: number): Experiment {
  return {
    seed,
    nodes: 3,
    rules: [demoRule('share')],
    clockOffsetsMs: [wrongMs, 0, 0],
    workload: [],
    entryChanges: Array.from({ length: CHANGES }, (_, turn) => ({
      atMs: turn * 100,
      node: nodeName(turn % 3),
      entry: `limit-${turn % 10}`,
      value: turn % 7 === 0 ? null : `value ${turn}`,
    })),
    faults: [
      ...splitFor([[n1], [n2, n3]], 3_000, 2_000),
      { atMs: 8_000, type: 'kill', node: n1 },
      { atMs: 8_000, type: 'clock-step', node: n1, byMs: -wrongMs },
      { atMs: 9_000, type: 'start', node: n1 },
    ],
    safetyMs: CHANGES * 100,
  }
}

test.each([
  ['an hour ahead', HOUR_MS],
  ['a year ahead', 365 * 24 * HOUR_MS],
  ['an hour behind', -HOUR_MS],
])('limits converge, and none is lost without a trace, if a clock was %s', (_, wrongMs) => {
  for (let seed = 1; seed <= 5; seed++) {
    const { violations } = runExperiment(experimentOf(seed, wrongMs), ORACLES)
    expect(violations.filter(({ invariant }) => invariant === 28 || invariant === 29)).toEqual([])
  }
})
