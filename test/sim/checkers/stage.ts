import type { NodeId } from '../../../crdt/node-id.ts'
import type { Oracle } from '../../../sim/checkers/oracle.ts'
import { watch } from '../../../sim/checkers/watch.ts'
import { type Experiment, READY_MS } from '../../../sim/engine/experiment.ts'
import type { Observer } from '../../../sim/engine/observer.ts'
import { Simulation, START_MS } from '../../../sim/engine/simulation.ts'
import { generateLoad } from '../../../sim/engine/workload/workload.ts'
import { bucket, flood } from '../../../sim/scenarios/scenario.ts'
import type { CheckRequest } from '../../../src/core/limiter/check.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'

/** Checks of one key at ten times its rate, anywhere. */
export const FLOOD = flood(0, 60_000)

export const CHECK: CheckRequest = { rule: 'demo', key: 'hot', cost: 1 }

/** Three nodes, one rule of R = B = 100, no faults. */
export const EXPERIMENT: Experiment = {
  seed: 1,
  nodes: 3,
  rules: [{ name: 'demo', limits: [bucket(100, 100)] }],
  faults: [],
  workload: [FLOOD],
  safetyMs: 60_000,
}

/**
 * A cluster that is ready, observed by one oracle. Tests may damage it. They are for violations that
 * no defect in `test/defects` causes.
 */
export interface Stage {
  readonly world: Simulation
  /** The oracle's observer, for invented events. */
  readonly observer: Observer
  readonly found: readonly string[]
  /** Continues the simulation for this long. */
  run(forMs: number): void
  /** A node's state of the hot key's rule. */
  ruleOf(node: NodeId): RuleState
}

export function stage(oracle: Oracle, different: Partial<Experiment> = {}): Stage {
  const experiment: Experiment = { ...EXPERIMENT, ...different }
  const world = new Simulation(experiment)
  const found: string[] = []
  world.runUntil(READY_MS)
  const [observer] = watch(world, experiment, [oracle], (_, what) => found.push(what)) as [Observer]
  world.scheduleFaults(experiment.faults, READY_MS)
  for (const flow of experiment.workload) {
    generateLoad(world, flow, START_MS + READY_MS, world.randomStream('workload'))
  }
  const ruleOf = (node: NodeId) => world.host(node).node.limiter.rule('demo') as RuleState
  return { world, observer, found, run: (forMs) => world.runFor(forMs), ruleOf }
}
