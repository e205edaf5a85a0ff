import type { Experiment } from '../engine/experiment.ts'
import type { Observer } from '../engine/observer.ts'
import type { Simulation } from '../engine/simulation.ts'
import type { FaultTimeline } from './model/fault-timeline.ts'
import type { KeySample } from './model/key-sample.ts'
import type { ReferenceModel } from './model/reference-model.ts'

/**
 * Checks one invariant of docs/internals/proofs.md during a run. It observes the simulation from outside
 * and computes the expected behaviour without the code under test. It reports deviations as text.
 */
export interface Oracle {
  readonly invariant: number
  readonly name: string
  watch(watch: OracleContext): Observer
}

/**
 * The maximum overshoot of a key under one limit of its rule, in tokens. `key` is its hash in hex.
 * It applies to a meter that is empty at `fromMs` and is read at `untilMs`, by the simulation's clock.
 * By default the meter covers the whole run.
 */
export type BoundOf = (
  rule: string,
  key: string,
  limit: number,
  fromMs?: number,
  untilMs?: number,
) => number

export interface OracleContext {
  readonly world: Simulation
  readonly experiment: Experiment
  readonly gossipIntervalMs: number
  /** All oracles of a run share these three. They are updated before an oracle sees an event. */
  readonly timeline: FaultTimeline
  readonly model: ReferenceModel
  readonly sample: KeySample
  /**
   * Counts one case, such as an answer or a sample, and returns `isJudged`. An oracle that abstains, or
   * allows a whole burst for faults, does not judge the case. Each `kind` of cases has its own share.
   */
  judges(isJudged: boolean, kind?: string): boolean
  /** Reports a violation. With a `subject`, only its first violation is reported. */
  report(what: string, subject?: string): void
}

export interface Violation {
  readonly invariant: number
  readonly oracle: string
  /** Milliseconds since the cluster was ready. */
  readonly atMs: number
  readonly what: string
}
