import type { Experiment } from '../engine/experiment.ts'
import type { Observer } from '../engine/observer.ts'
import type { Simulation } from '../engine/simulation.ts'

/**
 * Checks one invariant of docs/proofs.md during a run. It observes the simulation from outside
 * and computes the expected behaviour without the code under test. It reports deviations as text.
 */
export interface Oracle {
  readonly invariant: number
  readonly name: string
  /** Whether it only holds while no region decides by a part. */
  readonly needsOneDecider?: true
  watch(watch: OracleContext): Observer
}

export interface OracleContext {
  readonly world: Simulation
  readonly experiment: Experiment
  /** Reports a violation. */
  report(what: string): void
}

export interface Violation {
  readonly invariant: number
  readonly oracle: string
  /** Milliseconds since the cluster was ready. */
  readonly atMs: number
  readonly what: string
}
