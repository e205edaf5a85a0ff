import { join } from 'node:path'
import { boundedOracles, ORACLES } from '../../sim/checkers/all.ts'
import type { BoundOf, Violation } from '../../sim/checkers/oracle.ts'
import { readExperiment } from '../../sim/command/experiment-file.ts'
import type { Experiment } from '../../sim/engine/experiment.ts'
import { runExperiment } from '../../sim/engine/run-experiment.ts'
import { findScenario, SCENARIOS } from '../../sim/scenarios/all.ts'
import { drawExperiment } from '../../sim/swarm/draw-experiment.ts'
import { drawHonestExperiment } from '../../sim/swarm/draw-fair.ts'
import { overshootBoundOf } from '../../sim/swarm/overshoot-bound.ts'
import { playDay } from '../oracles/fleet-day/day.ts'
import { playLargeTables } from '../oracles/fleet-day/large-tables.ts'
import { scarcityOf } from '../oracles/fleet-day/scarcity.ts'
import { playCallers } from '../oracles/overshoot/callers.ts'
import { playNumbers } from '../oracles/overshoot/numbers.ts'
import { playOvershoot } from '../oracles/overshoot/play.ts'
import { playTotals } from '../oracles/overshoot/totals.ts'
import { HONEST_SWARM } from './fair.ts'
import { FLEET_DAY, LARGE_TABLES, SCARCE_DAY } from './fleets.ts'
import {
  CALLERS_RUN,
  NUMBERS_RUN,
  OVERSHOOT_RUN,
  OVERSHOOT_SWARMS,
  PER_NODE_RUN,
  TOTALS_RUN,
} from './overshoot.ts'

/** One experiment, identified by name and seed. Each tested build creates it again. */
export interface Trial {
  /** A scenario, `SWARM`, `HONEST_SWARM`, `FLEET_DAY`, `SCARCE_DAY`, `LARGE_TABLES`, `OVERSHOOT_RUN`, one of the `OVERSHOOT_SWARMS`, or the file of a saved regression. */
  readonly name: string
  readonly seed: number
}

/** A random experiment, drawn from the seed. */
const SWARM = 'swarm'

/** Larger clusters take too long for a search. */
const NODES_MAX = 10

/** Runs a trial with all oracles and its bound. Returns the violations, the first one first. */
export function examine(trial: Trial): readonly Violation[] {
  try {
    return play(trial)
  } catch (error) {
    const what = error instanceof Error ? error.message : String(error)
    return [{ invariant: 13, oracle: 'no exception', atMs: 0, what }]
  }
}

function play({ name, seed }: Trial): readonly Violation[] {
  if (name === FLEET_DAY) return playDay(seed, 2 * NODES_MAX).violations
  if (name === SCARCE_DAY) return playDay(seed, 2 * NODES_MAX, 0, scarcityOf(seed)).violations
  if (name === LARGE_TABLES) return playLargeTables(seed)
  if (name === OVERSHOOT_RUN) return playOvershoot(seed, 2 * NODES_MAX).violations
  if (name === PER_NODE_RUN) return playOvershoot(seed, 3 * NODES_MAX, true).violations
  if (name === TOTALS_RUN) return playTotals(seed, 2 * NODES_MAX).violations
  if (name === NUMBERS_RUN) return playNumbers(seed).violations
  if (name === CALLERS_RUN)
    return playCallers(seed, {
      nodes: 10,
      callers: 40,
      overshoot: { percent: 25 },
      route: 'in turn',
    }).violations
  const { experiment, bound } = experimentOf(name, seed)
  return runExperiment(experiment, [...ORACLES, ...boundedOracles(bound)]).violations
}

function experimentOf(name: string, seed: number): { experiment: Experiment; bound: BoundOf } {
  const fault = Object.entries(OVERSHOOT_SWARMS).find(([, swarm]) => swarm === name)?.[0]
  if (fault !== undefined) {
    const experiment = drawWithOvershoot(fault, seed)
    return { experiment, bound: overshootBoundOf(experiment) }
  }
  if (name === HONEST_SWARM) {
    const experiment = drawHonestExperiment(seed, 3 + (seed % 3), Number.POSITIVE_INFINITY)
    return { experiment, bound: overshootBoundOf(experiment) }
  }
  if (name === SWARM || name.endsWith('.json')) {
    const experiment =
      name === SWARM ? drawExperiment(seed) : readExperiment(join('test/sim/regressions', name))
    return { experiment, bound: overshootBoundOf(experiment) }
  }
  const scenario = findScenario(name)
  const { setting } = scenario
  // Admissions are whole tokens, so an excess of less than one token is none.
  const bound = scenario.bound(setting) + 1
  return { experiment: scenario.experiment(seed, setting), bound: () => bound }
}

/** The first experiment of the swarm from the seed `1000 * seed` on that has `overshoot` and only this fault. */
function drawWithOvershoot(fault: string, seed: number): Experiment {
  for (let next = 1_000 * seed; ; next++) {
    const experiment = drawExperiment(next, { falseSigns: false })
    const { rules, faults } = experiment
    const types = faults.map(({ type }) => type).filter((type) => !['start', 'heal'].includes(type))
    if (rules[0]?.overshoot !== undefined && types.join() === fault) return experiment
  }
}

/**
 * The trials of one seed: the likely scenarios, a random experiment, and one of the other
 * scenarios, in turn.
 */
export function trialsOf(seed: number, likely: readonly string[]): Trial[] {
  const others = SCENARIOS.filter(
    ({ name, setting }) => setting.nodes <= NODES_MAX && !likely.includes(name),
  ).map(({ name }) => name)
  const other = others[seed % others.length]
  const names = [...likely, SWARM, ...(other === undefined ? [] : [other])]
  return names.map((name) => ({ name, seed }))
}
